"""Volumes of each kind."""
from cases import IDLE, INIT, MOUNT, SAMPLE, SCRATCH, case, prints, reaches, sh, waiting
from cluster import api, eventually, expect, like, on

GIVEN = {"configMap": {"name": "given"}, "secret": {"secretName": "given"}}
LABEL = {"items": [{"path": "app", "fieldRef": {"fieldPath": "metadata.labels['app']"}}]}
CLAIMED = [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}


def using(script, name="main", **mount):
    return sh(script, name, volumeMounts=[{**MOUNT, **mount}], env=[{"name": "PART", "value": "a"}])


def volume(**source):
    return [{"name": "v", **source}]


prints("emptyDir", "777", using("stat -c %a /v"), volumes=[SCRATCH])
prints("emptyDir in memory has its size", like("No space left"), using("! dd if=/dev/zero of=/v/f bs=1M count=2; rm /v/f"),
       volumes=volume(emptyDir={"medium": "Memory", "sizeLimit": "1Mi"}))
prints("fsGroup", "9", using("touch /v/f; stat -c %g /v/f"), volumes=[SCRATCH], securityContext={"runAsUser": 7, "fsGroup": 9})
prints("a read-only mount", like("Read-only"), using("! touch /v/f", readOnly=True), volumes=[SCRATCH])
prints("hostPath", "nameserver 192.0.2.1", using("cat /v"), volumes=volume(hostPath={"path": "/etc/resolv.conf", "type": "File"}))
prints("downwardAPI", "none", using("cat /v/app"), volumes=volume(downwardAPI=LABEL))
prints("a secret lies in memory", like("^tmpfs"), using("grep ' /v ' /proc/mounts"), volumes=volume(secret=GIVEN["secret"]))
prints("the service account", "ca.crt\nnamespace\ntoken", sh("ls /var/run/secrets/kubernetes.io/serviceaccount"))
prints("projected", "nonegreenlarge", using("cat /v/*"), SAMPLE,
       volumes=volume(projected={"sources": [{"secret": {"name": "given"}}, {"downwardAPI": LABEL}]}))
for kind, source in GIVEN.items():
    prints(f"a {kind} is read-only", like("^green.*Read-only"), using("cat /v/colour; ! touch /v/f 2>&1"), volumes=volume(**{kind: source}))
    prints(f"items of a {kind}", "a\n400", using("ls /v; stat -Lc %a /v/a/b"),
           volumes=volume(**{kind: {**source, "items": [{"key": "size", "path": "a/b", "mode": 0o400}]}}))
    prints(f"subPath of a {kind}", "large", using("cat /v", subPath="size"), SAMPLE, volumes=volume(**{kind: source}))
prints("subPathExpr", "f", using("ls /v", subPathExpr="$(PART)"), volumes=[SCRATCH], initContainers=[using("mkdir /v/a; touch /v/a/f", "init")])
for target in "/etc", "../../..":
    reaches(f"a subPath that links to {target} is refused", waiting("CreateContainerConfigError"), using("true", subPath="out"),
            volumes=[SCRATCH], initContainers=[using(f"ln -s {target} /v/out", "init")])
prints("a generic ephemeral volume", "", using("touch /v/f"), INIT, volumes=volume(ephemeral={"volumeClaimTemplate": {"spec": CLAIM}}))


@case(SAMPLE)
def files_follow_their_sources(space):
    sources = [{kind: {"name": "given", "items": [{"key": "colour", "path": kind}]}} for kind in GIVEN]
    pod = space.pod(using(IDLE), volumes=volume(projected={"sources": [*sources, {"downwardAPI": LABEL}]})).ready()
    api("PATCH", space.path("configmaps", "given"), {"data": {"colour": "2"}})
    api("PATCH", space.path("secrets", "given"), {"stringData": {"colour": "3"}})
    api("PATCH", pod.path, {"metadata": {"labels": {"app": "1"}}})
    eventually(lambda: pod.exec("cat /v/*"), "123")


