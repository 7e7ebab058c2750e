"""`dmq cluster bundle`: what its archive has, what it must not have, and what a sick cluster leaves of it."""

import base64
import json
import os
import signal
import stat
import subprocess
import tarfile

import pytest

from clusters import Cluster
from harness import SECURED, make_certificates, stores, suspend
from mirror_sites import Site
from relays import Relay
from rest_client import Rest
from scripts.ports import free_port
from scripts.waiting import eventually, wait_for

DESCRIBE_CONFIGS = 32


class Bundle:
    def __init__(self, system, address, *options, status=0):
        self.path = system.new_path("bundle.tar.gz")
        done = system.run(system.dmq, "cluster", "bundle", self.path, "-b", address, *options)
        assert status in (None, done.status)
        self.output = done.output
        with tarfile.open(self.path) as archive:
            self.files = {
                member.name.partition("/")[2]: archive.extractfile(member).read().decode()
                for member in archive
            }
        parts = json.loads(self.files["contents.json"])["parts"]
        self.gaps = {part["path"]: " ".join(part["causes"]) for part in parts if part["state"] != "complete"}
        for part in parts:
            assert (part["path"] in self.files) == (part["state"] != "missing")
        assert all(cause and path in self.output for path, cause in self.gaps.items())

    def lines(self, path):
        return [json.loads(line) for line in self.files[path].splitlines()]


def complete(system, address, *options):
    """A part may be late on a busy machine."""

    def attempt():
        bundle = Bundle(system, address, *options, status=None)
        return not bundle.gaps and bundle

    return wait_for("a complete bundle", attempt)


def test_the_archive_is_standard_and_private_and_replaces_nothing(system):
    site = Site(system)
    site.create(config={"retention.ms": "7200000"})
    site.commit(0)
    bundle = complete(system, site.address)
    assert stat.S_IMODE(bundle.path.stat().st_mode) == 0o600
    assert system.run("tar", "-xzf", bundle.path, "-C", system.folder).status == 0
    (folder,) = system.folder.glob("dmq-bundle-*")
    assert "1 broker" in (folder / "health.txt").read_text()
    for path in bundle.files:
        if ".json" in path:
            bundle.lines(path)
    assert "t" in [topic["topic"] for topic in bundle.lines("topics.jsonl")]
    assert ("t", "7200000") in [(one["topic"], one["value"]) for one in bundle.lines("topic-settings.jsonl")]
    assert bundle.lines("group-offsets.jsonl")[0]["offsets"][0]["committed"] == 0
    assert ["dmq"] in [one["clientIds"]["names"] for one in bundle.lines("clients.json")[0]["clients"]]
    assert "dmq_build_info" in bundle.files["nodes/1/metrics.txt"]
    (machine,) = bundle.lines("nodes/1/machine.json")
    assert (machine["kernel"], machine["directories"][0]["path"]) == (os.uname().release, str(site.data))
    kind = subprocess.check_output(["findmnt", "-n", "-o", "FSTYPE", "-T", site.data], text=True).split()[-1]
    assert machine["directories"][0]["fileSystem"] == kind
    assert machine["backEnd"] in ("io_uring", "epoll") and machine["files"]["/proc/self/limits"]

    content = bundle.path.read_bytes()
    assert "exists already" in site.dmq(f"cluster bundle {bundle.path}", 1)
    assert bundle.path.read_bytes() == content
    assert (system.folder / json.loads(site.dmq("cluster bundle --json").splitlines()[0])["file"]).exists()
    piped = system.run("sh", "-c", '"$0" cluster bundle - -b "$1" | tar -tzf -', system.dmq, site.address)
    assert piped.status == 0 and "/nodes/1/settings.jsonl" in piped.output


