"""`dmq up`, and the faults of `dmq chaos` that kill, pause and isolate its nodes."""

import json
import re
import signal
from contextlib import contextmanager
from pathlib import Path

import pytest

from commands import dmq
from scripts.ports import free_port, reserve
from scripts.waiting import PATIENCE_SECONDS, wait_for


class LocalCluster:
    """A running `dmq up 3`."""

    def __init__(self, system):
        self.system, self.folder = system, system.new_path("cluster")
        port = free_port()
        while not (reserve(port + 1) and reserve(port + 2)):
            port = free_port()
        self.addresses = [f"127.0.0.1:{port + offset}" for offset in range(3)]
        self.bootstrap = ",".join(self.addresses)
        options = ["--dir", self.folder, "--port", port, "--restart", "100ms", "--set", "dmq.lanes=1"]
        self.process, self.log = system.start("up", system.dmq, "up", 3, *options)

    def ask(self, *words, at=None):
        return self.system.run(self.system.dmq, *words, "--timeout", "5s", "-b", at or self.bootstrap)

    def await_health(self):
        wait_for("health", lambda: "all is well: 3 brokers" in self.ask("cluster", "health").output)

    def write(self, text):
        """The broker of the record's partition may still be on its way back."""
        file = self.system.new_path("record")
        file.write_text(text + "\n")
        wait_for(text, lambda: self.ask("produce", "events", "--file", file).status == 0)

    def chaos(self, line, status=0):
        return dmq(self.system, f"chaos {line} --dir {self.folder}", status=status)

    @contextmanager
    def fault(self, line, number, last_words):
        """The fault lasts for the block, and is then ended by the signal."""
        command = [self.system.dmq, "chaos", *line.split(), "--for", "1h", "--dir", self.folder]
        process, log = self.system.start("chaos", *command)
        wait_for(line, lambda: "Ctrl-C" in log.read_text())
        yield
        process.send_signal(number)
        assert process.wait(PATIENCE_SECONDS) == 0 and last_words in log.read_text()

    def is_paused(self, node):
        nodes = json.loads((self.folder / "cluster.json").read_text())["nodes"]
        (pid,) = (one["pid"] for one in nodes if one["id"] == node)
        return ") T " in Path(f"/proc/{pid}/stat").read_text()

    def isolation(self):
        """The nodes that each node is cut off from."""
        files = [self.folder / f"node-{node}.isolated" for node in (1, 2, 3)]
        return [file.read_text() if file.exists() else "" for file in files]


@pytest.fixture
def cluster(system):
    cluster = LocalCluster(system)
    try:
        wait_for("the banner", lambda: "a cluster of 3" in cluster.log.read_text())
        cluster.await_health()
        yield cluster
    finally:
        cluster.process.terminate()
        cluster.process.wait(PATIENCE_SECONDS)


def kill_leader(cluster):
    """Returns False if an election has come in between, so that the leader at the kill is not known."""

    def quorum():
        found = wait_for(
            "a leader", lambda: (one := cluster.ask("cluster", "quorum", "--json")).status == 0 and one
        )
        return json.loads(found.output)

    before = quorum()
    killed = int(re.fullmatch(r"node (\d) was killed\n", cluster.chaos("kill-leader"))[1])
    if killed == before["leader"]:
        return True
    assert quorum()["epoch"] > before["epoch"], f"node {killed} was a follower"
    cluster.await_health()
    return False


@pytest.mark.seconds(20)
def test_three_nodes_go_on_when_one_is_killed_paused_or_isolated(system, cluster):
    dmq(system, f"topic create events --partitions 3 -b {cluster.bootstrap}")
    cluster.write("before")
    wait_for("the kill of the leader", lambda: kill_leader(cluster))
    cluster.write("kill")
    for fault in ("pause", "partition"):
        cluster.await_health()
        assert len(cluster.chaos(f"{fault} --for 1500ms").splitlines()) == 2
        cluster.write(fault)
    cluster.await_health()
    read = dmq(system, f"consume events -e -b {cluster.bootstrap}")
    assert set(read.split()) == {"before", "kill", "pause", "partition"}

    for number in (signal.SIGINT, signal.SIGTERM):
        with cluster.fault("pause 2", number, "node 2 goes on"):
            wait_for("the pause", lambda: cluster.is_paused(2))
        assert not cluster.is_paused(2)
        with cluster.fault("partition 3", number, "node 3 is connected again"):
            assert cluster.isolation() == ["3", "3", "1 2"]
        assert cluster.isolation() == ["", "", ""]

    def is_answered_by_the_majority():
        health = cluster.ask("cluster", "health", at=cluster.addresses[2])
        has_all = "3 voters" in health.output and "voter 3 does not follow the metadata" in health.output
        return health.status == 1 and has_all and "no leader" not in health.output

    with cluster.fault("partition 3", signal.SIGTERM, "node 3 is connected again"):
        wait_for("health through the isolated node", is_answered_by_the_majority)

    assert "already" in dmq(system, f"up --dir {cluster.folder} --port {free_port()}", status=1)
    assert "has no node 7; it has 1, 2, 3" in cluster.chaos("kill 7", status=1)


def test_a_cluster_that_cannot_start_says_why(system):
    up = f"up 1 --dir cluster --port {free_port()} --set"
    assert "--set number 1: a key that may be" in dmq(system, f"{up} foo=bar", status=1)
    # This setting is valid by itself, and only the node refuses it.
    output = dmq(system, f"{up} controller.listener.names=PLAINTEXT", status=1)
    assert "node 1 has ended" in output and "a cluster of" not in output
