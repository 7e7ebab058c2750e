"""The Helm chart: its objects against the schemas of Kubernetes, and its pods as processes in namespaces."""

import base64
import json
import re

import kubernetes_validate
import pytest
import yaml

from containers import HOST_ADDRESS, Host, conda_program, exchange
from harness import ROOT

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(30)]

CHART = ROOT / "packaging/helm/dmq"
BOOTSTRAP = "shop-dmq-bootstrap.prod.svc"
EVERYTHING = {
    "settings": {"num.partitions": 3, "log.retention.ms": 604_800_000_000, "super.users": "User:ops"},
    "tls": {"secretName": "certificate"},
    "scram": {"enabled": True},
    "racks": {"enabled": True},
    "external": {"type": "NodePort"},
    "serviceMonitor": {"enabled": True},
}


def helm(system, values, *command):
    file = system.new_path("values.yaml")
    file.write_text(yaml.safe_dump(values))
    return system.run(conda_program("helm"), *command, CHART, "--namespace", "prod", "--values", file)


def render(system, values):
    """The chart's objects by kind and name."""
    assert helm(system, values, "lint", "--strict").status == 0
    rendered = helm(system, values, "template", "shop")
    assert rendered.status == 0
    objects = [item for item in yaml.safe_load_all(rendered.output) if item]
    for item in objects:
        # Its schema belongs to the Prometheus operator.
        if item["kind"] != "ServiceMonitor":
            kubernetes_validate.validate(item, kubernetes_validate.latest_version(), strict=True)
    return {(item["kind"], item["metadata"]["name"]): item for item in objects}


class Release:
    """Does for the rendered objects what Kubernetes does: volumes, variables, names, Services and probes."""

    def __init__(self, system, values, secrets=None):
        self.host = Host(system)
        self.objects = render(system, values)
        self.files = dict(secrets or {})
        for (kind, name), item in self.objects.items():
            if kind in ("ConfigMap", "Secret"):
                decode = base64.b64decode if kind == "Secret" else str.encode
                self.files[name] = {key: decode(value) for key, value in item["data"].items()}
        self.set = self.objects["StatefulSet", "shop-dmq"]["spec"]
        self.spec = self.set["template"]["spec"]
        self.ports = {port["name"]: port["containerPort"] for port in self.spec["containers"][0]["ports"]}
        self.pods, self.claims = [], []
        for number in range(self.set["replicas"]):
            name = f"shop-dmq-{number}"
            self.pods.append(self.host.add(name, f"{name}.{self.set['serviceName']}.prod.svc", BOOTSTRAP))
            self.claims.append(self.host.volume())
            (self.claims[-1] / "lost+found").mkdir()
        for service in (item["spec"] for (kind, _), item in self.objects.items() if kind == "Service"):
            selected = self.selected(service["selector"])
            assert selected and all(port["targetPort"] in self.ports for port in service["ports"])
            if service.get("type") in ("NodePort", "LoadBalancer"):
                (port,), (pod,) = service["ports"], selected
                self.host.publish(port.get("nodePort", port["port"]), pod, self.ports[port["targetPort"]])

    def selected(self, selector):
        labels = self.set["template"]["metadata"]["labels"]
        return [
            pod
            for pod in self.pods
            if selector.items() <= (labels | {"statefulset.kubernetes.io/pod-name": pod.name}).items()
        ]

    def volume(self, source):
        if "emptyDir" in source:
            return self.host.volume()
        files = {}
        for part in source["projected"]["sources"] if "projected" in source else [source]:
            if "serviceAccountToken" in part:
                files[part["serviceAccountToken"]["path"]] = b"token-of-the-pod"
            else:
                files |= self.files[
                    part["secret"]["secretName"] if "secret" in part else part["configMap"]["name"]
                ]
        return self.host.volume(files)

    def start(self, number):
        pod = self.pods[number]
        volumes = {source["name"]: self.volume(source) for source in self.spec["volumes"]}
        volumes[self.set["volumeClaimTemplates"][0]["metadata"]["name"]] = self.claims[number]
        fields = {
            "metadata.name": pod.name,
            "spec.nodeName": f"machine{number}",
            "status.hostIP": "127.0.0.1",
        }
        for container in self.spec["initContainers"] + self.spec["containers"]:
            pod.mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
            pod.environment = {"KUBERNETES_SERVICE_HOST": HOST_ADDRESS, "KUBERNETES_SERVICE_PORT": "6443"}
            for item in container["env"]:
                value = (
                    item["value"] if "value" in item else fields[item["valueFrom"]["fieldRef"]["fieldPath"]]
                )
                pod.environment[item["name"]] = re.sub(r"\$\((\w+)\)", lambda m: pod.environment[m[1]], value)
            pod.command = container["command"]
            if container in self.spec["initContainers"]:
                assert pod.run(*pod.command).status == 0
        pod.start()

    def wait_until_ready(self, number):
        pod = self.pods[number]
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            get = self.spec["containers"][0][probe]["httpGet"]
            url = f"{get['scheme'].lower()}://{pod.address}:{self.ports[get['port']]}{get['path']}"
            curl = ["curl", "--fail", "--silent", "--insecure", "--noproxy", "*", "--max-time", 5, url]
            pod.wait_until(probe, lambda curl=curl: self.host.run(*curl).status == 0)

    def install(self):
        for number in range(len(self.pods)):
            self.start(number)
        for number in range(len(self.pods)):
            self.wait_until_ready(number)

    def dmq(self, *arguments):
        """As `kubectl exec` in the first pod."""
        finished = self.pods[0].run("dmq", *arguments)
        assert finished.status == 0
        return finished.output


