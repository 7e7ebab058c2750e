"""What Kubernetes' API server, controllers and scheduler make of the chart's values and of upgrades.

No pod runs here. Each test has a namespace of its own, which enforces the Pod Security level `restricted`.
"""

import itertools
import json
import re

import pytest
import yaml

from containers import Namespace
from control_planes import CHART, ControlPlane, released_chart
from guide_pages import GUIDE, Block
from harness import ROOT, System, make_certificates
from scripts.waiting import wait_for

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(20)]

LAST_RELEASE = "b51a960"
# Kubernetes keeps the values and Secrets of older charts through all later upgrades.
# The last release whose values have no section `journal`.
RELEASE_WITHOUT_JOURNAL = "2111e4b"
# The last release whose chart makes an ordinary Secret when it is rendered without the cluster.
UNGUARDED_RELEASE = "d0da922"
SECURED = "--set=tls.secretName=certificate,scram.enabled=true"
MANUAL = (ROOT / "docs/reference/kubernetes.md").read_text()
GUIDE_PAGE = (GUIDE / "kubernetes.md").read_text()
(GUIDE_VALUES,) = re.findall(r"```yaml\n(.*?)```", GUIDE_PAGE, re.S)
ZONES = "abc"
numbers = itertools.count()


@pytest.fixture(scope="module")
def plane(request, tmp_path_factory):
    """Each zone has a machine for any pod, and a tainted one in the pool `brokers`."""
    system = System(request.config.option.dmq.absolute(), tmp_path_factory.mktemp("control-plane"))
    try:
        plane = ControlPlane(system, Namespace(system), "persistentvolume-binder")
        plane.start_component("kube-scheduler")
        for zone, pool in itertools.product(ZONES, ["common", "brokers"]):
            name = f"{pool}-{zone}"
            labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone, "pool": pool}
            taints = [{"key": "brokers", "effect": "NoSchedule"}] if pool == "brokers" else []
            status = {"capacity": {"cpu": "100", "memory": "100Gi", "pods": "100"}}
            node = {
                "metadata": {"name": name, "labels": labels},
                "spec": {"taints": taints},
                "status": status,
            }
            assert plane.api("api/v1/nodes", "POST", node)
        growing = {"metadata": {"name": "growing"}, "provisioner": "test", "allowVolumeExpansion": True}
        assert plane.api("apis/storage.k8s.io/v1/storageclasses", "POST", growing)
        yield plane
    finally:
        system.close()


class Site:
    """A namespace for the release `shop`."""

    def __init__(self, plane):
        self.plane, self.name = plane, f"site{next(numbers)}"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        assert plane.api("api/v1/namespaces", "POST", {"metadata": {"name": self.name, "labels": labels}})

    def kubectl(self, *arguments):
        return self.plane.run("kubectl", "--namespace", self.name, *arguments)

    def try_helm(self, *options, chart=CHART):
        return self.plane.attempt("helm", "upgrade", "--install", "shop", chart, "-n", self.name, *options)

    def helm(self, *options, chart=CHART):
        finished = self.try_helm(*options, chart=chart)
        assert finished.status == 0, finished.output

    def refusal(self, *options):
        """The message of an upgrade that must fail without changing an object."""
        before = self.contents()
        finished = self.try_helm(*options)
        assert finished.status != 0 and self.contents() == before
        return finished.output

    def values(self, values):
        file = self.plane.system.new_path("values.yaml")
        file.write_text(yaml.safe_dump(values))
        return f"--values={file}"

    def get(self, kinds, *options):
        items = json.loads(self.kubectl("get", kinds, "--output=json", *options))["items"]
        return {f"{item['kind']}/{item['metadata']['name']}": item for item in items}

    def contents(self):
        items = self.get("statefulsets,configmaps,secrets,services")
        return {name: (item.get("spec"), item.get("data")) for name, item in items.items()}

    def protocol(self):
        settings = self.get("configmaps")["ConfigMap/shop-dmq"]["data"]["server.properties"]
        return re.search(r"map=NODES:(\w+)", settings)[1]

    def passwords(self):
        return self.get("secrets")["Secret/shop-dmq-users"]["data"]

    def provide_volumes(self, count, claim="data", size="20Gi"):
        for number in range(count):
            spec = {
                "capacity": {"storage": size},
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": "growing",
                "claimRef": {"namespace": self.name, "name": f"{claim}-shop-dmq-{number}"},
                "csi": {"driver": "test", "volumeHandle": f"{self.name}-{claim}-{number}"},
            }
            volume = {"metadata": {"name": f"{self.name}-{claim}-{number}"}, "spec": spec}
            assert self.plane.api("api/v1/persistentvolumes", "POST", volume)

    def follow(self, refusal):
        """Runs the commands that a refusal prints for the time before the upgrade."""
        commands = re.findall(r"^  (kubectl .*)", refusal, re.M)
        self.plane.run("bash", "-eo", "pipefail", "-c", "\n".join(commands))

    def sizes(self):
        return [claim["spec"]["resources"]["requests"]["storage"] for claim in self.get("pvc").values()]

    def wait_for_pods(self, what, count, condition=lambda pod: True):
        def found():
            pods = self.plane.api(f"api/v1/namespaces/{self.name}/pods")["items"]
            return pods if sum(bool(condition(pod)) for pod in pods) == count else None

        return wait_for(what, found, pause=0.5)


