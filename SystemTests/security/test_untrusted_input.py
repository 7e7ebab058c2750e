"""Pipes in place of files, endless input, and names with control characters on the command line."""

import shlex

from command_lines import Shell, broker_shell
from harness import make_certificates


def test_settings_topologies_and_client_properties_are_read_from_pipes(system):
    shell = Shell(system)
    assert "banana" in shell.dmq("server --check --config <(echo num.partitions=banana)", status=1).text
    # An empty text would be refused for its first column.
    topology = """server --check --set node.id=1 --topology <(echo '{"a": banana}')"""
    assert "line 1, column 7" in shell.refusal(topology, status=2)
    assert "BANANA" in shell.refusal("user list --config <(echo security.protocol=banana)", status=2)


def test_a_keystore_and_a_truststore_are_read_from_pipes_for_two_listeners(system):
    make_certificates(system, system.folder / "keys")
    Shell(system).dmq(
        "server --check --set listeners=A://127.0.0.1:1,B://127.0.0.1:2"
        " --set listener.security.protocol.map=A:SSL,B:SSL --set inter.broker.listener.name=A"
        " --set ssl.keystore.type=PEM --set ssl.keystore.location=<(cat keys/node.pem)"
        " --set ssl.truststore.type=PEM --set ssl.truststore.location=<(cat keys/ca.pem)"
    )


def test_endless_input_is_refused_at_the_limit(system):
    shell = broker_shell(system)
    # A command that reads on fails for lack of memory, with another message. A sanitizer cannot start so.
    limit = "ulimit -d 2000000;"
    if shell.run(f"{limit} dmq --help", status=None).status != 0:
        limit = ""
    for line, message in {
        "server --check --config /dev/zero": "more than 1",
        "user list --config /dev/zero": "too large",
        "user add alice --password-file /dev/zero": "longer than 4096 bytes",
        "user add alice < /dev/zero": "longer than 4096 bytes",
        "produce t --whole-file --file /dev/zero": "longer than 64",
        "produce t < <(echo first; cat /dev/zero)": "longer than 64",
    }.items():
        refused = shell.run(f"{limit} dmq {line}", status=None)
        assert refused.status != 0 and message in refused.errors, line
    assert shell.dmq("consume t --exit").lines == ["first"]


def test_control_characters_in_names_are_escaped_in_tables_lines_and_errors(system):
    shell = broker_shell(system)
    name = shlex.quote("a\nb\x1b[31m")
    shell.dmq("topic create t")
    shell.dmq(f"group reset-offsets {name} -t t --to-earliest --execute")
    for line in ("group list", f"group describe {name}", f"group delete {name}", f"user remove {name}"):
        shown = shell.dmq(f"{line} 2>&1", status=None).text
        assert r"a\nb\u001b[31m" in shown and "\x1b" not in shown, line
