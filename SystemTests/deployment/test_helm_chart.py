"""The Helm chart: its objects against the schemas of Kubernetes, and its pods as processes in namespaces."""

import base64
import json
import re
import shutil
import signal

import kubernetes_validate
import pytest
import yaml

from containers import HOST_ADDRESS, Host, exchange
from control_planes import CHART
from installed_programs import conda_program

pytestmark = [pytest.mark.release, pytest.mark.containers, pytest.mark.seconds(30)]

BOOTSTRAP = "shop-dmq-bootstrap.prod.svc"
JOURNAL = {"journal": {"enabled": True}}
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


def render(system, values, *options):
    """The chart's objects by kind and name."""
    assert helm(system, values, "lint", "--strict", *options).status == 0
    rendered = helm(system, values, "template", "shop", *options)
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
        self.files = dict(secrets or {})
        self.pods = []
        # By the name of their template and the number of their pod.
        self.claims = {}
        self.apply(values)

    def apply(self, values):
        """Pods get the new objects at their next start."""
        self.objects = render(self.host.system, values)
        for (kind, name), item in self.objects.items():
            if kind in ("ConfigMap", "Secret"):
                decode = base64.b64decode if kind == "Secret" else str.encode
                self.files[name] = {key: decode(value) for key, value in item["data"].items()}
        self.set = self.objects["StatefulSet", "shop-dmq"]["spec"]
        self.spec = self.set["template"]["spec"]
        self.ports = {port["name"]: port["containerPort"] for port in self.spec["containers"][0]["ports"]}
        for number in range(len(self.pods), self.set["replicas"]):
            name = f"shop-dmq-{number}"
            short = f"{name}.{self.set['serviceName']}"
            self.pods.append(self.host.add(name, short, f"{short}.prod.svc", BOOTSTRAP))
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
        if "emptyDir" in source or source.get("configMap", {}).get("optional"):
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
        assert self.try_start(number) is None

    def try_start(self, number):
        """Returns the output of an init container that has failed."""
        pod = self.pods[number]
        pod.create()
        volumes = {source["name"]: self.volume(source) for source in self.spec["volumes"]}
        for name in (template["metadata"]["name"] for template in self.set["volumeClaimTemplates"]):
            if (name, number) not in self.claims:
                self.claims[name, number] = self.host.volume()
                (self.claims[name, number] / "lost+found").mkdir()
            volumes[name] = self.claims[name, number]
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
            if container in self.spec["initContainers"] and (prepared := pod.run(*pod.command)).status != 0:
                return prepared.output
        pod.start()

    def wait_until_ready(self, number):
        pod = self.pods[number]
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            if command := self.spec["containers"][0][probe].get("exec", {}).get("command"):
                pod.wait_until(probe, lambda command=command: pod.run(*command).status == 0)
                continue
            get = self.spec["containers"][0][probe]["httpGet"]
            url = f"{get['scheme'].lower()}://{pod.address}:{self.ports[get['port']]}{get['path']}"
            curl = ["curl", "--fail", "--silent", "--insecure", "--noproxy", "*", "--max-time", 5, url]
            pod.wait_until(probe, lambda curl=curl: self.host.run(*curl).status == 0)

    def install(self, first=0):
        for number in range(first, len(self.pods)):
            self.start(number)
        for number in range(first, len(self.pods)):
            self.wait_until_ready(number)

    def upgrade(self, values):
        """A StatefulSet adds the new pods, and then replaces the old ones from the last to the first."""
        count = len(self.pods)
        self.apply(values)
        self.install(first=count)
        for number in reversed(range(count)):
            self.pods[number].stop()
            self.start(number)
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
        listed = client.run_client("kcat", "-q", "-b", f"{pod.name}:9092", "-L", "-J", "-t", "events").output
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

    # The preStop hook finds the other voters ready through TLS, without a password.
    hook = release.spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    stopped = release.pods[0].run(*(word.replace(">>/proc/1/fd/2", "") for word in hook))
    assert (stopped.status, stopped.output) == (0, "")

    # A voter that has run is not formatted again.
    release.pods[1].stop()
    release.start(1)
    release.wait_until_ready(1)


@pytest.mark.parametrize("listener", ["", "listener.name.clients."], ids=["all listeners", "clients"])
def test_probes_commands_and_the_hook_work_where_clients_need_certificates(system, listener):
    secrets = {"certificate": tls_secret(certificates(system, "*.shop-dmq.prod.svc"))}
    values = {"replicas": 1, "voters": 1, "tls": {"secretName": "certificate"}}
    release = Release(system, values | {"settings": {f"{listener}ssl.client.auth": "required"}}, secrets)
    release.install()
    release.dmq("topic", "create", "events")
    hook = release.spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
    stopped = release.pods[0].run(*(word.replace(">>/proc/1/fd/2", "") for word in hook))
    assert (stopped.status, stopped.output) == (0, "")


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


