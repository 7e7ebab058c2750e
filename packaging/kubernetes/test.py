"""Checks dmq.yaml without a cluster: against the schemas of Kubernetes, the references between its objects, and
by running its containers as three machines. Part of tools/test-packages.

usage: test.py IMAGE      the folder with the image's root file system; needs root
"""

import json
import os
import signal
import subprocess
import sys
import time
import urllib.request

import kubernetes_validate
import yaml

MANIFEST = os.path.join(os.path.dirname(os.path.abspath(__file__)), "dmq.yaml")
START_SECONDS = 60


def load():
    with open(MANIFEST, encoding="utf-8") as file:
        return list(yaml.safe_load_all(file))


def check_schemas(objects):
    for item in objects:
        kubernetes_validate.validate(item, kubernetes_validate.latest_version(), strict=True)


def check_references(objects):
    """What the schemas cannot say and the API server checks, or finds out too late."""
    stateful_set = next(item for item in objects if item["kind"] == "StatefulSet")
    template = stateful_set["spec"]["template"]
    labels = template["metadata"]["labels"]
    container = template["spec"]["containers"][0]
    ports = {port["name"] for port in container["ports"]}
    services = {item["metadata"]["name"]: item for item in objects if item["kind"] == "Service"}
    assert stateful_set["spec"]["selector"]["matchLabels"] == labels
    assert services[stateful_set["spec"]["serviceName"]]["spec"]["clusterIP"] == "None"
    for service in services.values():
        assert service["spec"]["selector"] == labels
        assert {port["targetPort"] for port in service["spec"]["ports"]} <= ports
    budget = next(item for item in objects if item["kind"] == "PodDisruptionBudget")
    assert budget["spec"]["selector"]["matchLabels"] == labels
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        assert container[probe]["httpGet"]["port"] in ports
    claims = {claim["metadata"]["name"] for claim in stateful_set["spec"]["volumeClaimTemplates"]}
    assert {mount["name"] for mount in container["volumeMounts"]} <= claims
    return stateful_set


def run(*words, **options):
    return subprocess.run(words, check=True, **options)


def machine(name):
    """A network of its own for each pod, all on one bridge."""
    return f"dmq-test-{name}"


def make_networks(count):
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "link", "add", "bridge0", "type", "bridge")
    run("ip", "address", "add", "10.92.0.100/24", "dev", "bridge0")
    run("ip", "link", "set", "bridge0", "up")
    for number in range(count):
        name = machine(number)
        run("ip", "netns", "add", name)
        run("ip", "link", "add", f"pod{number}", "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", f"pod{number}", "master", "bridge0", "up")
        run("ip", "-n", name, "address", "add", f"10.92.0.{number + 1}/24", "dev", "eth0")
        run("ip", "-n", name, "link", "set", "eth0", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")


def start(number, stateful_set, image, log):
    """Runs the container of a pod with its host name, user and read-only root, and with an empty volume."""
    spec = stateful_set["spec"]["template"]["spec"]
    container = spec["containers"][0]
    name = f"{stateful_set['metadata']['name']}-{number}"
    user = str(spec["securityContext"]["runAsUser"])
    data = container["volumeMounts"][0]["mountPath"]
    script = f"""
        hostname {name}
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        mount -t tmpfs tmpfs "$0{data}"
        mkdir "$0{data}/lost+found"
        chown {user}:{user} "$0{data}"
        mount -o remount,bind,ro "$0"
        exec chroot "$0" /usr/bin/env -i HOSTNAME={name} NAMESPACE=default PATH=/usr/local/bin:/usr/bin:/bin \\
            setpriv --reuid {user} --regid {user} --clear-groups --bounding-set=-all --no-new-privs "$@"
    """
    words = ["ip", "netns", "exec", machine(number), "unshare", "--mount", "--uts", "--pid", "--fork",
             "--kill-child", "bash", "-euc", script, image] + container["command"]
    return subprocess.Popen(words, stdout=log, stderr=log)


def stop(pod):
    """Sends the container the signal of Kubernetes. The process is the first of its namespace, below unshare."""
    with open(f"/proc/{pod.pid}/task/{pod.pid}/children", encoding="ascii") as children:
        os.kill(int(children.read().split()[0]), signal.SIGTERM)
    assert pod.wait(START_SECONDS) == 0, f"a container has ended with status {pod.returncode}"


def await_probe(number, path, pods, log_path):
    deadline = time.monotonic() + START_SECONDS
    while True:
        try:
            with urllib.request.urlopen(f"http://10.92.0.{number + 1}:9092{path}", timeout=5):
                return
        except OSError as error:
            if time.monotonic() > deadline or pods[number].poll() is not None:
                with open(log_path, encoding="utf-8") as log:
                    sys.exit(f"pod {number} does not answer {path}: {error}\n{log.read()}")
        time.sleep(0.1)


def kcat(image, *words, **options):
    return run("chroot", image, "kcat", "-q", *words, capture_output=True, text=True, timeout=60, **options).stdout


def main():
    image = os.path.abspath(sys.argv[1])
    objects = load()
    check_schemas(objects)
    stateful_set = check_references(objects)
    if os.environ.get("DMQ_INSIDE") != "1":
        # Mounts, networks and processes end with this second run.
        words = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", sys.executable]
        sys.exit(subprocess.run(words + sys.argv, env=dict(os.environ, DMQ_INSIDE="1"), check=False).returncode)
    count = stateful_set["spec"]["replicas"]
    with open(f"{image}/etc/hosts", "w", encoding="utf-8") as hosts:
        hosts.write("127.0.0.1 localhost\n")
        for number in range(count):
            hosts.write(f"10.92.0.{number + 1} dmq-{number}.dmq dmq-{number}.dmq.default.svc\n")
    make_networks(count)
    log_path = f"{image}/tmp/pods.log"
    with open(log_path, "w", encoding="utf-8") as log:
        pods = [start(number, stateful_set, image, log) for number in range(count)]
        probes = stateful_set["spec"]["template"]["spec"]["containers"][0]
        for number in range(count):
            for probe in ("startupProbe", "readinessProbe"):
                await_probe(number, probes[probe]["httpGet"]["path"], pods, log_path)
        servers = ",".join(f"dmq-{number}.dmq:9092" for number in range(count))
        kcat(image, "-b", servers, "-P", "-t", "pods", "-X", "acks=all", input="one\n")
        brokers = json.loads(kcat(image, "-b", servers, "-L", "-J"))["brokers"]
        assert len(brokers) == count, brokers
        # The disruption budget allows the loss of one pod.
        stop(pods[0])
        kcat(image, "-b", servers, "-P", "-t", "pods", "-X", "acks=all", input="two\n")
        read = kcat(image, "-b", servers, "-C", "-t", "pods", "-e")
        assert read == "one\ntwo\n", read
        for pod in pods[1:]:
            stop(pod)
    print("the manifest is valid, and its three pods work, also without one of them")


main()
