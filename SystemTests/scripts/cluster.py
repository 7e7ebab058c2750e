"""Kills and pauses the controller of three nodes: cluster.py --program DMQ --directory D [--rounds N] [--voters N].

Topics are created all the time, through any node. In each round the controller is killed or paused until another node
leads; then it returns. At the end every acknowledged topic must exist on every node. Running brokers must have stayed
online, and a former controller must refuse controller requests and name the new one.

--voters 5: afterwards two of five nodes stay down, and the others must continue. At the end a broker joins that knows
the address of one node only, and must get all topics too.

Prints the time until another controller created a topic.
"""

import argparse
import contextlib
import json
import threading
import time
import urllib.error
import urllib.request

from brokers import ScriptCluster
from waiting import PATIENCE_SECONDS, wait_for


def ask(port, path, body=None, timeout=2):
    """Status, headers and JSON of an answer; None when there is none."""
    data = json.dumps(body).encode() if body is not None else None
    request = urllib.request.Request(f"http://127.0.0.1:{port}{path}", data=data)
    try:
        with urllib.request.urlopen(request, timeout=timeout) as answer:
            return answer.status, answer.headers, json.load(answer)
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.headers, json.loads(refusal.read() or b"{}")
    except (OSError, ValueError):
        return None


class Made(list):
    """The acknowledged topics. The loads rest at `limit`, or a hundred rounds would use up the cluster's partitions."""

    limit = 500

    def allow(self, count):
        self.limit = max(self.limit, len(self) + count)


class Load(threading.Thread):
    """Makes topics through one node; notes in `made` which were acknowledged, and when they were asked for."""

    def __init__(self, node, made, ending):
        super().__init__(daemon=True)
        self.node, self.made, self.ending = node, made, ending
        self.count = 0

    def run(self):
        while not self.ending.is_set():
            if len(self.made) >= self.made.limit:
                time.sleep(0.02)
                continue
            self.count += 1
            name = f"topic-{self.node.number}-{self.count}"
            began = time.monotonic()
            answer = ask(self.node.port, "/api/v1/metadata/topics",
                         {"topicName": name, "numPartitions": 2, "replicationFactor": 1}, timeout=1)
            if answer and answer[0] == 201:
                self.made.append((began, time.monotonic(), name))
            time.sleep(0.02)


def leader(nodes):
    """The node that leads, as most nodes say."""
    votes = {}
    for node in nodes:
        answer = ask(node.port, "/api/v1/metadata/controller", timeout=1)
        if answer and answer[0] == 200 and answer[2]["controllerId"] > 0:
            votes[answer[2]["controllerId"]] = votes.get(answer[2]["controllerId"], 0) + 1
    found = [number for number, count in votes.items() if count > len(nodes) // 2]
    return found[0] if found else None


def all_online(asked, nodes):
    answer = ask(asked.port, "/api/v1/metadata/brokers?consistency=linearizable")
    return answer and answer[0] == 200 and all(
        broker["status"] == "ONLINE" for broker in answer[2]["brokers"]) and len(answer[2]["brokers"]) == len(nodes)


def brokers_of(node):
    return node.cluster.http(node.number, "/api/v1/metadata/brokers")[1].get("brokers")


def round_of(nodes, made, how, say):
    """Stops the leader until another node leads. Returns the time without a working controller."""
    wait_for("all nodes", lambda: all(all_online(node, nodes) for node in nodes))
    old = wait_for("a leader", lambda: leader(nodes))
    victim, others = nodes[old - 1], [node for node in nodes if node.number != old]
    count = len(made)
    made.allow(20)
    wait_for("topics before the fault", lambda: len(made) > count + 3)
    began = time.monotonic()
    if how == "kill":
        victim.kill()
    with victim.paused() if how == "pause" else contextlib.nullcontext():
        stopped = time.monotonic()
        made.allow(20)
        after = wait_for("a topic after the leader", lambda: [at for asked, at, _ in made if asked > stopped])
        new = wait_for("another leader", lambda: (found := leader(others)) != old and found)
        online = wait_for("the brokers", lambda: brokers_of(others[0]))
    gone = [broker["brokerId"] for broker in online if broker["status"] != "ONLINE" and broker["brokerId"] != old]
    assert not gone, f"brokers {gone} were taken for gone while the controller changed"
    if how == "kill":
        victim.start()
    # After its return the former controller refuses controller requests and names the new one.
    def refuses():
        answer = ask(victim.port, "/api/v1/metadata/topics?forward=false", {"topicName": "refused"})
        return answer and answer[0] == 503 and answer[1].get("X-Controller-Leader") not in (None, "-1", str(old))
    wait_for("the refusal of the old leader", lambda: refuses() or leader(nodes) == old)
    say(f"{how}: node {new} instead of {old}, {1000 * (after[0] - began):.0f} ms until a topic was made")
    return after[0] - began


def check(nodes, made):
    """Every acknowledged topic is known to every node."""
    wanted = {name for _, _, name in made}
    for node in nodes:
        def missing():
            answer = ask(node.port, "/api/v1/metadata/topics", timeout=PATIENCE_SECONDS)
            return answer and answer[0] == 200 and not (wanted - {t["topicName"] for t in answer[2]["topics"]})
        wait_for(f"all {len(wanted)} topics on node {node.number}", missing)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--voters", type=int, default=3)
    arguments = parser.parse_args()
    say = lambda text: print(text, flush=True)
    cluster = ScriptCluster(arguments.program, arguments.directory, count=arguments.voters, starts=False)
    nodes = list(cluster.brokers)
    made, ending = Made(), threading.Event()
    loads = [Load(node, made, ending) for node in nodes]
    began = time.monotonic()
    cluster.start(*cluster.founders, waits=False)
    wait_for("a leader", lambda: leader(nodes), pause=0.02)
    say(f"a controller {1000 * (time.monotonic() - began):.0f} ms after the start of {len(nodes)} nodes")
    for load in loads:
        load.start()
    wait_for("the first topics", lambda: len(made) > 3)
    times = [round_of(nodes, made, "kill" if n % 2 == 0 else "pause", say) for n in range(arguments.rounds)]
    made.allow(500)
    if arguments.voters >= 5:
        lost = {wait_for("a leader", lambda: leader(nodes))}
        lost.add(next(node.number for node in nodes if node.number not in lost))
        for number in lost:
            nodes[number - 1].kill()
        nodes = [node for node in nodes if node.number not in lost]
        count = len(made)
        made.allow(20)
        wait_for("topics without two of five", lambda: len(made) > count + 3)
        say(f"goes on without nodes {sorted(lost)}")
    guest = cluster.add_node()
    guest.settings = {"process.roles": "broker", "controller.quorum.bootstrap.servers": nodes[-1].bootstrap}
    guest.start()
    nodes.append(guest)
    wait_for("the broker that joins", lambda: leader([guest]))
    ending.set()
    for load in loads:
        load.join()
    check(nodes, made)
    times.sort()
    say(f"{len(made)} topics acknowledged, all there; without a controller for "
        f"{1000 * times[len(times) // 2]:.0f} ms (median), {1000 * times[-1]:.0f} ms (longest)")
    assert cluster.stop_all() == 0, "a node did not stop in order"


if __name__ == "__main__":
    main()