@pytest.mark.parametrize("replicas", [1, 3])
def test_an_upgrade_raises_one_voter_to_three_with_tls_and_users(system, replicas):
    users = {f"{user}-password": b"secret\n" for user in ("node", "admin", "metrics")}
    secrets = {"certificate": tls_secret(certificates(system, "*.shop-dmq.prod.svc")), "users": users}
    values = {"tls": {"secretName": "certificate"}, "scram": {"enabled": True, "secretName": "users"}}
    release = Release(system, values | {"replicas": replicas, "voters": 1}, secrets)
    release.install()
    first = release.pods[0]
    release.dmq("topic", "create", "events")
    assert first.run("sh", "-c", "echo kept | dmq produce events").status == 0
    release.upgrade(values | {"replicas": 3, "voters": 3})
    first.wait_until(
        "the growth",
        lambda: "all is well: 3 brokers, 3 voters" in first.run("dmq", "cluster", "health").output,
    )
    first.stop()
    assert release.pods[2].run("dmq", "topic", "create", "later", "--replicas", 2).status == 0
    assert release.pods[2].run("dmq", "consume", "events", "--exit").output.split() == ["kept"]


def test_a_node_does_not_start_with_less_security_than_its_volume_had(system):
    users = {f"{user}-password": b"secret\n" for user in ("node", "admin", "metrics")}
    secrets = {"certificate": tls_secret(certificates(system, "*.shop-dmq.prod.svc")), "users": users}
    size = {"replicas": 2, "voters": 1}
    tls, scram = {"tls": {"secretName": "certificate"}}, {"scram": {"enabled": True, "secretName": "users"}}
    release = Release(system, size | tls | scram, secrets)
    release.install()
    release.dmq("topic", "create", "events", "--replicas", 2)
    # One is only a broker and stops in order. The voter is killed.
    release.pods[1].stop()
    release.pods[0].end(signal.SIGKILL)

    for values, lost in [(scram, "tls"), (tls, "scram"), ({"allowRemoval": ["tls"]}, "scram")]:
        release.apply(size | values)
        for number in (0, 1):
            assert f"switch off {lost}." in release.try_start(number)

    # After a reboot of its machine, a pod of the earlier revision runs with the new ConfigMap.
    opened = release.files["shop-dmq"]
    release.apply(size | tls | scram)
    release.files["shop-dmq"] = opened
    assert "switch off tls." in release.try_start(0)

    # The permission is needed only until the cluster has run without the protection.
    for values in (tls | {"allowRemoval": ["scram"]}, tls):
        release.apply(size | values)
        release.install()
        assert "events" in release.dmq("topic", "list")
        for pod in reversed(release.pods):
            pod.stop()


def test_a_node_that_could_not_join_with_tls_goes_back_without_a_permission(system):
    size = {"replicas": 2, "voters": 1}
    release = Release(system, size, {"certificate": tls_secret(certificates(system, "*.shop-dmq.prod.svc"))})
    release.install()
    broker = release.pods[1]
    broker.stop()
    release.apply(size | {"tls": {"secretName": "certificate"}})
    release.start(1)
    release.pods[0].wait_until("a refused connection", lambda: "TLS" in release.pods[0].log())
    broker.end(signal.SIGKILL)
    release.apply(size)
    release.install(first=1)


def test_a_node_keeps_its_journal_on_the_second_volume(system):
    release = Release(system, {"replicas": 1, "voters": 1} | JOURNAL)
    release.install()
    assert release.pods[0].run("sh", "-c", "dmq topic create a && echo a | dmq produce a").status == 0
    identity = re.search(
        "directory.id=(.*)", (release.claims["data", 0] / "data/meta.properties").read_text()
    )
    assert (release.claims["journal", 0] / identity[1]).is_dir()


def test_a_node_that_has_crashed_does_not_start_without_its_journal_volume(system):
    def restart(values):
        release.apply(size | values)
        release.install()
        assert release.dmq("consume", "events", "--exit").split() == ["kept"]

    size = {"replicas": 1, "voters": 1}
    release = Release(system, size | JOURNAL)
    release.install()
    (pod,) = release.pods
    assert pod.run("sh", "-c", "dmq topic create events && echo kept | dmq produce events").status == 0
    pod.end(signal.SIGKILL)
    release.apply(size)
    for _ in range(2):
        assert "the claim journal-shop-dmq-0 may have acknowledged records" in release.try_start(0)

    restart(JOURNAL)
    pod.stop()
    restart({})
    # From now on, a crash leaves the journal on the first volume.
    pod.end(signal.SIGKILL)
    restart({})