@case()
def a_pod_waits_for_its_config_map(space):
    pod = space.pod(using(IDLE), volumes=volume(configMap={"name": "late"}))
    eventually(space.events, ['FailedMount: MountVolume.SetUp failed for volume "v" : configmap "late" not found'])
    space.create("configmaps", "late")
    pod.ready()


@case()
def a_host_path_of_the_wrong_type(space):
    space.pod(using(IDLE), volumes=volume(hostPath={"path": "/etc", "type": "File"}))
    eventually(space.events, [like("^FailedMount: .*hostPath type check failed: /etc is not a file")])


@case()
def a_token_names_its_pod_and_audience(space):
    token = space.output(using("cat /v/t"), volumes=volume(projected={"sources": [{"serviceAccountToken": {"path": "t", "audience": "lab"}}]}))
    review = api("POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": {"token": token, "audiences": ["lab"]}})
    expect(review["status"], {"authenticated": True, "user": {"extra": {"authentication.kubernetes.io/pod-name": ["pod-0"]}}})


@case()
def a_mount_of_the_host_propagates(space):
    folder = f"/run/{space.name}"
    pod = space.pod(using(IDLE, mountPropagation="HostToContainer"), nodeName="n1",
                    volumes=volume(hostPath={"path": folder, "type": "DirectoryOrCreate"})).ready()
    on("n1", f"cd {folder}; mkdir m; mount -t tmpfs m m; echo seen >m/f")
    expect(pod.exec("cat /v/m/f"), "seen")
    pod.delete()
    expect(on("n1", f"cd {folder}; cat m/f; umount m"), "seen")


def data_outlives_a_pod(space):
    space.output(using("echo kept >/v/f"), volumes=CLAIMED)
    space.pods[-1].delete()
    expect(space.output(using("cat /v/f"), volumes=CLAIMED), "kept")
    space.pods[-1].delete()


@case(SAMPLE, INIT)
def the_default_class_provisions_and_deletes(space):
    space.create("persistentvolumeclaims", "data", spec=CLAIM)
    data_outlives_a_pod(space)
    name = api("DELETE", space.path("persistentvolumeclaims", "data"))["spec"]["volumeName"]
    eventually(lambda: api("GET", f"/api/v1/persistentvolumes/{name}"), None)


@case()
def a_local_volume(space):
    folder, term = f"/var/lib/{space.name}", {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["n2"]}]}
    on("n2", f"mkdir {folder}")
    api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": space.name}, "spec": {
        "local": {"path": folder}, "capacity": {"storage": "1Mi"}, "accessModes": CLAIM["accessModes"],
        "storageClassName": space.name, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}})
    space.create("persistentvolumeclaims", "data", spec={**CLAIM, "storageClassName": space.name})
    data_outlives_a_pod(space)
    expect(on("n2", f"cat {folder}/f"), "kept")


@case()
def removing_a_sub_path_leaves_the_files_and_mounts_of_the_host(space):
    folder = f"/run/{space.name}"
    pod = space.pod(using(IDLE, subPath="a/b"), nodeName="n1", volumes=volume(hostPath={"path": folder, "type": "DirectoryOrCreate"})).ready()
    on("n1", f"cd {folder}/a/b; echo kept >f; mkdir m; mount -t tmpfs m m; echo mounted >m/f")
    pod.delete()
    expect(on("n1", f"cd {folder}/a/b; cat f m/f; umount m"), "kept\nmounted")


@case(INIT)
def a_database_without_root_keeps_its_private_files(space):
    space.create("persistentvolumeclaims", "data", spec=CLAIM)
    for script in "mkdir -m 700 /v/db", "true":
        main = using(f"{script}; stat -c %A:%u:%g /v/db")
        expect(space.output(main, volumes=CLAIMED, securityContext={"runAsUser": 7, "fsGroup": 9}), like("^drwx--.---:7:9"))
        space.pods[-1].delete()
