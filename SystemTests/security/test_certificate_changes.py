"""Certificates between nodes expire, or are replaced by ones that the nodes do not trust."""

import ssl
import subprocess
import time

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from clusters import Cluster
from health_reports import codes, finding, report
from scripts.ports import free_port
from scripts.waiting import PATIENCE_SECONDS, eventually

YEAR = 365 * 86_400


def self_signed(system, seconds, delay=0):
    """A key with its certificate. Only `openssl ca` takes an end that is not a whole day away."""
    folder = system.new_path("certificate")
    folder.mkdir()
    (folder / "issued").touch()
    rules = ["database=issued", "rand_serial=yes", "policy=any", "copy_extensions=copy"]
    (folder / "rules").write_text("\n".join(["[test]", *rules, "[any]", "commonName=optional", ""]))
    start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + one)) for one in (delay, seconds))
    for words in (
        f"req -newkey ed25519 -nodes -keyout key -out request -subj /CN={folder.name} "
        "-addext subjectAltName=IP:127.0.0.1",
        "ca -config rules -name test -batch -notext -selfsign -keyfile key -in request -outdir . "
        f"-out certificate -md default -startdate {start} -enddate {end}",
    ):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True)
    return (folder / "key").read_text(), (folder / "certificate").read_text()


class Pair(Cluster):
    """A voter and a further broker, with plain text for clients and TLS between them."""

    def __init__(self, system):
        self.keystore, self.truststore = system.new_path("node.pem"), system.new_path("trusted.pem")
        self.ports = {1: free_port(), 2: free_port()}
        self.keys = self_signed(system, YEAR)
        self.keystore.write_text("".join(self.keys))
        self.truststore.write_text(self.keys[1])
        super().__init__(system, voters=1)
        self.start(2)

    def settings_of(self, node):
        return self.settings | {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "broker",
            "listeners": f"PLAINTEXT://{self.addresses[node]},SSL://127.0.0.1:{self.ports[node]}",
            "controller.quorum.voters": f"1@127.0.0.1:{self.ports[1]}",
            "inter.broker.listener.name": "SSL",
            "ssl.keystore.location": self.keystore,
            "ssl.truststore.location": self.truststore,
        }

    def trust(self, keys):
        self.truststore.write_text(self.keys[1] + keys[1])

    def shows(self, keys):
        return ssl.get_server_certificate(("127.0.0.1", self.ports[1])) == keys[1]


@pytest.mark.seconds(35)
def test_health_advises_before_a_certificate_expires_and_fails_afterwards(system):
    pair = Pair(system)
    assert "certificate-expires" not in codes(system, pair.bootstrap)
    for seconds, code in ((20 * 86_400, "certificate-expires"), (15, "certificate-expired")):
        keys = self_signed(system, seconds)
        pair.trust(keys)
        pair.keystore.write_text("".join(keys))
        finding(system, pair.bootstrap, code)
        is_healthy = code == "certificate-expires"
        eventually(lambda expected=is_healthy: report(system, pair.bootstrap).get("healthy") == expected)
    pair.keystore.write_text("".join(pair.keys))
    eventually(lambda: report(system, pair.bootstrap).get("healthy"))
    pair.truststore.write_text(pair.keys[1])
    eventually(lambda: "certificate-expires" not in codes(system, pair.bootstrap))


@pytest.mark.seconds(10)
def test_a_certificate_from_a_clock_that_is_ahead_is_used_once_it_is_valid(system):
    pair = Pair(system)
    keys = self_signed(system, YEAR, delay=9)
    pair.trust(keys)
    pair.keystore.write_text("".join(keys))
    eventually(lambda: pair.shows(keys))
    eventually(lambda: "certificate-refused" not in codes(system, pair.bootstrap))
    assert pair.log(1).count("not replaced") <= 2


@pytest.mark.seconds(15)
def test_a_keystore_that_the_nodes_do_not_trust_is_refused_until_they_do(system):
    pair = Pair(system)
    keys, file = self_signed(system, YEAR), system.new_path("foreign.pem")
    file.write_text("".join(keys))
    admin = AdminClient(pair.client_settings)
    for store in ("keystore", "truststore"):
        entry = ConfigEntry(
            f"listener.name.ssl.ssl.{store}.location", str(file), incremental_operation=AlterConfigOpType.SET
        )
        resource = ConfigResource("broker", "1", incremental_configs=[entry])
        with pytest.raises(KafkaException, match="not from a CA in the truststore"):
            admin.incremental_alter_configs([resource])[resource].result(PATIENCE_SECONDS)
    file.replace(pair.keystore)
    finding(system, pair.bootstrap, "certificate-refused")
    assert pair.shows(pair.keys)
    pair.trust(keys)
    eventually(lambda: pair.shows(keys))
    eventually(lambda: "certificate-refused" not in codes(system, pair.bootstrap))