def test_the_config_map_does_not_send_earlier_pods_to_a_journal_volume_that_they_lack(system):
    assert render(system, JOURNAL)["ConfigMap", "shop-dmq"] == render(system, {})["ConfigMap", "shop-dmq"]


def test_the_claims_of_the_journal_have_values_of_their_own(system):
    def claims(values):
        spec = render(system, values)["StatefulSet", "shop-dmq"]["spec"]
        return {claim["metadata"].pop("name"): claim for claim in spec["volumeClaimTemplates"]}

    own = {"size": "4Gi", "className": "quick", "labels": {"a": 1}, "annotations": {"b": 2}}
    both = claims({"journal": {"enabled": True} | own})
    assert both == {"data": claims({})["data"], "journal": claims({"storage": own})["data"]}
    # A release without the volume may have used its name.
    assert list(claims({"journal": None, "extraVolumes": [{"name": "journal", "emptyDir": {}}]})) == ["data"]


def test_a_node_uses_a_file_of_an_extra_volume(system):
    values = {
        "replicas": 1,
        "voters": 1,
        "tls": {"secretName": "certificate"},
        "settings": {"listener.name.clients.ssl.keystore.location": "/etc/public/both.pem"},
        "extraVolumes": [{"name": "public", "secret": {"secretName": "public"}}],
        "extraVolumeMounts": [{"name": "public", "mountPath": "/etc/public"}],
    }
    inner, public = (certificates(system, "*.shop-dmq.prod.svc") for _ in range(2))
    release = Release(system, values, {"certificate": tls_secret(inner), "public": tls_secret(public)})
    release.install()
    release.dmq("topic", "list", "-X", "ssl.truststore.location=/etc/public/ca.crt")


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
        ({"settings": {"node": {"id": 1}}}, "the chart sets node.id"),
        ({"settings": {"log.cleanup.policy": [{"compact": True}]}}, "log.cleanup.policy"),
        ({"scram": {"enable": True}}, "'enable' not allowed"),
        ({"tls": {"secret": "certificate"}}, "'secret' not allowed"),
        ({"replicaCount": 5}, "'replicaCount' not allowed"),
        ({"resources": {"limit": {"cpu": 1}}}, "'limit' not allowed"),
        ({"env": {"DMQ_LANES": 2}}, "want null or array"),
        ({"external": {"type": "NodePort", "allowAnonymous": "false"}}, "allowAnonymous"),
        ({"serviceAccount": {"create": False}}, "needs serviceAccount.name"),
        ({"extraVolumes": [{"name": "data", "emptyDir": {}}]}, "the chart has a volume data"),
        (JOURNAL | {"extraVolumes": [{"name": "journal", "emptyDir": {}}]}, "the chart has a volume journal"),
        ({"settings": {"dmq.journal.dir": "/tmp"}}, "set journal.enabled"),
        ({"journal": {"enabled": "false"}}, "enabled"),
        ({"affinity": {"antiAffinity": {}}}, "antiAffinity"),
        ({"service": {"annotation": {}}}, "'annotation' not allowed"),
        ({"allowRemoval": ["logins"]}, "allowRemoval"),
        ({"apply": {"definitions": {"topics": [{"name": "t", "settings": {"a": None}}]}}}, "without a value"),
    ],
)
def test_values_that_cannot_work_are_refused(system, values, message):
    refused = helm(system, values, "template", "shop")
    assert refused.status != 0 and message in refused.output


