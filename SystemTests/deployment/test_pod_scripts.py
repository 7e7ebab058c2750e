"""The scripts of the Helm chart, and the settings that it relies on, without Helm and without a kubelet."""

import re
import ssl
import time

import pytest
import yaml

from clusters import Cluster
from harness import ROOT, listener, make_certificates, stores
from scripts.waiting import wait_for

FILES = ROOT / "packaging/helm/dmq/files"


class Pod:
    """A folder that stands for the root of a pod."""

    def __init__(self, system):
        self.system, self.root = system, system.new_path("pod")
        for folder in ("etc/dmq/chart", "etc/dmq/maintenance", "run/dmq", "var/lib/dmq", "bin"):
            (self.root / folder).mkdir(parents=True)
        self.variables = {"POD_NAME": "shop-0", "DOMAIN": "shop", "VOTERS": 1, "PROTOCOL": "PLAINTEXT"}

    def command(self, name, *arguments):
        text = (FILES / "client-properties.sh").read_text() + (FILES / name).read_text()
        text = re.sub(r"/(etc|run|var/lib)/dmq\b|/dev/shm", lambda path: f"{self.root}{path[0]}", text)
        variables = {**self.variables, "PATH": f"{self.root}/bin:{self.system.dmq.parent}:/usr/bin:/bin"}
        script = self.system.new_path(name)
        script.write_text(text.replace(">>/proc/1/fd/2", ""))
        return ["env", *(f"{key}={value}" for key, value in variables.items()), "bash", script, *arguments]

    def choose(self, protocol):
        (self.root / "etc/dmq/chart/server.properties").write_text(
            f"listener.security.protocol.map=NODES:{protocol}"
        )

    def stand_in(self, name, script):
        (self.root / "bin" / name).write_text(f"#!/bin/bash\n{script}\n")
        (self.root / "bin" / name).chmod(0o755)


@pytest.fixture
def pod(system):
    return Pod(system)


def deliver(system, volume, version):
    """As the kubelet does: each file is a link through `..data`, and that link is replaced."""
    make_certificates(system, volume)
    certificate, end, key = (volume / "node.pem").read_text().partition("-----END CERTIFICATE-----\n")
    (volume / version).mkdir()
    for name, text in {"tls.crt": certificate + end, "tls.key": key}.items():
        (volume / version / name).write_text(text)
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")
    (volume / "..next").symlink_to(version)
    (volume / "..next").replace(volume / "..data")
    return certificate + end


def test_a_node_reloads_a_certificate_and_a_key_in_two_files(system):
    def served(address):
        return ssl.get_server_certificate(("127.0.0.1", int(address.partition(":")[2])))

    volume, copied = system.new_path("secret"), system.new_path("copied")
    first = deliver(system, volume, "..first")
    make_certificates(system, copied)
    settings = stores(copied) | {
        "listeners": "CLIENTS://127.0.0.1:0,OWN://127.0.0.1:0,NODES://127.0.0.1:0",
        "listener.security.protocol.map": "CLIENTS:SSL,OWN:SSL,NODES:PLAINTEXT",
        "inter.broker.listener.name": "NODES",
        "dmq.ssl.certificate.location": volume / "tls.crt",
        "dmq.ssl.key.location": volume / "tls.key",
        "listener.name.own.ssl.keystore.location": copied / "node.pem",
    }
    clients, own, _ = system.broker(settings).addresses[:3]
    assert served(clients) == first and served(own) in (copied / "node.pem").read_text()
    renewed = deliver(system, volume, "..second")
    wait_for("the renewed certificate", lambda: served(clients) == renewed != first)


