"""Clusters whose nodes log in to each other, or share access control lists."""

import time

import pytest

from clusters import NODES, Cluster
from commands import dmq
from harness import AUTHORIZER
from rest_client import Rest
from scripts.waiting import wait_for

SESSION_SECONDS = 4


def test_entries_that_are_added_at_one_node_hold_at_all(system):
    cluster = Cluster(system, AUTHORIZER | {"super.users": "User:ANONYMOUS"})
    cluster.catch_up()
    dmq(system, f"topic create t -r 3 -b {cluster.addresses[2]}")
    for node in NODES:
        dmq(system, f"acl add user-{node} read topic:t -b {cluster.addresses[node]}")
    cluster.catch_up()
    for node in NODES:
        address = cluster.addresses[node]
        assert len(dmq(system, f"acl list -b {address}").splitlines()) == 4
        dmq(system, f"acl check user-{node} read topic:t -b {address}")
        dmq(system, f"acl check user-{node} write topic:t -b {address}", status=1)


def test_the_status_of_a_quorum_without_a_leader_needs_describe_on_the_cluster(system):
    cluster = Cluster(system, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}, voters=2)
    cluster.dmq("acl", "add", "ANONYMOUS", "all", "cluster")
    # A leader that resigns knows no leader from then on. A follower returns to the old one in between.
    leader = wait_for(
        "a leader", lambda: max(cluster.http(1, "/api/v1/raft/status")[1].get("leaderId", 0), 0)
    )
    rest = Rest(cluster.addresses[leader])
    cluster.dmq("acl", "add", "ANONYMOUS", "describe", "cluster", "--deny", status=None)
    wait_for("the denial", lambda: rest.send("GET", "raft/status").status == 403)
    cluster.stop(3 - leader, kills=True)
    path = "metadata/topics/t?forward=false"
    wait_for("the resignation", lambda: b"No controller is known" in rest.send("DELETE", path).body)
    rest.get("raft/status", 403)


def login(user, password):
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    entry = f'{module} required username="{user}" password="{password}";'
    return {"listener.name.nodes.scram-sha-256.sasl.jaas.config": entry}


# A stall of a second can delay the renewal of a session beyond its end.
@pytest.mark.alone
def test_nodes_log_in_as_a_new_user_after_a_start_of_all_and_none_joins_without_the_password(system):
    settings = {
        "listener.security.protocol.map": "NODES:SASL_PLAINTEXT",
        "inter.broker.listener.name": "NODES",
        "connections.max.reauth.ms": SESSION_SECONDS * 1000,
    }
    cluster = Cluster(system, settings | login("node", "secret"), listener="NODES", starts=False)

    def run(line, user, password, data=b"", status=0):
        options = f"-X sasl.username={user} -X sasl.password={password} --timeout 100s"
        return dmq(system, f"{line} {options} -b {cluster.addresses[1]}", data, status)

    for node in NODES:
        file, own = (
            system.new_path("properties"),
            cluster.settings_of(node) | {"log.dirs": cluster.data(node)},
        )
        file.write_text("".join(f"{key}={value}\n" for key, value in own.items()))
        dmq(system, f"cluster format --config {file} --add-scram SCRAM-SHA-256=[name=node]", b"secret\r\n")
    cluster.start(*NODES)
    wait_for("three brokers", lambda: run("broker list", "node", "secret").count("online") == 3)
    run("user add second", "node", "secret", b"other\n")
    # The command waits until all brokers know the topic, and so the user.
    run("topic create events --replicas 3", "node", "secret")

    # The new user is only in the metadata log, which no node can take for committed when all start.
    cluster.settings |= login("second", "other")
    cluster.crash()
    first_sessions_end = time.monotonic() + SESSION_SECONDS
    run("produce events", "second", "other", b"hello\n")
    voters = cluster.settings_of(1)["controller.quorum.voters"]
    broker = {"controller.quorum.voters": voters, "controller.quorum.bootstrap.servers": ""}
    cluster.launch(4, login("second", "guess") | broker | {"process.roles": "broker"})
    wait_for("the refusal of node 4", lambda: "authentication failed" in cluster.log(4))
    assert "check user, password" in run("topic list", "second", "guess", status=1)
    wait_for("the end of the first sessions", lambda: time.monotonic() > first_sessions_end)
    run("produce events", "second", "other", b"again\n")
    assert "logs recovered" not in cluster.log(4)
    for node in NODES:
        assert 'other"' not in cluster.log(node) and "the session has ended" not in cluster.log(node)
