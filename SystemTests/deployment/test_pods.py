"""The Helm chart and the plain manifest under a kubelet, with the commands of the manual.

The tests of the chart share one release. Each writes records from its beginning to its end, and checks them.
"""

import contextlib
import itertools
import re
import ssl

import pytest
import yaml

from checked_traffic import CheckedTraffic
from control_planes import released_chart
from guest_clusters import GuestCluster
from guests import GUEST_SECONDS
from guide_pages import GUIDE, Block
from harness import ROOT, System, make_certificates
from scripts.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.pods]

PAGE = (GUIDE / "kubernetes.md").read_text()
MANUAL = (ROOT / "docs/reference/kubernetes.md").read_text()
SECRETS, INSTALL, UPGRADE = (
    Block("kubernetes", *parts)
    for parts in re.findall(r"```sh\n(.*?)```\s*(?:```text\n(.*?)```)?", PAGE, re.S)
)
VALUES = yaml.safe_load(re.search(r"```yaml\n(.*?)```", PAGE, re.S)[1])
REPOSITORY, VERSION = VALUES["image"]["repository"], VALUES["image"]["tag"]
EARLIER_COMMIT, EARLIER_VERSION = "b51a960", "0.7.0"
BOOTSTRAP = "shop-dmq-bootstrap.prod.svc"
# The nodes share an emulated processor with the kubelet.
SLOW = {
    "dmq.lanes": 1,
    "controller.quorum.election.timeout.ms": 5000,
    "controller.quorum.fetch.timeout.ms": 10_000,
    "controller.quorum.request.timeout.ms": 10_000,
    "broker.session.timeout.ms": 40_000,
    "dmq.broker.silence.timeout.ms": 15_000,
}
topic_numbers = itertools.count()


def commands_under(heading):
    """The blocks of commands in a section of the manual."""
    section = re.search(rf"# {heading}\n(.*?)\n#", MANUAL, re.S)[1]
    return re.findall(r"```\n(.*?)```", section, re.S)


class Release:
    """The guide's release, in a folder like the reader's."""

    def __init__(self, cluster):
        self.cluster, self.folder = cluster, cluster.system.new_path("checkout")
        self.is_installed = False
        (self.folder / "packaging/helm").mkdir(parents=True)
        self.issue_certificate()
        self.follow(SECRETS)
        self.run("kubectl config set-context --current --namespace prod")
        secret = "kubectl get secret shop-passwords --output 'jsonpath={.data.admin-password}' | base64 -d"
        self.client = {
            "bootstrap.servers": f"{BOOTSTRAP}:9092",
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": "admin",
            "sasl.password": self.run(secret),
            "ssl.ca.location": str(self.folder / "ca.crt"),
        }
        (self.folder / "admin").write_text("".join(f"{key}={text}\n" for key, text in self.client.items()))

    def issue_certificate(self):
        make_certificates(self.cluster.system, self.folder, "--host=*.shop-dmq.prod.svc", "--host", BOOTSTRAP)
        self.run("openssl x509 -in node.pem >tls.crt; openssl pkey -in node.pem >tls.key; cp ca.pem ca.crt")

    def choose(self, chart=ROOT / "packaging/helm/dmq", version=VERSION, more=None):
        """Writes the guide's values, for one small machine."""
        values = VALUES | {
            "affinity": {},
            "settings": SLOW,
            "image": {"repository": REPOSITORY, "tag": version},
        }
        values["resources"] = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "1Gi"}}
        (self.folder / "shop.yaml").write_text(yaml.safe_dump(values | (more or {})))
        self.run(f"ln -sfn {chart} packaging/helm/dmq")

    def install(self, **choice):
        self.cluster.provide_volumes(3)
        self.choose(**choice)
        self.follow(INSTALL)
        self.roll_out()
        self.is_installed = True

    def attempt(self, script):
        return self.cluster.attempt(
            f"export DMQ_BOOTSTRAP={BOOTSTRAP}:9092 DMQ_CONFIG=admin\n{script}", self.folder
        )

    def run(self, script):
        finished = self.attempt(script)
        assert finished.status == 0, finished.output
        return finished.output

    def follow(self, block):
        assert not block.missing_lines(self.cluster.run(block.commands, self.folder))

    def roll_out(self):
        self.run("kubectl rollout status statefulset/shop-dmq")

    def wait_for_health(self, text="3 brokers, 3 voters"):
        def is_well():
            finished = self.attempt("dmq cluster health")
            return finished.status == 0 and text in finished.output

        wait_for(text, is_well, GUEST_SECONDS, pause=5)

    @contextlib.contextmanager
    def traffic(self):
        topic = f"events{next(topic_numbers)}"
        self.run(f"dmq topic create {topic} --partitions 4 --timeout 2m")
        with CheckedTraffic(self.client | {"reconnect.backoff.max.ms": 2000}, topic, rate=4) as records:
            yield records
            records.wait_for_progress(10)

    def lose_volumes(self, *numbers):
        """The nodes die together, and their pods return with new claims."""
        self.cluster.provide_volumes(len(numbers))
        pods = " ".join(f"shop-dmq-{number}" for number in numbers)
        claims = pods.replace("shop", "data-shop")
        self.run(f"kubectl delete pvc {claims} --wait=false")
        names = "|".join(pods.split())
        self.cluster.guest.run(f"""
            kill -KILL $(for id in $(pgrep -f '^dmq server'); do
                if grep -qzxE 'POD_NAME=({names})' /proc/$id/environ; then echo $id; fi; done)
        """)
        self.run(f"kubectl delete pod {pods}")


