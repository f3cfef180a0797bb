"""Logs, exec, attach, port-forward, cp and debug by each kubectl; the proxy paths; who may ask a kubelet."""
import contextlib
import http.client
import os
import pathlib
import re
import ssl
import subprocess
import tempfile
import termios
import urllib.request

from cases import BUSYBOX, IDLE, MOUNT, SAMPLE, SCRATCH, case, container, server, sh
from cluster import KUBECTLS, PATIENCE, address, api, eventually, expect, like, run


def by_each_kubectl(*marks):
    def register(function):
        for program in KUBECTLS:
            name = f"{function.__name__.replace('_', ' ')}, by {os.path.basename(program)}"
            case(*marks, name=name)(lambda space, program=program: function(space, [program, "-n", space.name]))
    return register


@contextlib.contextmanager
def background(*command, **options):
    with subprocess.Popen(["timeout", str(PATIENCE), *command], **{"stdout": subprocess.PIPE, **options}, text=True) as process:
        try:
            yield process
        finally:
            process.terminate()


@by_each_kubectl(SAMPLE)
def exec_and_port_forward(space, kubectl):
    pod = space.pod(server(), nodeName="n2").ready()
    expect(run(*kubectl, "exec", pod.name, "--", "sh", "-c", "echo out; echo err >&2; exit 7", status=7), "out")
    expect(run(*kubectl, "exec", "-i", pod.name, "--", "wc", "-c", stdin="x" * 300000), "300000")
    with background(*kubectl, "port-forward", pod.name, ":8080") as forwarder:
        local = re.search(r"127\.0\.0\.1:\d+", forwarder.stdout.readline())[0]
        expect(urllib.request.urlopen(f"http://{local}", timeout=PATIENCE).read(), b"pod-0\n")


@by_each_kubectl()
def a_terminal_has_its_size(space, kubectl):
    pod = space.pod(sh()).ready()
    _, terminal = os.openpty()
    termios.tcsetwinsize(terminal, (31, 97))
    script = "until test \"$(stty size)\" = '31 97'; do sleep 1; done; exit 5"
    with background(*kubectl, "exec", "-it", pod.name, "--", "sh", "-c", script, **dict.fromkeys(("stdin", "stdout", "stderr"), terminal)) as session:
        expect(session.wait(), 5)


@by_each_kubectl(SAMPLE)
def a_followed_log_ends_with_its_container(space, kubectl):
    pod = space.pod(sh("echo first; until test -e /tmp/go; do sleep 1; done; echo last; sleep 1"), restartPolicy="Never").ready()
    with background(*kubectl, "logs", "-f", pod.name) as follower:
        expect(follower.stdout.readline(), "first\n")
        with background(*kubectl, "exec", pod.name, "--", "touch", "/tmp/go"):
            expect((follower.stdout.read(), follower.wait()), ("last\n", 0))


@by_each_kubectl()
def attach(space, kubectl):
    pod = space.pod(sh("read word; echo got $word; sleep 1", stdin=True, stdinOnce=True), restartPolicy="Never").ready()
    expect(run(*kubectl, "attach", "-i", pod.name, stdin="this\n"), "got this")


@by_each_kubectl()
def copy_there_and_back(space, kubectl):
    pod = space.pod(sh()).ready()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "sent").write_bytes(os.urandom(5 << 20))
        run(*kubectl, "cp", f"{folder}/sent", f"{pod.name}:/tmp/f")
        run(*kubectl, "cp", f"{pod.name}:/tmp/f", f"{folder}/back")
        run("cmp", f"{folder}/sent", f"{folder}/back")


@by_each_kubectl()
def debug_sees_its_target(space, kubectl):
    pod = space.pod(server()).ready()
    run(*kubectl, "debug", pod.name, "--image", BUSYBOX, "--target", "main", "-c", "look", "--", "ps")
    pod.reaches({"ephemeralContainerStatuses": [{"state": {"terminated": {"exitCode": 0}}}]})
    expect(run(*kubectl, "logs", pod.name, "-c", "look"), like("httpd"))


@case()
def parts_of_a_log(space):
    expect(space.output(sh("printf '%040000d\n' 0; seq 3")), "0" * 40000 + "\n1\n2\n3")
    for query, wanted in {"tailLines=2": "2\n3", "limitBytes=3": "000", "sinceTime=2200-01-01T00:00:00Z": "",
                          "tailLines=1&timestamps=true": like(r"^\d{4}-\S+\.\d{9}\S+ 3$")}.items():
        expect(space.pods[0].log(query), wanted)


@case()
def the_previous_log(space):
    pod = space.pod(sh(f"mkdir /v/once && echo before && exit; {IDLE}", volumeMounts=[MOUNT]), volumes=[SCRATCH])
    pod.reaches(container(restartCount=1, ready=True))
    expect(pod.log("previous=true"), "before")


@case()
def a_long_log_is_rotated(space):
    pod = space.pod(sh(f"yes $(printf %01000d 0) | head -n 11000; while sleep 1; do echo on; done & {IDLE}")).ready()
    eventually(lambda: pod.log("limitBytes=2"), "on")


@case()
def proxy_paths(space):
    space.service("web", {"app": "web"})
    space.pod(server(), app="web", nodeName="n2").ready()
    for path in space.path("pods", "pod-0:8080"), space.path("services", "web:http"):
        eventually(lambda: api("GET", f"{path}/proxy/"), "pod-0")
    expect(api("GET", "/api/v1/nodes/n2/proxy/pods"), {"items": [{"metadata": {"namespace": space.name}}]})


@case(SAMPLE)
def the_kubelet_refuses_strangers(space):
    def status(**headers):
        connection = http.client.HTTPSConnection(address("n2"), 10250, context=ssl._create_unverified_context(), timeout=PATIENCE)
        connection.request("GET", "/pods", headers=headers)
        return connection.getresponse().status

    token = api("POST", space.path("serviceaccounts", "default", "token"), {"spec": {}})["status"]["token"]
    expect(status(), 401)
    eventually(lambda: status(Authorization=f"Bearer {token}"), 403)
