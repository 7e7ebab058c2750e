"""docs/runbook.md names real commands, tests carry them out, and `dmq runbook` prints its entries."""

import ast
import re
from collections.abc import Iterator

import pytest

from commands import dmq
from harness import ROOT
from health_reports import finding
from runbook_entries import COMMANDS, LOOKS, RUNBOOK, command_of

NAMES = list(COMMANDS)
# Names of commands in the text of an entry, which are no steps.
MENTIONS = {
    ("words", "dmq server"),
    ("topic-trimmed", "dmq backup"),
    ("group-reset", "dmq group reset-offsets"),
}


def named_commands() -> set[str]:
    """Also those of the introduction."""
    spans = [span for span in re.findall(r"`([^`\n]+)`", RUNBOOK) if span.startswith("dmq ")]
    return {*spans, *(line for lines in COMMANDS.values() for line in lines if line.startswith("dmq "))}


def scenarios() -> Iterator[tuple[str, set[str]]]:
    """The entry and the commands of each block `with following(NAME, ...) as step` of the system tests."""

    def calls(tree: ast.AST, function: str) -> list[ast.Call]:
        found = (node for node in ast.walk(tree) if isinstance(node, ast.Call))
        return [call for call in found if isinstance(call.func, ast.Name) and call.func.id == function]

    sources = [file.read_text() for file in ROOT.glob("SystemTests/*/test_*.py")]
    nodes = (node for source in sources if "following(" in source for node in ast.walk(ast.parse(source)))
    for block in (node for node in nodes if isinstance(node, ast.With)):
        for item in block.items:
            for start in calls(item, "following"):
                name = ast.literal_eval(start.args[0])
                steps = calls(block, item.optional_vars.id) if item.optional_vars else []
                yield name, {command_of(name, ast.literal_eval(step.args[0])) for step in steps}


def test_each_command_of_each_entry_is_carried_out_by_a_scenario():
    untested = {(name, command) for name, commands in COMMANDS.items() for command in commands}
    assert MENTIONS <= untested
    for name, commands in scenarios():
        looks = {command for command in COMMANDS[name] if command.split()[0] in LOOKS}
        untested -= {(name, command) for command in commands | looks}
    untested -= MENTIONS
    assert not untested, "write a scenario with runbook_entries.following"


@pytest.mark.seconds(5)
def test_each_command_exists_with_its_options(system):
    options: dict[str, set[str]] = {}
    for line in named_commands():
        words = line.split()[1:]
        name = " ".join(word for word in words[:2] if re.fullmatch("[a-z][a-z-]*", word))
        options.setdefault(name, set()).update(word for word in words if word.startswith("-"))
    assert "--unclean" in options["topic elect-leaders"] and "--execute" in options["set-aside discard"]
    for name, used in options.items():
        text = dmq(system, f"{name} --help")
        assert re.search(rf"^usage: dmq {name} (?!COMMAND)", text, re.MULTILINE), name
        listed = re.findall(r"^ {2,6}(?:(-\w), )?(--[\w-]+)", text, re.MULTILINE)
        assert used <= {option for pair in listed for option in pair}, name


def test_entries_are_listed_and_printed_without_a_cluster(system):
    assert dmq(system, "runbook").splitlines() == NAMES
    entries = dmq(system, "runbook " + " ".join(NAMES))
    assert re.findall(r"^\S.*", entries, re.MULTILINE) == NAMES
    assert "](" not in entries and "```" not in entries

    several = dmq(system, "runbook dmqofflinepartitions NO-LEADER")
    assert re.findall(r"^\S.*", several, re.MULTILINE) == ["DmqOfflinePartitions", "no-leader"]
    assert "(dmq runbook no-leader)" in several
    assert re.search(r"^ +dmq topic elect-leaders TOPIC --unclean$", several, re.MULTILINE)
    assert "(docs/guide/lost-volumes.md)" in dmq(system, "runbook no-majority")


def test_an_unknown_name_is_an_error(system):
    output = dmq(system, "runbook disk-full disk-ful", status=1)
    assert "no entry for disk-ful;" in output and "log-dirs" in output


def test_health_names_a_command_that_prints_the_steps(system):
    address = system.broker({"dmq.disk.reserve.bytes": str(2**60), "zookeeper.connect": "unused"}).address
    for code in ("disk-full", "lone-broker"):
        finding(system, address, code)
    health = dmq(system, f"cluster health -b {address}", status=1)
    (command,) = re.findall(r"^next steps: dmq (.*)$", health, re.MULTILINE)
    assert command == "runbook disk-full lone-broker"
    steps = dmq(system, command)
    assert "dmq log-dirs --partitions" in steps and "zookeeper.connect" in steps