@pytest.fixture
def site(plane):
    return Site(plane)


def example(heading, language):
    """The first block of code in a section of the manual."""
    return re.search(rf"# {heading}\n.*?```{language}\n(.*?)```", MANUAL, re.S)[1]


def machine_of(pod):
    return pod["spec"].get("nodeName")


def test_the_commands_of_the_guide_run_as_printed(plane, system):
    folder = system.new_path("checkout")
    make_certificates(system, folder)
    for name, source in {"tls.crt": "node.pem", "tls.key": "node.pem", "ca.crt": "ca.pem"}.items():
        (folder / name).symlink_to(source)
    (folder / "packaging").symlink_to(ROOT / "packaging")
    (folder / "shop.yaml").write_text(GUIDE_VALUES)
    for commands, shown in re.findall(r"```sh\n(.*?)```\s*(?:```text\n(.*?)```)?", GUIDE_PAGE, re.S):
        output = plane.run("env", "--chdir", folder, "bash", "-eo", "pipefail", "-c", commands)
        assert not Block("kubernetes", commands, shown).missing_lines(output), output

    # No kubelet mounts the Secrets, so compare them with what the pods ask for.
    pods = wait_for("a pod", lambda: plane.api("api/v1/namespaces/prod/pods")["items"], pause=0.5)
    mounted = set(re.findall(r'"secretName": "(.*?)"', json.dumps(pods[0]["spec"]["volumes"])))
    assert {name: set(plane.api(f"api/v1/namespaces/prod/secrets/{name}")["data"]) for name in mounted} == {
        "shop-certificate": {"tls.crt", "tls.key", "ca.crt"},
        "shop-passwords": {"node-password", "admin-password", "metrics-password"},
    }


def test_the_example_for_production_is_admitted_and_placed(site):
    site.plane.run("kubectl", "create", "priorityclass", "brokers", "--value=1000")
    site.provide_volumes(4)
    values = site.values(yaml.safe_load(GUIDE_VALUES + example("Placement", "yaml")))
    site.helm(values, "--set=storage.className=growing,storage.size=20Gi,replicas=4")

    # The pool has three machines, and no two pods may share one.
    site.wait_for_pods("three pods to be placed", 3, machine_of)
    pods = site.wait_for_pods(
        "a pod without a place", 1, lambda pod: "anti-affinity" in json.dumps(pod["status"])
    )
    assert sorted(filter(None, map(machine_of, pods))) == [f"brokers-{zone}" for zone in ZONES]
    assert {pod["spec"]["priority"] for pod in pods} == {1000}


def test_the_defaults_and_further_containers_are_restricted_and_root_is_not(site):
    extra = {
        "extraInitContainers": [{"name": "first", "image": "other"}],
        "extraContainers": [{"name": "beside", "image": "other", "securityContext": {"runAsUser": 5}}],
        "extraVolumes": [{"name": "scratch", "emptyDir": {}}],
        "extraVolumeMounts": [{"name": "scratch", "mountPath": "/tmp"}],
    }
    site.helm(site.values(extra))
    spec = site.wait_for_pods("the pods", 3)[0]["spec"]
    names = [container["name"] for container in spec["initContainers"] + spec["containers"]]
    assert names == ["first", "prepare", "dmq", "beside"]
    assert spec["containers"][1]["securityContext"]["runAsUser"] == 5

    other = Site(site.plane)
    other.helm("--set=podSecurityContext.runAsUser=0")
    wait_for("the refusal", lambda: "violates PodSecurity" in other.kubectl("get", "events"), pause=0.5)


def test_an_existing_account_gets_the_permission_for_racks(site):
    site.kubectl("create", "serviceaccount", "ours")
    site.helm("--set=racks.enabled=true,serviceAccount.create=false,serviceAccount.name=ours")
    assert site.wait_for_pods("the pods", 3)[0]["spec"]["serviceAccountName"] == "ours"
    assert "ServiceAccount/shop-dmq" not in site.get("serviceaccounts")
    site.kubectl("get", "node/common-a", f"--as=system:serviceaccount:{site.name}:ours")