def test_settings_are_rendered_from_every_form_of_value(system):
    # The value in the file, and what server.properties must have.
    cases = {
        "log.retention.hours": (1, "720"),
        "log.retention.bytes": (10**12, "1000000000000"),
        "log.flush.interval.messages": (2**63 - 1, "9223372036854775807"),
        "log.cleaner.min.cleanable.ratio": (0.25, "0.25"),
        "log.cleanup.policy": (["compact", "delete"], "compact,delete"),
        "auto.create.topics.enable": (False, "false"),
        "super.users": (["User:CN=a,O=b", "User:c"], "User:node;User:admin;User:CN=a,O=b;User:c"),
        "zero": (0, "0"),
        "empty": ("", ""),
        "pattern": (r"^CN=(\w+)\.user$", r"^CN=(\\w+)\\.user$"),
        "escapes": (r"\\w\n\u00e4\=", r"\\w\n\u00e4\="),
        "last.backslash": ("a\\", r"a\\"),
        "lines": ("a\r\n  b\nnode.id=7\n", r"a\r\n  b\nnode.id=7"),
        "continued": ("a \\\n  b\n", "a b"),
    }
    values = {"scram": {"enabled": True}, "settings": {key: given for key, (given, _) in cases.items()}}
    objects = render(system, values, "--set=settings.log.retention.hours=720")
    lines = objects["ConfigMap", "shop-dmq"]["data"]["server.properties"].splitlines()
    for key, (_, expected) in cases.items():
        assert [line for line in lines if line.startswith(f"{key}=")] == [f"{key}={expected}"]


def test_a_node_reads_the_settings_as_they_were_given(system):
    rules = "RULE:^CN=(\\w+)$/$1/,\nDEFAULT"
    settings = {"log": {"retention": {"hours": 720}}, "ssl.principal.mapping.rules": rules}
    release = Release(system, {"replicas": 1, "voters": 1, "settings": settings})
    release.install()
    listed = release.dmq("config", "list", "--broker", 1, "--json")
    assert json.dumps(rules) in listed and '"720"' in listed


def test_annotations_labels_and_variables_become_strings(system):
    maps = ["podAnnotations", "nodeSelector", "external.annotations", "serviceMonitor.labels"]
    options = [f"--set={name}.example.com/port=9092" for name in maps]
    options += ["--set=env[0].name=DMQ_LANES,env[0].value=2,tolerations[0].key=a,tolerations[0].value=true"]
    objects = render(system, EVERYTHING | {"image": {"tag": 20260101}}, *options)
    pod = objects["StatefulSet", "shop-dmq"]["spec"]["template"]
    for found in (
        pod["metadata"]["annotations"],
        pod["spec"]["nodeSelector"],
        objects["Service", "shop-dmq-0-external"]["metadata"]["annotations"],
        objects["ServiceMonitor", "shop-dmq"]["metadata"]["labels"],
    ):
        assert found["example.com/port"] == "9092"
    assert pod["spec"]["tolerations"] == [{"key": "a", "value": "true"}]
    for container in pod["spec"]["initContainers"] + pod["spec"]["containers"]:
        assert container["image"] == "dmq:20260101"
        assert {"name": "DMQ_LANES", "value": "2"} in container["env"]


def test_each_object_has_the_common_labels_and_annotations_and_its_own(system):
    owners = {
        ("StatefulSet", "shop-dmq"): "statefulSet",
        ("Service", "shop-dmq"): "headlessService",
        ("Service", "shop-dmq-bootstrap"): "service",
        ("ServiceAccount", "shop-dmq"): "serviceAccount",
        ("ServiceMonitor", "shop-dmq"): "serviceMonitor",
        ("Pod", ""): "pod",
        **{("Service", f"shop-dmq-{number}-external"): "external" for number in range(3)},
    }
    options = ["--set=podLabels.from=pod,podAnnotations.from=pod,external.annotationsOfPod.1.dns=second"]
    for field in ("labels", "annotations"):
        options += [f"--set=common{field.title()}.from=common,common{field.title()}.team=7"]
        options += [f"--set={name}.{field}.from={name}" for name in {*owners.values(), "storage"} - {"pod"}]
    objects = render(system, EVERYTHING, *options)
    stateful_set = objects["StatefulSet", "shop-dmq"]["spec"]
    (claim,) = stateful_set["volumeClaimTemplates"]
    for field in ("labels", "annotations"):
        for key, item in (objects | {("Pod", ""): stateful_set["template"]}).items():
            assert item["metadata"][field].items() >= {"from": owners.get(key, "common"), "team": "7"}.items()
        assert claim["metadata"][field] == {"from": "storage"}
    names = [name for (_, name), item in objects.items() if "dns" in item["metadata"]["annotations"]]
    assert names == ["shop-dmq-1-external"]


def test_no_value_replaces_a_label_that_a_selector_needs(system):
    other = {f"app.kubernetes.io/{key}": "other" for key in ("name", "instance", "component")}
    values = {"commonLabels": other, "podLabels": other, "headlessService": {"labels": other}}
    objects = render(system, EVERYTHING | values)
    stateful_set = objects["StatefulSet", "shop-dmq"]["spec"]
    for selecting, selected in [
        (stateful_set, stateful_set["template"]),
        (objects["ServiceMonitor", "shop-dmq"]["spec"], objects["Service", "shop-dmq"]),
    ]:
        assert selecting["selector"]["matchLabels"].items() <= selected["metadata"]["labels"].items()


