"""Updates of the chart and the manifest under Kubernetes' own API server and controllers.

The class `Cluster` stands in for the scheduler, the kubelet and DNS. All run in private network namespaces.
"""

import base64
import copy
import re
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from containers import Host, exchange
from control_planes import CHART, CURL, ControlPlane, released_chart
from harness import ROOT
from scripts.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(90)]

MANIFEST = ROOT / "packaging/kubernetes/dmq.yaml"
CORE = "api/v1/namespaces/default"
# The hook gives up after five rounds of a second if it sees no reason to wait.
HOLD_SECONDS = 8


class Cluster:
    def __init__(self, system):
        self.system, self.host = system, Host(system)
        self.nodes = {f"dmq-{number}": self.host.add(f"dmq-{number}") for number in range(3)}
        self.claims = defaultdict(self.host.volume)
        self.hooks = {}
        # Pods whose containers cannot start.
        self.broken = set()
        self.ready = set()
        self.fewest_ready = 0
        # The output of init containers that have failed, by the UID of their pod.
        self.refusals = {}
        self.plane = ControlPlane(system, self.host.namespace, "endpointslice")
        self.api, self.run = self.plane.api, self.plane.run
        self.api("api/v1/nodes", "POST", {"metadata": {"name": "machine"}})

    def publish_names(self):
        lines = ["127.0.0.1 localhost"]
        for item in self.api("apis/discovery.k8s.io/v1/namespaces/default/endpointslices")["items"]:
            service = item["metadata"]["labels"]["kubernetes.io/service-name"]
            for endpoint in item["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    name = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    lines.append(f"{endpoint['addresses'][0]} {name} {name}.default.svc")
        for node in self.nodes.values():
            # The file is mounted and in use, so it is overwritten without a change of its size.
            with node.hosts.open("r+") as file:
                file.write("\n".join(lines).ljust(1000, "\n"))

    def volume(self, source):
        if "configMap" in source and not source["configMap"].get("optional"):
            data = self.api(f"{CORE}/configmaps/{source['configMap']['name']}")["data"]
            return self.host.volume({key: text.encode() for key, text in data.items()})
        if "secret" in source:
            data = self.api(f"{CORE}/secrets/{source['secret']['secretName']}")["data"]
            return self.host.volume({key: base64.b64decode(text) for key, text in data.items()})
        if "persistentVolumeClaim" in source:
            return self.claims[source["persistentVolumeClaim"]["claimName"]]
        return self.host.volume()

    def start_pod(self, node, pod):
        node.create()
        node.path("/etc/host.conf").write_text("multi on\n")
        spec = pod["spec"]
        volumes = {source["name"]: self.volume(source) for source in spec["volumes"]}
        fields = {"metadata.name": node.name, "metadata.namespace": "default"}
        for container in spec.get("initContainers", []) + spec["containers"]:
            node.mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
            node.environment = {}
            for item in container["env"]:
                value = item.get("value") or fields.get(item["valueFrom"]["fieldRef"]["fieldPath"], "")
                node.environment[item["name"]] = value.replace("$(POD_NAME)", node.name)
            node.command = container["command"]
            if container not in spec["containers"] and (prepared := node.run(*node.command)).status != 0:
                self.refusals[pod["metadata"]["uid"]] = prepared.output
                return
        node.start()

    def end_pod(self, node, spec):
        lifecycle = spec["containers"][0].get("lifecycle")
        if node.is_running() and lifecycle:
            if node.name not in self.hooks:
                hook = self.hooks[node.name] = copy.copy(node)
                # The hook has a log of its own here, because only root can open the node's.
                command = lifecycle["preStop"]["exec"]["command"]
                hook.command = [word.replace(">>/proc/1/fd/2", "") for word in command]
                hook.start()
            if self.hooks[node.name].is_running():
                return
            del self.hooks[node.name]
        if node.is_running():
            node.stop()
        self.ready.discard(node.name)
        self.api(f"{CORE}/pods/{node.name}?gracePeriodSeconds=0", "DELETE")

    def report_status(self, node, pod):
        is_ready = self.host.run(*CURL, f"http://{node.address}:9092/health/ready").status == 0
        if "podIP" in pod["status"] and is_ready == (node.name in self.ready):
            return
        (self.ready.add if is_ready else self.ready.discard)(node.name)
        now = time.strftime("%FT%TZ", time.gmtime())
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}
        status = {"phase": "Running", "podIP": node.address, "conditions": [condition]}
        self.api(f"{CORE}/pods/{node.name}/status", "PATCH", {"status": status})

    def step(self):
        self.publish_names()
        for pod in self.api(f"{CORE}/pods")["items"]:
            node = self.nodes[pod["metadata"]["name"]]
            if "deletionTimestamp" in pod["metadata"]:
                self.end_pod(node, pod["spec"])
            elif "nodeName" not in pod["spec"]:
                binding = {"metadata": {"name": node.name}, "target": {"name": "machine"}}
                self.api(f"{CORE}/pods/{node.name}/binding", "POST", binding)
            else:
                cannot_start = node.name in self.broken or pod["metadata"]["uid"] in self.refusals
                if not node.is_running() and not cannot_start:
                    self.start_pod(node, pod)
                self.report_status(node, pod)
            self.fewest_ready = min(self.fewest_ready, len(self.ready))

    def run_until(self, what, condition):
        wait_for(what, lambda: self.step() or condition(), pause=0.3)

    def run_for(self, seconds):
        end = time.monotonic() + seconds
        self.run_until("the time to pass", lambda: time.monotonic() > end)

    def roll_out(self):
        def is_complete():
            item = self.api("apis/apps/v1/namespaces/default/statefulsets/dmq")
            status, pods = item["status"], self.api(f"{CORE}/pods")["items"]
            return (
                status.get("observedGeneration") == item["metadata"]["generation"]
                and status.get("updatedReplicas") == status.get("availableReplicas") == len(self.ready) == 3
                and not any("deletionTimestamp" in pod["metadata"] for pod in pods)
            )

        self.run_until("the rollout", is_complete)

    def run_script(self, script):
        """Pods start and stop while it runs."""
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(self.run, "bash", "-e", "-c", script)
            self.run_until("the script", running.done)
            running.result()

    def install(self, *command):
        self.run(*command)
        self.create_topic()

    def create_topic(self):
        self.roll_out()
        assert self.nodes["dmq-1"].run("dmq", "topic", "create", "events", "--partitions", 3).status == 0
        self.fewest_ready = 3

    def break_pod(self, name):
        self.broken.add(name)
        self.nodes[name].stop()
        self.step()

    def exchange(self):
        exchange(self.nodes["dmq-1"], "dmq-1.dmq:9092", "events")


