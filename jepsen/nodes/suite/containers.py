"""What a container is given: image, environment, identity, privileges."""
import json

from cases import SAMPLE, case, prints, reaches, sh, waiting
from cluster import api, eventually, expect, like

PULL_FAILED = waiting(like("^(ErrImagePull|ImagePullBackOff)$"))
MISCONFIGURED = waiting("CreateContainerConfigError")

reaches("an unknown image", waiting("ImagePullBackOff"), sh(image="lab.example/none:1"))
reaches("an image that may not be pulled", waiting("ErrImageNeverPull"), sh(image="lab.example/none:1", imagePullPolicy="Never"))
reaches("an invalid image name", waiting("InvalidImageName"), sh(image="lab.example/UPPER"))
prints("an image without host and tag", "ok", sh("echo ok", image="busybox"))
prints("arguments replace the image's command", "a b", sh(command=None, args=["echo", "a", "b"]))
prints("a working directory", "/tmp", sh("pwd", workingDir="/tmp"))


@case()
def a_private_image_needs_its_secret(space):
    main = sh("echo ok", image="lab.example/private/confidential:1", imagePullPolicy="Always")
    space.pod(main).reaches(PULL_FAILED)
    login = json.dumps({"auths": {"lab.example": {"username": "lab", "password": "secret"}}})
    space.create("secrets", "login", type="kubernetes.io/dockerconfigjson", stringData={".dockerconfigjson": login})
    expect(space.output(main, imagePullSecrets=[{"name": "login"}]), "ok")


def echo_of(**source):
    return sh("echo $A", env=[{"name": "A", "valueFrom": source}], resources={"limits": {"memory": "64Mi"}})


prints("variables are expanded", "1-2 $(A) $(C)",
       sh(command=["echo", "$(B)", "$$(A)", "$(C)"], env=[{"name": "A", "value": "1"}, {"name": "B", "value": "$(A)-2"}]))
prints("the API's address", "10.96.0.1:443", sh("echo $KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT"))
prints("a limit as a variable", "64", echo_of(resourceFieldRef={"resource": "limits.memory", "divisor": "1Mi"}))
for path, value in {"metadata.name": "pod-0", "metadata.labels['app']": "none", "spec.nodeName": "n2", "spec.serviceAccountName": "default",
                    "status.hostIP": "192.0.2.12", "status.podIP": like(r"^10\.244\.")}.items():
    prints(f"{path} as a variable", value, echo_of(fieldRef={"fieldPath": path}), nodeName="n2")
for kind in "configMap", "secret":
    prints(f"a variable from a {kind}", "green", echo_of(**{f"{kind}KeyRef": {"name": "given", "key": "colour"}}))
    prints(f"all of a {kind} as variables", "green large", sh("echo $x_colour $x_size", envFrom=[{"prefix": "x_", f"{kind}Ref": {"name": "given"}}]))
    prints(f"an optional {kind}", "", echo_of(**{f"{kind}KeyRef": {"name": "none", "key": "a", "optional": True}}))
    reaches(f"a key that a {kind} lacks", MISCONFIGURED, echo_of(**{f"{kind}KeyRef": {"name": "given", "key": "a"}}))


def status_line(name, **context):
    return sh(f"awk '/^{name}:/ {{ print $2 }}' /proc/self/status", securityContext=context)


prints("user and groups", "7 8 9", sh("echo $(id -u) $(id -G)"), SAMPLE, securityContext={"runAsUser": 7, "runAsGroup": 8, "supplementalGroups": [9]})
prints("the container's user comes first", "5", status_line("Uid", runAsUser=5), securityContext={"runAsUser": 7})
prints("the image's user", "1234", sh("id -u", image="lab.example/nonroot:1.5"), securityContext={"runAsNonRoot": True})
reaches("root is refused", MISCONFIGURED, sh(), securityContext={"runAsNonRoot": True})
prints("capabilities", "0000000000001000", status_line("CapEff", capabilities={"drop": ["ALL"], "add": ["NET_ADMIN"]}))
prints("no new privileges", "1", status_line("NoNewPrivs", allowPrivilegeEscalation=False))
prints("the runtime's seccomp profile", "2", status_line("Seccomp", seccompProfile={"type": "RuntimeDefault"}))
reaches("a missing seccomp profile", waiting("CreateContainerError"),
        status_line("Seccomp", seccompProfile={"type": "Localhost", "localhostProfile": "none"}))
prints("a read-only root", like("Read-only"), sh("! touch /f", securityContext={"readOnlyRootFilesystem": True}))
prints("mounting is refused", like("denied"), sh("! mount -t tmpfs t /tmp"))
prints("a privileged container mounts", "", sh("mount -t tmpfs t /tmp", securityContext={"privileged": True}))
prints("parts of /proc are protected", like("/proc/sys proc ro"), sh("cat /proc/mounts"))
prints("a safe sysctl", "1", sh("sysctl -n kernel.shm_rmid_forced"), securityContext={"sysctls": [{"name": "kernel.shm_rmid_forced", "value": "1"}]})
reaches("an unsafe sysctl", {"reason": "SysctlForbidden"}, sh(), securityContext={"sysctls": [{"name": "kernel.msgmax", "value": "1"}]})
prints("processes of its own", like("^sh"), sh("cat /proc/1/cmdline; true"))
prints("shared processes", like("pause"), sh("cat /proc/1/cmdline"), shareProcessNamespace=True)
prints("the host's processes", like("containerd"), sh("ps"), hostPID=True)
prints("the host's network", like(r"^n2\n.*192\.0\.2\.12/"), sh("hostname; ip address show eth0"), hostNetwork=True, nodeName="n2")
prints("host name and subdomain", like(r"^a\.b\.case-\w+\.svc\.cluster\.local$"), sh("hostname -f"), hostname="a", subdomain="b")
prints("host aliases", like("192.0.2.9\ta\tb"), sh("cat /etc/hosts"), hostAliases=[{"ip": "192.0.2.9", "hostnames": ["a", "b"]}])


@case()
def a_user_namespace_is_given_or_the_pod_does_not_run(space):
    main, spec = sh("awk '{ print $1, ($2 > 0), $3 }' /proc/self/uid_map"), {"hostUsers": False, "nodeName": "n1"}
    handlers = api("GET", "/api/v1/nodes/n1")["status"].get("runtimeHandlers", [])
    if any(handler.get("features", {}).get("userNamespaces") for handler in handlers):
        expect(space.output(main, **spec), "0 1 65536")
    else:
        pod = space.pod(main, **spec)
        eventually(space.events, [like("(?i)user ?namespace|hostUsers")])
        expect(pod.status()["phase"], like("Pending|Failed"))