@pytest.mark.seconds(5)
def test_no_secret_and_no_record_is_in_it(system, monkeypatch):
    monkeypatch.setenv("SOME_VARIABLE", "planted-variable")
    certificates, closed = system.new_path("certificates"), f"127.0.0.1:{free_port()}"
    make_certificates(system, certificates)
    jaas = "listener.name.clients.plain.sasl.jaas.config"
    broker = system.broker(
        {
            **SECURED,
            **stores(certificates),
            jaas: SECURED[jaas].replace('"secret"', '"planted-jaas"'),
            "super.users": "User:admin;User:ANONYMOUS",
            "ssl.key.password": "planted-key",
            "ssl.keystore.password": "planted-keystore",
            "ssl.truststore.password": "planted-truststore",
            "delegation.token.secret.key": "planted-token-key",
            "dmq.otlp.endpoint": f"http://{closed}",
            "dmq.otlp.headers": "Authorization=planted-header",
            "dmq.remote.storage.url": "s3://bucket/prefix",
            "dmq.remote.storage.endpoint": f"http://{closed}",
            "dmq.remote.storage.access.key.id": "identity",
            "dmq.remote.storage.secret.access.key": "planted-bucket",
            "dmq.remote.storage.session.token": "planted-session",
            "sasl.oauthbearer.token.endpoint.url": f"https://client:planted-url@{closed}/token?secret=planted-query",
            "share.coordinator.state.topic.num.partitions": "1",
        }
    )
    secured, plain = broker.addresses
    login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin"]
    login += ["sasl.password=planted-jaas"]
    options = [word for pair in login for word in ("-X", pair)]

    def dmq(line, text=""):
        command = [system.dmq, *line.split(), "-b", secured, *options]
        done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    dmq("user add carol --password-file /dev/stdin", "planted-scram")
    token = json.loads(dmq("token create --json"))
    dmq("queue create jobs -p 1")
    dmq("produce jobs --key planted-record-key --header name=planted-record-header", "planted-record\n")
    dmq("group reset-offsets g --from-file - --execute", "topic,partition,offset,metadata\njobs,0,0,planted")
    source = Site(system, {**SECURED, jaas: SECURED[jaas].replace('"secret"', '"planted-jaas"')})
    properties = " ".join(f"--source-property {pair}" for pair in login)
    dmq(f"mirror create m --source {source.broker.address} --topic other* {properties}")
    # The mirror's trouble is in the bundle too. A group's name shows that URLs are cleaned in any text.
    source.broker.kill()
    dmq("group reset-offsets http://user:planted-name@host/path?planted -t jobs --to-earliest --execute")
    Rest(plain).call("PUT", "coordination/keys/name", {"value": "planted-value"})

    bundle = complete(system, secured, *options)
    whole = "\n".join([*bundle.files.values(), bundle.output])
    key = (certificates / "node.pem").read_text().partition("PRIVATE KEY-----\n")[2].split()[0]
    for secret in ("planted", base64.b64encode(b"planted-").decode()[:9], token["secret"], key):
        assert not [line[:300] for line in whole.splitlines() if secret in line]
    settings = {one["name"]: one["value"] for one in bundle.lines("nodes/1/settings.jsonl")}
    assert settings["sasl.oauthbearer.token.endpoint.url"] == "..."
    assert settings["dmq.remote.storage.url"] == "s3://bucket/prefix"
    for path, word in {"users": "carol", "mirrors": '"m"', "groups": "http://...@host/path?..."}.items():
        assert word in bundle.files[f"{path}.jsonl"]

    denied = Bundle(system, secured, *(one.replace("=admin", "=bob") for one in options))
    for path in ("nodes/1/machine.json", "nodes/1/metrics.txt", "nodes/1/settings.jsonl", "acls.jsonl"):
        assert "User:bob lacks the permission Describe" in denied.gaps[path]


@pytest.mark.seconds(15)
def test_every_node_reports_itself_and_a_sick_one_is_named(system):
    cluster = Cluster(system, {"broker.session.timeout.ms": 600_000}, starts=False)
    for node in (1, 2):
        cluster.launch(node, {"dmq.lanes": node})
    cluster.launch(3, {"dmq.lanes": 3, "process.roles": "controller"})
    eventually(lambda: cluster.is_ready(1) and cluster.is_ready(2))
    wait_for("all nodes", lambda: "2 brokers, 3 voters" in cluster.health())
    bundle = complete(system, cluster.addresses[1])
    for node in (1, 2, 3):
        assert bundle.lines(f"nodes/{node}/machine.json")[0]["lanes"] == node
        assert f'node="{node}"' in bundle.files[f"nodes/{node}/metrics.txt"]

    cluster.stop(3, kills=True)
    suspend(cluster.running[2])

    def with_the_last_node():
        sick = Bundle(system, cluster.addresses[1], "--timeout", "2s", status=None)
        has_own = not any(path.startswith("nodes/1/") for path in sick.gaps)
        has_causes = "nodes/3/metrics.txt" in sick.gaps and "no majority" in sick.gaps["quorum.json"]
        return has_own and has_causes and "broken: " in sick.files.get("health.txt", "") and sick

    try:
        sick = wait_for("the parts of node 1", with_the_last_node)
    finally:
        cluster.running[2].send_signal(signal.SIGCONT)
    assert {"nodes/2/machine.json", "nodes/2/settings.jsonl", "nodes/3/metrics.txt"} <= set(sick.gaps)

    # After a restart, the last node waits for its quorum and serves no clients.
    cluster.stop(1, 2, kills=True)
    cluster.launch(1, {"dmq.lanes": 1})

    def with_its_machine():
        waiting = Bundle(system, cluster.addresses[1], "--timeout", "1s", status=None)
        return {"nodes/1/machine.json", "health.txt"} <= set(waiting.files) and waiting

    assert "topics.jsonl" in wait_for("the parts of a waiting node", with_its_machine).gaps


@pytest.mark.release
@pytest.mark.seconds(12)
def test_a_part_of_many_slow_requests_is_given_up(system):
    class RoomyRelay(Relay):
        request_queue_size = 128

    with RoomyRelay() as relay:
        site = Site(system, None, relay.listener)
        for number in range(200):
            site.create(f"t{number}")
        relay.ignored.add(DESCRIBE_CONFIGS)

        def is_given_up():
            bundle = Bundle(system, relay.address, "--timeout", "1s", status=None)
            is_named = "no answer within 11000 ms" in bundle.gaps["topic-settings.jsonl"]
            return is_named and "nodes/1/metrics.txt" in bundle.files

        eventually(is_given_up)


def test_without_a_cluster_it_has_the_causes_and_the_callers_machine(system):
    bundle = Bundle(system, f"127.0.0.1:{free_port()}", "--timeout", "100ms", status=1)
    assert set(bundle.files) == {"contents.json", "caller.json"}
    assert bundle.output.count("trying again") <= 1
    assert {"nodes", "health.txt", "topics.jsonl"} <= set(bundle.gaps)
