"""Files of settings: `dmq server --check`, the file that the package generates, and Kafka's own file."""

import re

from command_lines import Shell
from scripts.ports import free_port
from scripts.waiting import wait_for

# The server.properties of Kafka 4.1, without its comments. Users who come from Kafka try this file first.
KAFKA_FILE = """\
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:{controller}
listeners=PLAINTEXT://:{broker},CONTROLLER://:{controller}
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:{broker},CONTROLLER://localhost:{controller}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs={data}
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
"""


def test_the_check_reports_mistakes_errors_and_ignored_keys_and_starts_nothing(system):
    shell = Shell(system)

    def check(text, options="", status=1):
        (system.folder / "server.properties").write_bytes(text)
        return shell.dmq(
            f"server --check --config server.properties --data-dir data {options}", status=status
        )

    valid = check(b"num.io.threads=8\r\nnum.partitions=3\r\n", status=0).lines
    assert len(valid) == 3 and valid[-1] == "the settings are valid"
    misspelled = check(b"num.partitons=3\nnode.id=1\nnode.id=2")
    assert misspelled.lines[-1] == "0 errors, 2 mistakes; a broker starts all the same"
    assert "listener SSL has no certificate" in check(b"listeners=SSL://:9093\n").text
    assert "did you mean log.retention.ms?" in check(b"", "--set log.retention=7").text
    assert not (system.folder / "data").exists()


def test_the_check_names_the_changed_defaults_that_concern_a_node(system):
    def changed(*options):
        checked = system.run(system.dmq, "server", "--check", "--data-dir", data, *options)
        assert checked.status == 0
        return "\n".join(line for line in checked.output.splitlines() if line.startswith("changed in "))

    data = system.new_path("data")
    assert not changed()
    system.broker(data=data).stop()
    for words, setting in {
        "only this machine": "listeners=PLAINTEXT://:9092",
        "authorizer.class.name": "authorizer.class.name=",
        "offsets.retention.minutes": "offsets.retention.minutes=60",
        "dmq.set.aside.ms": "dmq.set.aside.ms=1d",
        "dmq.record.validation": "dmq.record.validation=all",
    }.items():
        assert words in changed() and words not in changed("--set", setting)
    assert "only this machine" in changed("--listen", 9092)
    assert "issuer" not in changed() and "Kerberos" not in changed()


def test_the_generated_file_is_valid_with_all_of_its_defaults(system):
    shell = Shell(system)
    setting = f"log.dirs={system.folder}/data"
    printed = shell.dmq(f"server --print-config --set {setting}")
    assert [line for line in printed.lines if line and not line.startswith("#")] == [setting]
    # Defaults without a value cannot be set.
    active, count = re.subn(r"^#(?=[a-z][a-z0-9.]*=.)", "", printed.text, flags=re.M)
    assert count >= 100
    (system.folder / "server.properties").write_text(active)
    checked = shell.dmq("server --check --config server.properties", status=None).text
    assert checked and "error:" not in checked and "mistake:" not in checked


def test_the_file_of_kafka_starts_a_broker_that_serves(system):
    port, file = free_port(), system.new_path("server.properties")
    file.write_text(KAFKA_FILE.format(broker=port, controller=free_port(), data=system.new_path("data")))
    server, log = system.start("broker", system.dmq, "server", "--config", file)
    wait_for("the broker's start", lambda: "data in" in log.read_text() or server.poll() is not None)
    Shell(system, f"localhost:{port}").dmq("produce greetings", b"hello\n")