@pytest.mark.parametrize("snapshots", [False, True], ids=["log", "snapshot"])
def test_a_volume_that_had_tls_does_not_start_without_it(system, pod, snapshots):
    certificates, data = system.new_path("certificates"), pod.root / "var/lib/dmq/data"
    make_certificates(system, certificates)
    settings = {key: text.replace("CLIENTS", "NODES") for key, text in listener("SSL").items()}
    if snapshots:
        settings["metadata.log.max.record.bytes.between.snapshots"] = 1
    broker = system.broker(settings | stores(certificates), data)
    if snapshots:
        wait_for("a snapshot", lambda: list(data.glob("__cluster_metadata-0/*.checkpoint")))
    broker.kill()
    pod.choose("PLAINTEXT")
    refused = system.run(*pod.command("prepare.sh"))
    assert refused.status == 1 and "the cluster used SSL, and these values switch off tls" in refused.output
    pod.choose("SSL")
    assert system.run(*pod.command("prepare.sh")).status == 0


def test_tls_is_kept_also_where_the_metadata_cannot_be_decoded(system, pod):
    certificates, data = system.new_path("certificates"), pod.root / "var/lib/dmq/data"
    make_certificates(system, certificates)
    settings = {
        "listeners": "NODES://127.0.0.1:0,CLIENTS://127.0.0.1:0",
        # The chart's ports, at a name that leads nowhere.
        "advertised.listeners": "NODES://shop-0.invalid:9093,CLIENTS://shop-0.invalid:9092",
        "listener.security.protocol.map": "NODES:SSL,CLIENTS:SSL",
        "inter.broker.listener.name": "NODES",
        "metadata.log.max.record.bytes.between.snapshots": 1,
    }
    broker = system.broker(settings | stores(certificates), data)

    def snapshots():
        files = data.glob("__cluster_metadata-0/*.checkpoint")
        return [file for file in files if b"CLIENTS" in file.read_bytes()]

    wait_for("a snapshot with the broker", snapshots)
    broker.kill()
    max(snapshots()).write_bytes(b"")
    pod.choose("PLAINTEXT")
    refused = system.run(*pod.command("prepare.sh"))
    assert refused.status == 1 and "the cluster used SSL" in refused.output


def test_a_pod_in_maintenance_has_its_settings_and_waits(system, pod):
    pod.choose("PLAINTEXT")
    key = pod.root / "etc/dmq/maintenance/shop-0"
    key.touch()
    process, log = system.start("prepare", *pod.command("prepare.sh"))
    wait_for("the message", lambda: "the node waits" in log.read_text())
    assert "node.id=1" in (pod.root / "run/dmq/server.properties").read_text() and process.poll() is None
    key.unlink()
    assert process.wait(20) == 0


def test_commands_in_a_pod_present_a_certificate_where_it_is_required(system, pod):
    volume = pod.root / "etc/dmq/tls"
    deliver(system, volume, "..first")
    (volume / "ca.crt").symlink_to("ca.pem")
    broker = system.broker(listener("SSL") | stores(volume) | {"ssl.client.auth": "required"})
    pod.variables |= {"PROTOCOL": "SSL", "DMQ_BOOTSTRAP": broker.address, "CLIENT_CERTIFICATE": "true"}
    assert system.run(*pod.command("check-drained.sh", 1, "dmq")).status == 0


def test_the_probes_pass_where_all_listeners_require_a_certificate(system, pod):
    volume = pod.root / "etc/dmq/tls"
    deliver(system, volume, "..first")
    broker = system.broker(listener("SSL") | stores(volume) | {"ssl.client.auth": "required"})
    probe = re.search(r"command: (\[curl,.*?\])", (FILES.parent / "templates/_pod.tpl").read_text(), re.S)[1]
    probe = probe.replace("/etc/dmq/tls", str(volume)).replace("127.0.0.1:9092", broker.address)
    command = yaml.safe_load(probe.replace("{{ .path }}", "/health/ready"))
    wait_for("the probe", lambda: system.run(*command).status == 0, seconds=20)
    assert system.run(*command[: command.index("--cert")], command[-1]).status != 0