def test_fields_of_pods_and_services_are_passed_on_or_merged_with_the_defaults(system):
    passed = {
        "schedulerName": "ours",
        "hostAliases": [{"ip": "10.0.0.1", "hostnames": ["bucket"]}],
        "dnsConfig": {"options": [{"name": "ndots", "value": "2"}]},
    }
    values = {
        "podSecurityContext": {"runAsUser": None, "runAsGroup": "", "fsGroup": 0},
        "containerSecurityContext": {"readOnlyRootFilesystem": False, "capabilities": {"add": ["SYS_NICE"]}},
        "topologySpreadConstraints": [{"topologyKey": "kubernetes.io/hostname", "maxSkew": 2}],
        "envFrom": [{"secretRef": {"name": "bucket"}}],
        "external": {"type": "LoadBalancer", "hosts": list("abc"), "loadBalancerClass": "example.com/inner"},
    }
    objects = render(system, EVERYTHING | passed | values)
    assert objects["Service", "shop-dmq-2-external"]["spec"]["loadBalancerClass"] == "example.com/inner"
    stateful_set = objects["StatefulSet", "shop-dmq"]["spec"]
    pod = stateful_set["template"]["spec"]
    assert {key: pod[key] for key in passed} == passed
    assert pod["securityContext"] == {
        "runAsNonRoot": True,
        "fsGroup": 0,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    for container in pod["initContainers"] + pod["containers"]:
        assert container["envFrom"] == values["envFrom"]
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": False,
            "capabilities": {"add": ["SYS_NICE"], "drop": ["ALL"]},
        }
    required = {"whenUnsatisfiable": "DoNotSchedule", "labelSelector": stateful_set["selector"]}
    assert pod["topologySpreadConstraints"] == [
        {"topologyKey": "topology.kubernetes.io/zone", "maxSkew": 1, **required},
        {"topologyKey": "kubernetes.io/hostname", "maxSkew": 2, **required},
    ]


def test_the_schema_accepts_quoted_and_empty_values(system):
    values = {"replicas": "5", "scram": {"enabled": "true"}, "tls": {"secretName": None}, "settings": None}
    values |= {"env": None, "resources": {"limits": None}, "global": {"region": "north"}}
    assert render(system, values)["StatefulSet", "shop-dmq"]["spec"]["replicas"] == 5


def test_the_chart_works_as_a_subchart(system):
    parent = system.new_path("parent")
    shutil.copytree(CHART, parent / "charts/dmq")
    dependency = {"name": "dmq", "version": "*", "condition": "dmq.enabled"}
    chart = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    (parent / "Chart.yaml").write_text(yaml.safe_dump(chart))
    command = [conda_program("helm"), "template", parent, "--set=global.region=north,dmq.enabled=true"]
    assert "num.partitions=6" in system.run(*command, "--set=dmq.settings.num.partitions=6").output
    assert system.run(*command, "--set=dmq.scram.enable=true").status != 0


def test_a_job_applies_the_definitions_of_the_values(system):
    settings = {"retention.ms": 604_800_000_000, "max.compaction.lag.ms": 2**63 - 1}
    definitions = {"topics": [{"name": "shop-orders", "settings": settings}], "users": [{"name": "ann"}]}
    values = {"replicas": 1, "voters": 1, "scram": {"enabled": True}}
    values["apply"] = {"definitions": definitions, "prune": ["shop-"], "secretName": "passwords"}
    values["apply"]["acceptLoss"] = True
    release = Release(system, values)
    release.start(0)
    release.wait_until_ready(0)
    assert release.pods[0].run("dmq", "topic", "create", "shop-old").status == 0
    spec = release.objects["Job", "shop-dmq-apply"]["spec"]["template"]["spec"]
    (container,), job = spec["containers"], release.host.add("job")
    assert container["envFrom"] == [{"secretRef": {"name": "passwords"}}]
    volumes = {source["name"]: release.volume(source) for source in spec["volumes"]}
    job.mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
    job.environment = {item["name"]: item["value"] for item in container["env"]} | {"PASSWORD_ANN": "x"}
    *without_consent, consent = container["command"]
    assert consent == "--yes" and job.run(*without_consent).status != 0
    output = job.run(*container["command"]).output
    assert "max.compaction.lag.ms=9223372036854775807, retention.ms=604800000000" in output
    assert "delete topic shop-old" in output and "3 changes made" in output
    assert "nothing to change" in job.run(*container["command"]).output