@pytest.mark.parametrize("reuse", [True, False], ids=["reused values", "the same file"])
def test_the_last_release_takes_the_new_values_and_keeps_its_security(site, system, reuse):
    earlier = [SECURED, "--set=racks.enabled=true,external.type=LoadBalancer,external.hosts={a,b,c}"]
    earlier += ["--set=storage.size=0.5Ti,storage.className=growing,podAnnotations.a=b"]
    site.helm(*earlier, chart=released_chart(system, LAST_RELEASE))
    passwords, before = site.passwords(), site.contents()["StatefulSet/shop-dmq"][0]
    earlier = ["--reuse-values"] if reuse else earlier

    site.helm(*earlier)
    after = site.contents()["StatefulSet/shop-dmq"][0]
    # The chart's scripts may change.
    for spec in (before, after):
        del spec["template"]["metadata"]["annotations"]["checksum/settings"]
        del spec["template"]["spec"]["containers"][0]["lifecycle"]
    assert after == before

    new = {
        "commonLabels": {"team": "shop"},
        "commonAnnotations": {"owner": "shop"},
        "podSecurityContext": {"runAsUser": 1_000_680_000, "fsGroup": ""},
        "external": {"externalTrafficPolicy": "Local", "loadBalancerSourceRanges": ["10.0.0.0/8"]},
    }
    site.helm(*earlier, site.values(new))
    assert (site.protocol(), site.passwords()) == ("SASL_SSL", passwords)
    objects = site.get("statefulsets,configmaps,secrets,services,serviceaccounts,pdb", "--selector=team=shop")
    assert len(objects) == 11
    assert objects["Service/shop-dmq-1-external"]["spec"]["loadBalancerSourceRanges"] == ["10.0.0.0/8"]
    context = objects["StatefulSet/shop-dmq"]["spec"]["template"]["spec"]["securityContext"]
    assert context["runAsUser"] == 1_000_680_000 and context["runAsNonRoot"] and "fsGroup" not in context


def test_an_upgrade_without_the_earlier_values_is_refused(site, system):
    site.helm(SECURED, chart=released_chart(system, LAST_RELEASE))
    assert "switch off tls and scram." in site.refusal("--set=image.tag=next")
    assert "switch off tls and scram." in site.refusal("--reset-values")
    assert "switch off scram." in site.refusal("--set=tls.secretName=certificate")
    assert "switch off tls." in site.refusal("--set=allowRemoval={scram}")

    # Volumes grow while there is no StatefulSet.
    site.kubectl("delete", "statefulset/shop-dmq", "--cascade=orphan")
    assert "switch off tls and scram." in site.refusal("--set=storage.size=50Gi")


def test_a_protection_goes_when_asked_and_the_permission_does_not_linger(site):
    site.helm(SECURED)
    passwords = site.passwords()
    without = ["--reuse-values", "--set=scram.enabled=false"]
    advice = re.search(r"add --set '(.*)'", site.refusal(*without))[1]
    site.helm(*without, "--set", advice)
    assert site.protocol() == "SSL"

    again = ["--reuse-values", "--set=scram.enabled=true"]
    site.helm(
        *again, "--set", re.search(r"take it out of allowRemoval.* --set '(.*)'", site.refusal(*again))[1]
    )
    assert (site.protocol(), site.passwords()) == ("SASL_SSL", passwords)
    assert "switch off scram." in site.refusal(*without)


def test_logins_with_certificates_and_their_acls_are_protected_too(site):
    tls = "--set=tls.secretName=certificate"
    settings = {
        "listener.name.clients.ssl.client.auth": "required",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    }
    site.helm(tls, site.values({"settings": settings}))
    message = site.refusal(tls)
    assert "switch off authorizer.class.name and listener.name.clients.ssl.client.auth." in message
    site.helm(tls, "--set", re.search(r"add --set '(.*)'", message)[1])


def test_no_passwords_are_drawn_for_a_cluster_that_has_users(site):
    site.helm("--set=scram.enabled=true,scram.secretName=ours")
    assert "new passwords would not work" in site.refusal("--set=scram.enabled=true")


@pytest.mark.parametrize("first", ["released", "current"])
def test_a_chart_that_is_rendered_without_the_cluster_cannot_replace_passwords(site, system, first):
    def apply(chart, *options):
        return site.plane.apply_rendered(site.name, "shop", chart, SECURED, *options)

    assert apply(released_chart(system, UNGUARDED_RELEASE) if first == "released" else CHART).status == 0
    passwords = site.passwords()
    refused = apply(CHART)
    assert site.passwords() == passwords
    assert refused.status != 0 and "set-scram.secretName" in refused.output
    assert apply(CHART, "--set=scram.secretName=shop-dmq-users").status == 0