@pytest.mark.parametrize(
    "install",
    [("helm", "install", "dmq", CHART), ("kubectl", "apply", "--filename", MANIFEST)],
    ids=["chart", "manifest"],
)
def test_an_update_waits_for_a_voter_that_is_down(system, install):
    cluster = Cluster(system)
    cluster.install(*install)
    cluster.break_pod("dmq-0")
    cluster.run("kubectl", "rollout", "restart", "statefulset/dmq")
    cluster.run_for(HOLD_SECONDS)
    assert cluster.fewest_ready == 2
    assert "waiting for the voter dmq-0: nodes 1, 3 cannot stop" in cluster.hooks["dmq-2"].log()
    cluster.exchange()

    # The update may be the repair, so the broken pod must get the new revision when it is deleted.
    cluster.run("kubectl", "delete", "pod", "dmq-0", "--wait=false")
    cluster.broken.clear()
    cluster.run_until("the repaired pod", lambda: "dmq-0" in cluster.ready)
    annotations = cluster.api(f"{CORE}/pods/dmq-0")["metadata"]["annotations"]
    assert "kubectl.kubernetes.io/restartedAt" in annotations
    cluster.roll_out()
    assert cluster.fewest_ready == 2

    # The hook holds up neither the stop of all pods, nor their next start.
    cluster.run("kubectl", "scale", "statefulset/dmq", "--replicas=0")
    cluster.run_until("all pods to stop", lambda: not cluster.ready)
    cluster.run("kubectl", "scale", "statefulset/dmq", "--replicas=3")
    cluster.roll_out()
    assert len(cluster.nodes["dmq-1"].run("dmq", "consume", "events", "--exit").output.split()) == 3


def test_deleted_pods_stop_in_turn_unless_the_operator_insists(system):
    cluster = Cluster(system)
    cluster.install("helm", "install", "dmq", CHART)
    cluster.run("kubectl", "delete", "pod", "dmq-1", "dmq-2", "--wait=false")
    cluster.roll_out()
    assert cluster.fewest_ready == 2

    cluster.break_pod("dmq-2")
    cluster.run("kubectl", "delete", "pod", "dmq-0", "--wait=false")
    cluster.run_for(HOLD_SECONDS)
    advice = re.search("kubectl exec dmq-0 -- (.*)", cluster.hooks["dmq-0"].log())
    assert cluster.nodes["dmq-0"].run(*advice[1].split()).status == 0
    cluster.run_until("the pod to stop", lambda: "dmq-0" not in cluster.ready)
    cluster.run_until("the pod to return", lambda: "dmq-0" in cluster.ready)

    cluster.run("helm", "uninstall", "dmq")
    cluster.run_until("all pods to stop", lambda: not cluster.ready)


def test_the_hook_logs_in_to_ask(system):
    cluster = Cluster(system)
    cluster.install("helm", "install", "dmq", CHART, "--set=scram.enabled=true")
    cluster.break_pod("dmq-0")
    cluster.run("kubectl", "delete", "pod", "dmq-2", "--wait=false")
    cluster.run_for(HOLD_SECONDS)
    assert "acks=all would be refused for events-0" in cluster.hooks["dmq-2"].log()