@pytest.mark.parametrize("choice", ["required", "none"], ids=["required", "unusable key"])
def test_the_hook_reaches_a_node_whatever_its_own_settings_say_about_certificates(system, pod, choice):
    volume, asked = pod.root / "etc/dmq/tls", pod.root / "asked"
    deliver(system, volume, "..first")
    broker = system.broker(listener("SSL") | stores(volume) | {"ssl.client.auth": choice})
    ready = ["curl", "--fail", "--insecure", "--noproxy", "*", "--cert", volume / "node.pem"]
    wait_for("readiness", lambda: system.run(*ready, f"https://{broker.address}/health/ready").status == 0)
    if choice == "none":
        (volume / "tls.key").write_text("not a key")
    pod.stand_in("dmq", f"touch {asked}")
    pod.stand_in("getent", 'echo "192.0.2.2 STREAM"')
    pod.variables["HOSTNAME"] = "shop-0"
    hook = pod.command("wait-for-voters.sh", "shop", 1, "https", broker.address.partition(":")[2])
    # The hook asks `dmq` only when its probe has found the node ready.
    assert system.run(*hook).status == 0 and asked.exists()


def test_no_pod_goes_if_the_list_of_brokers_cannot_be_read(system, pod):
    pod.stand_in("dmq", "echo '{\"broker\":2}'")
    refused = system.run(*pod.command("check-drained.sh", 1, "dmq"))
    assert refused.status == 1 and "does not say whether" in refused.output


def test_pods_may_go_only_when_their_brokers_are_drained(system, pod):
    cluster = Cluster(system, voters=1)
    cluster.start(2)
    pod.variables["DMQ_BOOTSTRAP"] = cluster.addresses[1]
    assert system.run(*pod.command("check-drained.sh", 1, "dmq")).status == 1
    cluster.dmq("topic", "create", "events", "--partitions", 2, "--replicas", 1)
    cluster.dmq("broker", "cordon", 2)
    refused = system.run(*pod.command("check-drained.sh", 1, "dmq"))
    assert refused.status == 1
    cluster.dmq(*re.search("First run: dmq (.*)", refused.output)[1].split())
    wait_for("the permission", lambda: system.run(*pod.command("check-drained.sh", 1, "dmq")).status == 0)


@pytest.mark.seconds(14)
@pytest.mark.parametrize("successor", ["192.0.2.3", ""], ids=["running", "without an address"])
def test_the_hook_ends_when_another_pod_has_taken_its_name_but_not_for_a_stale_name(system, pod, successor):
    named, answered = pod.root / "named", pod.root / "answered"
    # The node is ready, and must not stop.
    pod.stand_in("curl", "printf 192.0.2.1")
    pod.stand_in("dmq", "exit 1")
    answer = f"tee -a {answered} <{named}"
    pod.stand_in("getent", f'if [ $2 = shop-2.shop ]; then {answer}; else echo "192.0.2.2 STREAM"; fi')
    pod.variables["HOSTNAME"] = "shop-2"
    named.write_text("192.0.2.9 STREAM\n")
    hook, _ = system.start("hook", *pod.command("wait-for-voters.sh", "shop", 3, "http", 9093))
    for seconds, address in [(6, "192.0.2.2"), (2, successor)]:
        time.sleep(seconds)
        # The hook recognizes a successor only after it has seen the name lead to its own pod.
        wait_for("the look-up", lambda: answered.exists() and named.read_text() in answered.read_text())
        assert hook.poll() is None
        named.write_text(f"{address} STREAM\n")
    assert hook.wait(40) == 0


@pytest.mark.parametrize("name", ["one-node", "three-nodes"])
def test_a_compose_file_advertises_the_address_that_it_publishes(name):
    for service in yaml.safe_load((ROOT / f"packaging/compose/{name}.yaml").read_text())["services"].values():
        (published,) = service["ports"]
        assert service["environment"]["DMQ_ADVERTISED_LISTENERS"].endswith(
            f"://{published.rpartition(':')[0]}"
        )