def test_an_ordinary_secret_keeps_a_changed_password_and_outlives_the_release(site):
    site.helm(SECURED)
    site.kubectl("patch", "secret/shop-dmq-users", "--patch", '{"stringData": {"admin-password": "new"}}')
    passwords = site.passwords()
    site.helm("--reuse-values", "--set=image.tag=next")
    site.plane.run("helm", "uninstall", "shop", "--namespace", site.name)
    site.helm(SECURED)
    assert site.passwords() == passwords
    assert site.get("secrets")["Secret/shop-dmq-users"]["type"] == "Opaque"


@pytest.mark.parametrize("source", ["message", "manual"])
def test_volumes_grow_under_the_same_pods(site, source):
    def identities():
        items = site.get("pods,pvc").items()
        assert not any("deletionTimestamp" in item["metadata"] for _, item in items)
        return {name: (item["metadata"]["uid"], item["spec"].get("volumeName")) for name, item in items}

    site.provide_volumes(3)
    site.provide_volumes(3, "journal", "8Gi")
    site.helm(SECURED, "--set=storage.className=growing,journal.enabled=true,journal.className=growing")
    pods = site.wait_for_pods("the pods to be placed", 3, machine_of)
    before = identities()
    larger = ["--reuse-values", "--set=storage.size=50Gi"]
    refusal = site.refusal(*larger)
    if source == "message":
        site.follow(refusal)
        site.helm(*larger)
    else:
        script = example("Volumes", "").replace("packaging/helm/dmq", str(CHART))
        script = re.sub(r"\b(kubectl|helm) ", rf"\1 --namespace {site.name} ", script)
        site.plane.run("bash", "-eo", "pipefail", "-c", script)

    # The new StatefulSet adopts the pods, and finds them up to date.
    def status():
        return site.get("statefulsets")["StatefulSet/shop-dmq"]["status"]

    wait_for("the adoption", lambda: status().get("updatedReplicas") == 3, pause=0.5)
    assert status()["updateRevision"] == pods[0]["metadata"]["labels"]["controller-revision-hash"]
    assert identities() == before and site.sizes() == ["50Gi"] * 3 + ["8Gi"] * 3
    site.helm("--reuse-values", "--set=replicas=4")
    wait_for("a fourth claim", lambda: site.sizes() == ["50Gi"] * 4 + ["8Gi"] * 4, pause=0.5)
    assert "cannot shrink: storage.size was 50Gi" in site.refusal(SECURED, "--set=storage.className=growing")
    assert "Forbidden" in site.plane.attempt("helm", "rollback", "shop", 1, "--namespace", site.name).output


def test_one_refusal_has_the_commands_for_both_volumes(site):
    site.provide_volumes(1)
    site.provide_volumes(1, "journal", "8Gi")
    classes = "--set=storage.className=growing,journal.className=growing"
    site.helm(classes, "--set=replicas=1,voters=1,journal.enabled=true")
    site.wait_for_pods("the pod to be placed", 1, machine_of)
    assert "cannot shrink: journal.size was 8Gi" in site.refusal("--reuse-values", "--set=journal.size=4Gi")
    assert "journal.enabled was true" in site.refusal(classes, "--set=replicas=1,voters=1")

    larger = ["--reuse-values", "--set=storage.size=50Gi,journal.size=16Gi"]
    site.follow(site.refusal(*larger))
    site.helm(*larger)
    assert site.sizes() == ["50Gi", "16Gi"]


def test_reused_values_without_a_journal_get_journal_volumes_of_the_default_size(site, system):
    site.helm("--set=replicas=1,voters=1", chart=released_chart(system, RELEASE_WITHOUT_JOURNAL))
    site.wait_for_pods("the pod", 1)
    adding = ["--reuse-values", "--set=journal.enabled=true"]
    site.follow(site.refusal(*adding))
    site.helm(*adding)
    wait_for("the second claim", lambda: site.sizes() == ["20Gi", "8Gi"], pause=0.5)


def test_labels_and_annotations_reach_new_claims(site):
    site.helm("--set=replicas=1,voters=1,storage.labels.backup=daily")
    site.wait_for_pods("the pod", 1)
    changed = ["--reuse-values", "--set=replicas=2,storage.annotations.tier=1"]
    site.follow(site.refusal(*changed))
    site.helm(*changed)
    site.wait_for_pods("another pod", 2)
    claims = site.get("pvc", "--selector=backup=daily").values()
    assert [claim["metadata"].get("annotations", {}).get("tier") for claim in claims] == [None, "1"]


@pytest.mark.parametrize("size", ["1.5Gi", "2000M", "1e10", 21_474_836_480, "0.1Gi"])
def test_a_size_that_kubernetes_spells_differently_is_no_change(site, size):
    values = site.values({"storage": {"size": size}})
    site.helm(values)
    site.helm(values)
