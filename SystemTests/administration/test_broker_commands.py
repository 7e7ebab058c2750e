"""`dmq cluster`, `dmq broker` and `dmq log-dirs` with a single node."""

from command_lines import Shell, broker_shell


def test_the_cluster_its_quorum_and_its_health_are_shown_as_text_and_as_json(system):
    shell = broker_shell(system)
    shell.dmq("topic create t -p 3")
    shown = shell.dmq("cluster info").text
    assert shell.address in shown and "controller" in shown
    assert [f"127.0.0.1:{one['port']}" for one in shell.entry("cluster info")["brokers"]] == [shell.address]

    quorum = shell.entry("cluster quorum")
    assert quorum["leader"] == 1
    assert [(node["role"], node["lag"]) for node in quorum["nodes"]] == [("leader", 0)]
    assert "leader 1  epoch" in shell.dmq("cluster quorum").text
    assert shell.dmq("cluster health").text == "all is well: 1 broker, 1 voter, 1 topic with 3 partitions\n"
    assert shell.entry("cluster health")["healthy"] is True

    assert "node 1 is a voter already" in shell.refusal("cluster add-controller 1")
    shell.retried_failure("cluster add-controller 4", "node 4 does not follow the metadata")
    assert "node 4 is no voter" in shell.refusal("cluster remove-controller 4")


def test_feature_levels_are_raised_and_health_advises_to_raise_a_low_one(system):
    shell = broker_shell(system)

    def levels():
        return {one["name"]: one["level"] for one in shell.dmq("cluster features --json").objects}

    assert levels()["kraft.version"] == 1
    shell.dmq("cluster features --set metadata.version=26 --dry-run")
    assert levels()["metadata.version"] == 25
    shell.dmq("cluster features --set metadata.version=26")
    assert levels()["metadata.version"] == 26
    assert "INVALID_UPDATE_VERSION" in shell.refusal("cluster features --set metadata.version=21")

    shell.dmq("cluster features --set transaction.version=0 --downgrade")
    health = shell.dmq("cluster health")
    assert health.lines[-1].startswith("all is well")
    assert "run dmq cluster features --set transaction.version=2" in health.text


def test_the_only_broker_is_listed_and_cordoned_but_not_drained_or_unregistered(system):
    shell = broker_shell(system)
    shell.dmq("topic create t -p 2")
    listed = shell.entry("broker list")
    assert (listed["leaderCount"], listed["replicaCount"], listed["state"]) == (2, 2, "online, controller")

    assert shell.dmq("broker cordon 1").text == "broker 1 cordoned\n"
    assert "online, cordoned, controller" in shell.dmq("broker list").text
    assert "INVALID_REPLICATION_FACTOR" in shell.refusal("topic create u")
    shell.dmq("broker uncordon 1")
    shell.dmq("topic create u")

    assert "there is no other broker for t-0, t-1" in shell.refusal("broker drain 1 --dry-run")
    assert "there is no broker 5" in shell.refusal("broker drain 5")
    assert "stop it first" in shell.refusal("broker unregister 1")
    assert shell.dmq("topic elect-leaders").text == "no partition got another leader\n"
    shell.dmq("topic elect-leaders t nowhere", status=1)


def test_log_directories_are_shown_and_replicas_move_between_them(system):
    first, second = system.folder / "a", system.folder / "b"
    shell = Shell(system, system.broker({"num.partitions": 4}, f"{first},{second}").address)
    values = [str(partition) * 500 for partition in range(4)]
    for partition, value in enumerate(values):
        shell.dmq(f"produce t -p {partition}", value.encode())

    def sizes(path):
        (directory,) = (one for one in shell.dmq("log-dirs --json").objects if one["path"] == str(path))
        assert directory["error"] is None
        return [one["byteCount"] for one in directory["partitions"] if one["topic"] == "t"]

    assert [size > 500 for size in sizes(second)] == [True, True]
    assert "t-0" in shell.dmq("log-dirs --partitions").text
    assert len(shell.dmq(f"broker move-logs 1 --topic t --to {second}").lines) == 4
    assert len(sizes(second)) == 4
    assert sorted(shell.dmq("consume t -e").lines) == values
    assert f"it has {first}, {second}" in shell.refusal("broker move-logs 1 --topic t --to /nowhere")
