"""Wrong values, help, the version, and completion in bash."""

import re

from command_lines import Shell, broker_shell
from harness import ROOT
from scripts.ports import free_port

WRONG_VALUES = """
    consume
    consume t -b 127.0.0.1:port
    consume t -b http://127.0.0.1
    consume t --format %y
    consume t -f %y
    consume t -o x
    consume t --from-time soon
    consume t --last 1 --from end
    consume t --group g -p 1
    produce a b
    produce t --level 3
    produce t --batch 0
    produce t --no-idempotence --timestamp soon
    topic crate
    topic create t -c retention.ms
    topic alter t
    topic alter t -c x
    topic trim t
    topic trim t --all --before-offset 3
    topic trim t:x --all
    topic trim t --before-time soon
    config list
    config list --topic t --broker 1
    config get --broker one x
    config set --topic t retention.ms
    quota set producer_byte_rate=1
    quota set --user u x
    quota set --user u x=0
    quota set --user u --ip 127.0.0.1 x=1
    quota remove
    quota list --user u --user-defaults
    cluster add-controller one
    cluster features --set x
    cluster features --set x=y
    broker drain one
    broker cordon one
    broker move-logs 1 -t t:x --to /d
    group reset-offsets g
    group reset-offsets g --to-time soon
    group reset-offsets g --to-earliest --to-latest
    group reset-offsets g --shift-by x
    group delete-offsets g -t t:x
    transactions abort -t t
    transactions abort -t t:1
    transactions find-hanging -t t:x
    help no-such-command
    completion names nothing
    up no-number --port {port}
    up 0 --port {port}
"""


def test_wrong_values_end_with_status_2_before_a_broker_is_asked(system):
    shell = Shell(system)
    for line in WRONG_VALUES.format(port=free_port()).strip().splitlines():
        shell.dmq(line, status=2)


def test_options_of_kafkas_tools_are_answered_with_those_of_dmq(system):
    shell = Shell(system)
    for line, advice in {
        "topic --list": "dmq topic list",
        "consume t --isolation-level read_committed": "--committed",
        "config --entity-type topics": "--topic TOPIC",
        "consume --include x": "'events-*'",
    }.items():
        assert advice in shell.refusal(line, status=2)


def test_help_and_version_succeed_in_every_spelling(system):
    shell = Shell(system)
    for command, option in {
        "help": "--help",
        "help topic create": "topic create --help",
        "topic help": "topic --help",
        "version": "--version",
    }.items():
        assert shell.dmq(command).text == shell.dmq(option).text != ""
    source = ROOT / "Sources/Support/Base/Release.swift"
    version = re.search(r'let version = "(.+)"', source.read_text())[1]
    assert shell.dmq("version").text == f"dmq {version}\n"


def test_bash_completes_commands_options_files_and_the_names_of_a_cluster(system):
    shell = broker_shell(system)
    shell.dmq("topic create events errors")
    shell.dmq("group reset-offsets readers -t events --to-earliest --execute")
    shell.dmq("completion bash > completion.bash")
    for line, expected in {
        "cons": "consume",
        "topic cr": "create",
        "--vers": "--version",
        "topic create --par": "--partitions",
        "cluster info --js": "--json",
        "cluster export --wa": "--watch",
        "produce -z l": "lz4",
        "produce --codec sn": "snappy",
        f"server --config {system.folder}/compl": f"{system.folder}/completion.bash",
        f"backup {system.folder}/compl": f"{system.folder}/completion.bash",
        "topic describe e": "errors events",
        "consume ev": "events",
        "config list --topic er": "errors",
        "group describe r": "readers",
        "consume events --group r": "readers",
        "config set --topic events retention.b": "retention.bytes=",
        "topic create t -c cleanup.p": "cleanup.policy=",
        "quota set producer": "producer_byte_rate=",
        "broker drain 1": "1",
    }.items():
        typed = f'COMP_LINE="dmq {line}"; COMP_WORDS=($COMP_LINE); COMP_CWORD={len(line.split())}'
        completed = shell.run(f'source completion.bash; {typed}; _dmq; echo "${{COMPREPLY[@]}}"')
        assert completed.text == f"{expected}\n", line
