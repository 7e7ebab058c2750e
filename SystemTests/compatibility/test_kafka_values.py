"""Harmless settings and values that Kafka 4.3 takes."""

import pytest

from mirror_sites import Site


@pytest.mark.parametrize(
    "line, note",
    [
        ("ssl.truststore.password=", "it is empty"),
        ("listener.name.plaintext.ssl.key.password=", "it is empty"),
        ("delegation.token.secret.key=", "it is empty"),
        ("group.initial.rebalance.delay.ms=-1", "is 0,"),
        ("log.cleaner.io.buffer.load.factor=0.05", "is 0.1,"),
        ("log.dirs=/a,/b,/a", "is /a,/b,"),
    ],
)
def test_a_file_is_valid_and_the_check_names_what_applies(system, line, note):
    file = system.new_path("server.properties")
    file.write_text(line)
    checked = system.run(system.dmq, "server", "--check", "--config", file)
    assert checked.status == 0 and note in checked.output


def test_empty_trusted_certificates_are_refused(system):
    file = system.new_path("server.properties")
    file.write_text("ssl.truststore.certificates=")
    assert system.run(system.dmq, "server", "--check", "--config", file).status != 0


def test_assignment_intervals_change_while_the_broker_runs(system):
    site = Site(system, {})
    for kind in ("consumer", "share", "streams"):
        key = f"{kind}.assignment.interval.ms"
        site.dmq(f"config set --group g {key}=250")
        assert site.dmq(f"config get --group g {key}") == "250\n"
        assert "from 0 to" in site.dmq(f"config set --group g {key}=-1", status=1)
        site.dmq(f"config set --broker all group.{key}=500")
    assert site.dmq("config get --group other streams.assignment.interval.ms") == "500\n"