def certificates(system, *hosts):
    folder = system.new_path("certificates")
    options = [f"--host={host}" for host in hosts]
    assert system.run(system.dmq, "tls", "make-test-certificates", folder, *options).status == 0
    return folder


def tls_secret(folder):
    combined = (folder / "node.pem").read_bytes()
    certificate, end, key = combined.partition(b"-----END CERTIFICATE-----")
    authority = (folder / "ca.pem").read_bytes()
    return {"tls.crt": certificate + end, "tls.key": key, "both.pem": combined, "ca.crt": authority}


def test_each_restarted_pod_is_in_sync_when_it_is_ready(system):
    release = Release(system, {})
    release.install()
    release.dmq("topic", "create", "events", "--partitions", 3)
    client = release.host.add("client")
    for number in (2, 1, 0):
        pod = release.pods[number]
        pod.stop()
        exchange(client, f"{BOOTSTRAP}:9092,shop-dmq-{(number + 1) % 3}:9092", "events")
        release.start(number)
        release.wait_until_ready(number)
        listed = client.run("kcat", "-q", "-b", f"{pod.name}:9092", "-L", "-J", "-t", "events").output
        for partition in json.loads(listed)["topics"][0]["partitions"]:
            assert {"id": number + 1} in partition["isrs"]
    assert len(release.dmq("consume", "events", "--exit").split()) == 9


def test_tls_users_racks_access_from_outside_and_metrics_work_together(system):
    folder = certificates(system, "*.shop-dmq.prod.svc", BOOTSTRAP, "127.0.0.1")
    api = certificates(system, HOST_ADDRESS)
    secrets = {
        "certificate": tls_secret(folder),
        "kube-root-ca.crt": {"ca.crt": (api / "ca.pem").read_bytes()},
    }
    release = Release(system, EVERYTHING | {"replicas": 4}, secrets)
    release.host.serve("kubernetes_nodes.py", HOST_ADDRESS, 6443, api / "node.pem", "token-of-the-pod")
    release.install()
    release.dmq("topic", "create", "events")
    assert set(re.findall(r"zone-of-machine(\d)", release.dmq("cluster", "info"))) == set("0123")

    password = release.files["shop-dmq-users"]["admin-password"].decode()
    login = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-256", "sasl.username=admin"]
    options = [
        f"-X{each}" for each in [*login, f"sasl.password={password}", f"ssl.ca.location={folder}/ca.pem"]
    ]
    exchange(release.host, "127.0.0.1:30095", "events", *options)

    monitor = release.objects["ServiceMonitor", "shop-dmq"]["spec"]
    labels = release.objects["Service", "shop-dmq"]["metadata"]["labels"]
    assert monitor["selector"]["matchLabels"].items() <= labels.items()
    (endpoint,) = monitor["endpoints"]
    parts = [endpoint["basicAuth"][part] for part in ("username", "password")]
    user = b":".join(release.files[part["name"]][part["key"]] for part in parts).decode()
    server = f"{endpoint['tlsConfig']['serverName']}:{release.ports[endpoint['port']]}"
    scrape = ["curl", "--silent", "--noproxy", "*", "--cacert", folder / "ca.pem", "--user", user]
    scrape += ["--resolve", f"{server}:{release.pods[0].address}"]
    scrape += [f"{endpoint['scheme']}://{server}{endpoint['path']}"]
    assert "dmq_build_info" not in release.host.run(*scrape).output
    release.dmq("acl", "add", "metrics", "describe", "cluster")
    assert "dmq_build_info" in release.host.run(*scrape).output

    # A voter that has run is not formatted again.
    release.pods[1].stop()
    release.start(1)
    release.wait_until_ready(1)


def test_own_passwords_and_a_combined_certificate_behind_load_balancers(system):
    folder = certificates(system, "*.shop-dmq.prod.svc", "localhost")
    password = rb'a,b "c" \d$e'
    users = {f"{user}-password": password + b"\n" for user in ("node", "admin", "metrics")}
    values = {
        "replicas": 2,
        "voters": 1,
        "tls": {"secretName": "certificate", "combinedKey": "both.pem"},
        "scram": {"enabled": True, "secretName": "users"},
    }
    secrets = {"certificate": tls_secret(folder), "users": users}
    release = Release(system, values, secrets)
    release.install()
    release.dmq("topic", "create", "events", "--replicas", 2)

    external = {"type": "LoadBalancer", "hosts": ["localhost"], "port": 443, "allowAnonymous": True}
    release = Release(system, {"replicas": 1, "voters": 1, "external": external})
    release.install()
    release.dmq("topic", "create", "events")
    exchange(release.host, "localhost:443", "events")


def test_settings_restart_the_pods_and_more_replicas_do_not(system):
    def template(values):
        return render(system, EVERYTHING | values)["StatefulSet", "shop-dmq"]["spec"]["template"]

    assert template({}) == template({"replicas": 5}) != template({"settings": {"num.partitions": 4}})


@pytest.mark.parametrize(
    "values, message",
    [
        ({"external": {"type": "NodePort"}}, "needs scram.enabled"),
        ({"external": {"type": "LoadBalancer", "allowAnonymous": True}}, "a name for each node"),
        ({"replicas": 2}, "voters must be"),
        ({"settings": {"listeners": "PLAINTEXT://:1"}}, "the chart sets listeners"),
    ],
)
def test_values_that_cannot_work_are_refused(system, values, message):
    refused = helm(system, values, "template", "shop")
    assert refused.status != 0 and message in refused.output