def test_an_upgrade_grows_one_node_to_three(system):
    cluster = Cluster(system)
    first = cluster.nodes["dmq-0"]
    cluster.run("helm", "install", "dmq", CHART, "--set=replicas=1,voters=1")
    cluster.run_until("the first pod", lambda: cluster.ready)
    assert first.run("sh", "-c", "dmq topic create events && echo kept | dmq produce events").status == 0
    cluster.run("helm", "upgrade", "dmq", CHART, "--set=replicas=3,voters=3")
    cluster.roll_out()
    well = "all is well: 3 brokers, 3 voters"
    cluster.run_until("the growth", lambda: well in first.run("dmq", "cluster", "health").output)
    cluster.break_pod("dmq-0")
    assert cluster.nodes["dmq-2"].run("dmq", "consume", "events", "--exit").output.split() == ["kept"]


def test_a_release_of_the_first_chart_can_be_upgraded(system):
    cluster = Cluster(system)
    cluster.install("helm", "install", "dmq", released_chart(system, "acd35c6"))
    cluster.run("helm", "upgrade", "dmq", CHART, "--reuse-values", "--set=settings.log.retention.hours=720")
    cluster.roll_out()
    assert cluster.fewest_ready == 2
    assert cluster.api(f"{CORE}/pods/dmq-0")["spec"]["terminationGracePeriodSeconds"] == 86400
    cluster.exchange()


@pytest.mark.parametrize("source", ["message", "manual"])
def test_journal_volumes_come_and_go_in_rolling_restarts(system, source):
    def change(enabled, block):
        upgrade = ["helm", "upgrade", "dmq", str(CHART), "--reuse-values", f"--set=journal.enabled={enabled}"]
        refused = cluster.plane.attempt(*upgrade)
        assert refused.status != 0
        first, *rest = re.findall(r"^  ((?:kubectl|for) .*)", refused.output, re.M)
        script = "\n".join([first, " ".join(upgrade), *rest])
        if source == "manual":
            script = block.replace("shop-dmq", "dmq").replace("shop packaging/helm/dmq", f"dmq {CHART}")
        cluster.run_script(script)
        cluster.roll_out()
        assert cluster.fewest_ready == 2
        return [
            "dmq.journal.dir=" in node.run("cat", "/run/dmq/server.properties").output
            for node in cluster.nodes.values()
        ]

    section = (ROOT / "docs/reference/kubernetes.md").read_text().split("# A volume for the journal\n")[1]
    adding, removing, *_ = re.findall(r"```\n(.*?)```\n", section, re.S)
    cluster = Cluster(system)
    cluster.install("helm", "install", "dmq", CHART)
    assert cluster.nodes["dmq-1"].run("sh", "-c", "echo kept | dmq produce events").status == 0
    assert change("true", adding) == [True] * 3
    assert change("false", removing) == [False] * 3
    assert cluster.nodes["dmq-1"].run("dmq", "consume", "events", "--exit").output.split() == ["kept"]


def test_logins_survive_lost_values_without_helm_and_go_when_asked(system):
    def apply(chart, *options):
        assert cluster.plane.apply_rendered("default", "dmq", chart, *options).status == 0

    def records(*options):
        return cluster.nodes["dmq-1"].run("dmq", "consume", "events", "--exit", *options)

    cluster = Cluster(system)
    apply(released_chart(system, "d0da922"), "--set=scram.enabled=true")
    cluster.create_topic()
    assert cluster.nodes["dmq-1"].run("sh", "-c", "echo kept | dmq produce events").status == 0

    apply(CHART)
    cluster.run_until("a pod to refuse", lambda: cluster.refusals)
    cluster.run_for(HOLD_SECONDS)
    (message,) = cluster.refusals.values()
    assert "switch off scram" in message and cluster.ready == {"dmq-0", "dmq-1"}
    assert records().output.split() == ["kept"]

    apply(CHART, "--set=scram.enabled=true,scram.secretName=dmq-users")
    cluster.run("kubectl", "delete", "pod", "dmq-2", "--wait=false")
    cluster.roll_out()
    assert cluster.fewest_ready == 2

    cluster.run("kubectl", "delete", "statefulset/dmq", "--cascade=foreground", "--wait=false")
    cluster.run_until("the deletion", lambda: not cluster.api("apis/apps/v1/statefulsets")["items"])
    apply(CHART, "--set=allowRemoval={scram}")
    cluster.roll_out()
    assert records("-X", "security.protocol=PLAINTEXT").output.split() == ["kept"]


def test_the_manifest_has_the_hook_of_the_chart():
    *_, stateful_set = yaml.safe_load_all(MANIFEST.read_text())
    (container,) = stateful_set["spec"]["template"]["spec"]["containers"]
    script = (CHART / "files/wait-for-voters.sh").read_text()
    assert script in container["lifecycle"]["preStop"]["exec"]["command"]
