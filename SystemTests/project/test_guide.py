"""The commands of docs/guide work as they are printed, on machines that guide/lab makes."""

import os
import sys

import pytest

from guide_pages import GUIDE, Block, sections
from harness import ROOT

# Each of these continues with the cluster that the pages before it have left.
ON_THREE_NODES = ["cluster", "access", "monitoring", "sizing", "upgrade", "lost-volumes", "nodes"]
# The tests of the chart run its commands, because they have Helm and an API server.
ON_KUBERNETES = "kubernetes"
ALONE = [
    page.stem
    for page in sorted(GUIDE.glob("*.md"))
    if "```sh" in page.read_text() and page.stem not in [*ON_THREE_NODES, ON_KUBERNETES]
]

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")


def follow(system, pages):
    machines = system.new_path("machines")
    lab = [ROOT / "SystemTests/guide/lab", system.dmq.parent, machines]
    finished = system.run(*lab, sys.executable, "-B", ROOT / "SystemTests/fixtures/guide_pages.py", *pages)
    assert finished.status == 0, finished.output[-3000:]
    # A cluster hides the crash of one node from its clients.
    logs = [*machines.glob("*/*/*.log"), *machines.glob("*/*/dmq-cluster/*.log")]
    for text in [finished.output, *(log.read_text(errors="replace") for log in logs)]:
        assert " event=crashed " not in text


@needs_root
@pytest.mark.seconds(60)
def test_three_secured_nodes_are_set_up_upgraded_recovered_and_replaced(system):
    follow(system, ON_THREE_NODES)


@needs_root
@pytest.mark.seconds(12)
@pytest.mark.parametrize("page", ALONE)
def test_the_commands_of_a_page_work(system, page):
    follow(system, [page])


def test_shown_output_may_differ_only_in_numbers_spacing_and_omissions():
    block = Block("page", "", "3 brokers,  1.5 s\nid … (new)\nall is well\n")
    assert block.missing_lines("x\n12 brokers, 2 s\nid a b (new)\nall is well") == []
    assert (
        block.missing_lines("3 voters, 1.5 s\nid a (old)\nnot all is well") == block.shown_output.splitlines()
    )


def test_each_hook_has_its_place():
    hooks = [file.name.split(".") for file in (ROOT / "SystemTests/guide").glob("*.sh")]
    assert hooks
    for page, moment, _ in hooks:
        assert moment in ["before", "after", *sections(page)], page


def test_the_guide_can_be_read_in_an_hour():
    assert sum(len(page.read_text().split()) for page in GUIDE.glob("*.md")) <= 15_000