@pytest.fixture(scope="module")
def cluster(request, tmp_path_factory):
    system = System(request.config.option.dmq.absolute(), tmp_path_factory.mktemp("pods"))
    names = [f"{REPOSITORY}:{VERSION}", "docker.io/library/dmq:latest"]
    try:
        yield GuestCluster(system, names, {f"{REPOSITORY}:{EARLIER_VERSION}": request.config.option.earlier})
    finally:
        system.close()


@pytest.fixture(scope="module")
def planned(cluster):
    return Release(cluster)


@pytest.fixture
def release(planned):
    if not planned.is_installed:
        planned.install()
    return planned


def test_the_last_release_upgrades_with_its_old_values(planned, system):
    planned.install(chart=released_chart(system, EARLIER_COMMIT), version=EARLIER_VERSION)
    with planned.traffic():
        planned.choose()
        planned.follow(UPGRADE)
        planned.roll_out()
    for number in range(3):
        assert VERSION in planned.run(f"kubectl exec shop-dmq-{number} --container dmq -- dmq --version")
    planned.wait_for_health()


def test_the_nodes_serve_a_renewed_certificate_without_a_restart(release):
    def served():
        return {ssl.get_server_certificate((f"shop-dmq-{n}.shop-dmq.prod.svc", 9092)) for n in range(3)}

    containers = "kubectl get pods --output 'jsonpath={..containerID}'"
    before = set(release.run(containers).split())
    with release.traffic():
        release.issue_certificate()
        renewed = {(release.folder / "tls.crt").read_text()}
        assert served() != renewed
        release.run(commands_under("A renewed certificate")[0])
        wait_for("the new certificate", lambda: served() == renewed, GUEST_SECONDS, pause=5)
    assert set(release.run(containers).split()) == before


def test_a_job_applies_the_definitions_of_an_upgrade(release):
    release.run("kubectl create secret generic logins --from-literal PASSWORD_ANN=first")
    definitions = {"topics": [{"name": "shop-orders", "replicas": 3}], "users": [{"name": "ann"}]}
    release.choose(more={"apply": {"definitions": definitions, "secretName": "logins"}})
    release.follow(UPGRADE)
    assert "2 changes made" in release.run("kubectl logs job/shop-dmq-apply")
    assert "shop-orders" in release.run("dmq topic list")
    release.choose()
    release.follow(UPGRADE)


def test_a_broker_is_added_and_goes_only_when_it_is_drained(release):
    growing, shrinking = commands_under("More and fewer nodes")
    release.cluster.provide_volumes(1)
    with release.traffic():
        release.run(growing)
        release.roll_out()
        release.wait_for_health("4 brokers")
        release.run("dmq topic create wide --replicas 3 --partitions 4 --timeout 2m")
        refused = release.attempt(next(line for line in shrinking.splitlines() if line.startswith("helm")))
        assert refused.status != 0 and "broker 4 is not drained" in refused.output
        assert release.run("kubectl get statefulset shop-dmq --output 'jsonpath={.spec.replicas}'") == "4"
        release.run(shrinking)
        release.wait_for_health()


def test_a_node_with_a_new_volume_catches_up_and_votes_again(release):
    with release.traffic():
        release.lose_volumes(1)
        release.cluster.wait_until("kubectl wait --for=condition=Ready pod/shop-dmq-1 --timeout=0")
        release.wait_for_health()


def test_the_quorum_is_recovered_after_two_lost_volumes(release):
    release.wait_for_health()
    with release.traffic():
        release.lose_volumes(1, 2)
        wait_for(
            "the diagnosis",
            lambda: (
                "are on node 1"
                in release.attempt("dmq cluster health -b shop-dmq-0.shop-dmq.prod.svc:9092").output
            ),
            GUEST_SECONDS,
            pause=5,
        )
        for commands in commands_under("Two lost volumes"):
            release.run(commands)
        release.wait_for_health()


def test_the_manifest_restarts_under_traffic_and_holds_a_node_back(cluster):
    cluster.attempt("helm uninstall shop --namespace prod --wait")
    cluster.run("kubectl config set-context --current --namespace default")
    cluster.provide_volumes(3)
    manifest = ROOT / "packaging/kubernetes/dmq.yaml"
    cluster.run("\n".join(re.findall(r"^#   (kubectl .*)", manifest.read_text(), re.M)), ROOT)
    servers = "dmq-bootstrap.default.svc:9092"
    cluster.run(f"dmq topic create events --partitions 4 --timeout 2m -b {servers}")
    with CheckedTraffic({"bootstrap.servers": servers}, "events", rate=4) as records:
        cluster.run(
            "kubectl create configmap dmq-maintenance --from-literal dmq-2=; kubectl delete pod dmq-2"
        )
        looking = "dmq cluster recover-quorum --config /run/dmq/server.properties --dry-run"
        cluster.wait_until(f"kubectl exec dmq-2 --container prepare -- {looking} | grep '^node 3 of cluster'")
        records.wait_for_progress(10)
        cluster.run("kubectl delete configmap dmq-maintenance; kubectl rollout status statefulset/dmq")
        records.wait_for_progress(10)
