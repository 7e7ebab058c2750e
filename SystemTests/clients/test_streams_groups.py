"""Streams groups (KIP-1071) over the wire, and in commands, REST, health, backups and mirrors."""

import json
from struct import pack

import pytest

from clusters import Cluster
from harness import SECURED, SECURED_NODES
from mirror_sites import Site
from rest_client import Rest, basic
from runbook_entries import Address, following
from scripts.ports import free_port
from scripts.streams_members import UNSUPPORTED_VERSION, StreamsMember, counting, internal, subtopology, text
from scripts.waiting import eventually

PROMPT = {"group.streams.initial.rebalance.delay.ms": 0, "group.streams.assignment.interval.ms": 0}
STANDBYS = "streams.num.standby.replicas"
TOPIC_DENIED, GROUP_DENIED, INVALID_REQUEST, INVALID_TOPOLOGY = 29, 30, 42, 130
MISSING_SOURCE, WRONG_PARTITIONS, MISSING_INTERNAL = 1, 2, 3


def running(site, *sources):
    member = StreamsMember(site.address, counting("t", *sources))
    eventually(member.run)
    return member


def with_records(system, settings=None):
    site = Site(system, {**PROMPT, **(settings or {})})
    site.create()
    site.write("abcde")
    return site


def test_internal_topics_get_the_size_of_the_largest_input_and_their_settings(system):
    site = with_records(system, {"auto.create.topics.enable": "false"})
    site.dmq("topic create wide --partitions 2")
    assert running(site, "wide").run() == ["0_0", "0_1", "1_0", "1_1"]
    topics = site.admin.list_topics().topics
    assert [len(topics[name].partitions) for name in ("app-repartition", "app-changelog")] == [2, 2]
    assert "compact" in site.dmq("config get --topic app-changelog cleanup.policy")
    # Task 0_1 has no partition of the smaller input.
    read = ["app-repartition-0", "app-repartition-1", "t-0", "wide-0", "wide-1"]
    assert sorted(json.loads(site.dmq("group describe app --json"))["members"][0]["partitions"]) == read
    assert len(Rest(site.address).get("lag/app")["partitions"]) == len(read)
    joining = StreamsMember(site.address, [subtopology("0", ["t", "wide"], joined=[0, 1])], group="join")
    assert WRONG_PARTITIONS in joining.beat().status


def test_malformed_and_huge_topologies_are_refused_and_create_no_topic(system):
    site = with_records(system)
    writer = subtopology("0", ["t"], sinks=["r"])
    topologies = {
        "pattern": [subtopology("0", patterns=["t.*"])],
        "bad name": [subtopology("0", ["t"], changelogs=[internal("a/b")])],
        "topic of the broker": [subtopology("0", ["__consumer_offsets"])],
        "sized changelog": [subtopology("0", ["t"], changelogs=[internal("c", 3)])],
        "same ID": 2 * [subtopology("0", ["t"])],
        "position too high": [subtopology("0", ["t"], joined=[0, 1])],
        "negative position": [subtopology("0", ["t"], joined=[-1])],
        "no input": [subtopology("0", changelogs=[internal("c")])],
        "cycle": [subtopology("0", sinks=["r"], repartitioned=[internal("r")])],
        "negative size": [writer, subtopology("1", repartitioned=[internal("r", -5)])],
        "many tasks": [writer, subtopology("1", repartitioned=[internal("r", 2**31 - 1)])],
        "many subtopologies": [subtopology(str(number), ["t"]) for number in range(2000)],
        "many topics": [subtopology("0", [f"t{number}" for number in range(20_000)])],
        "many bytes": [
            subtopology("0", ["t"], changelogs=[internal(f"c{n}", 0, {"k": 30_000 * "v"}) for n in range(40)])
        ],
    }
    for name, topology in topologies.items():
        answer = StreamsMember(site.address, topology, group=name).beat()
        assert answer.code in (INVALID_REQUEST, INVALID_TOPOLOGY), (name, answer)
        assert 0 < len(answer.message) < 1000, name
    assert set(site.admin.list_topics().topics) <= {"t", "__consumer_offsets"}
    assert Rest(site.address).get("groups")["groups"] == []
    running(site)


def test_a_member_needs_the_group_and_all_topics_and_creates_topics_with_its_own_rights(system):
    broker = system.broker({**SECURED, **PROMPT})
    admin, anonymous = Rest(broker.address, basic("admin")), broker.addresses[1]
    admin.create_topic("t")
    member = StreamsMember(anonymous, counting("t"))
    assert member.beat().code == GROUP_DENIED
    admin.allow("ANONYMOUS", "Read", "Group", "app")
    for topic in ("t", "app-repartition", "app-changelog"):
        eventually(lambda: member.beat().code == TOPIC_DENIED)
        admin.allow("ANONYMOUS", "Describe", "Topic", topic)
    eventually(lambda: "Create" in member.beat().status.get(MISSING_INTERNAL, ""))
    admin.get("metadata/topics/app-changelog", 404)
    for topic in ("app-repartition", "app-changelog"):
        admin.allow("ANONYMOUS", "Create", "Topic", topic)
    eventually(member.run)
    assert member.commit("t", 0) == TOPIC_DENIED


@pytest.mark.seconds(5)
def test_no_node_names_the_topics_of_a_group_to_a_user_that_may_not_describe_them(system):
    settings = {**SECURED_NODES, "inter.broker.listener.name": "CLIENTS"}
    cluster = Cluster(system, settings, listener="CLIENTS", starts=False)
    plain = {node: f"127.0.0.1:{free_port()}" for node in cluster.founders}
    for node, address in plain.items():
        listeners = f"CLIENTS://{cluster.addresses[node]},OTHER://{address}"
        cluster.launch(node, {"listeners": listeners, "super.users": "User:admin;User:node;User:ANONYMOUS"})
    eventually(lambda: all(map(cluster.is_ready, cluster.nodes)))
    member = StreamsMember(plain[1], [subtopology("0", ["salaries"])])
    admin = Rest(cluster.addresses[1], basic("admin"))
    bobs = [Rest(cluster.addresses[node], basic("bob")) for node in cluster.nodes]
    for kind, name in [("Cluster", "kafka-cluster"), ("Group", "app"), ("Topic", "salaries")]:
        member.run()
        admin.allow("bob", "Describe", kind, name)
        for node in cluster.nodes:
            Rest(cluster.addresses[node], basic("admin")).get("metadata/brokers?consistency=linearizable")
        for bob in bobs:
            overview = json.dumps(bob.get("overview"))
            assert "group app is not ready" in overview
            group = json.dumps(bob.get("groups/app", 200 if kind == "Topic" else 403))
            assert ["salaries" in overview, "salaries" in group] == 2 * [kind == "Topic"]


@pytest.mark.parametrize("is_join", [False, True])
def test_a_late_heartbeat_frees_no_task_that_its_member_has_started_since(system, is_join):
    site = with_records(system)
    one = running(site)
    late, two = (StreamsMember(site.address, counting("t"), name) for name in ("one", "two"))
    late.epoch = 0 if is_join else one.epoch
    assert (len(one.run()), two.run()) == (2, [])
    late.run()
    assert two.run() == []
    eventually(lambda: len(one.run()) == len(two.run()) == 1)


def test_a_report_from_before_the_start_of_a_task_does_not_confirm_its_end(system):
    site = with_records(system)
    one, two = running(site), StreamsMember(site.address, counting("t"), "two")
    assert two.run() == []
    late = two.delayed()
    eventually(lambda: len(one.run()) == len(two.run()) == 1)
    # Without its input, the group takes all tasks away.
    site.dmq("topic delete t")
    eventually(lambda: one.run() == [])
    assert two.run() == []
    late.run()
    assert late.epoch == two.epoch
    two.run()
    assert two.epoch > late.epoch


def test_a_task_moves_when_its_warm_up_is_within_the_group_s_acceptable_lag(system):
    site = with_records(system)
    site.dmq("topic create wide --partitions 2")
    lag = 2**40
    site.dmq(f"config set --group app streams.acceptable.recovery.lag={lag} streams.assignor.name=sticky")
    site.dmq("config set --group app streams.task.offset.interval.ms=20s streams.num.warmup.replicas=1")
    for refused in ("task.offset.interval.ms=1s", "num.warmup.replicas=21", "assignor.name=other"):
        assert "it must be" in site.dmq(f"config set --group app streams.{refused}", 1)
    one, two = (StreamsMember(site.address, counting("wide"), name, version=1) for name in ("one", "two"))
    eventually(one.run)
    eventually(lambda: one.run() and two.run() and two.tasks[2] == ["1_1"])
    two.offsets = {"1_1": (7, lag + 8)}
    for _ in range(3):
        assert (one.run(), two.run()) == (["0_0", "1_0", "1_1"], ["0_1"])
    described = two.description()
    assert text("1") + pack(">iq", 1, lag + 8) in described
    # The topology's description is null and not stored, and the assignor's name follows.
    assert b"\xff\x01" + text("sticky") in described
    two.offsets = {"1_1": (8, lag + 8)}
    eventually(lambda: one.run() and two.run() == ["0_1", "1_1"])
    assert (two.tasks[2], two.offset_interval, two.acceptable_lag) == ([], 20_000, lag)


def test_health_says_why_a_group_is_not_ready(system):
    site = with_records(system)
    site.commit(1, "app")
    member = StreamsMember(site.address, counting("t", "orders"))
    assert "orders" in member.beat().status[MISSING_SOURCE]
    assert "orders" in site.dmq("cluster health", 1).partition("streams group app is not ready: ")[2]
    with following("streams-not-ready", Address(system, site.address)) as step:
        assert "orders" in step("group describe", GROUP="app").partition("not ready: ")[2]
        lag = Rest(site.address).get("lag/app?patienceMs=0")
        assert "orders" in lag["problem"] and lag["partitions"][0]["standstill"]["reason"] == "NOT_READY"
        site.create("orders")
        eventually(member.run)
        assert "not ready" not in site.dmq("cluster health", None)


def test_commands_rest_and_metrics_show_tasks_and_lag_and_change_only_an_empty_group(system):
    site = with_records(system, {f"group.{STANDBYS}": 1})
    one, two = running(site), StreamsMember(site.address, counting("t"), "two")
    assert one.commit("t", 2) == 0
    eventually(lambda: len(one.run()) == len(two.run()) and one.tasks[1] + two.tasks[1] == ["1_0"])
    assert json.loads(site.dmq("group list --json"))["type"] == "streams"
    described, rest = json.loads(site.dmq("group describe app --json")), Rest(site.address)
    for group in (described, rest.get("groups/app"), rest.get("lag/app")):
        tasks = [[member["tasks"]["active"], member["tasks"]["standby"], []] for member in group["members"]]
        assert sorted(tasks) == sorted([one.tasks, two.tasks]) and group["problem"] is None
    assert [line["lag"] for line in described["offsets"]] == [None, 3]
    assert rest.get("lag")["groups"][0]["totalLag"] == 3
    assert "process-two" in site.dmq("group describe app --members")
    eventually(lambda: 'dmq_consumer_lag_records{group="app"' in site.get("/metrics"))
    assert "dmq_group_members 2" in site.get("/metrics")
    reset = "group reset-offsets app --to-earliest --execute"
    assert "2 members" in site.dmq(reset, 1)
    site.dmq("group delete app", 1)
    one.leave()
    two.leave()
    site.dmq(reset)
    assert site.committed("app") == 0
    site.dmq("group delete app")
    rest.get("groups/app", 404)
    assert site.broker.stop() == 0
    dump = system.run(system.dmq.with_name("dmq-dump-log"), "--print-data-log", "--json", site.data).output
    targets = ["TargetAssignmentMetadata", "TargetAssignmentMember"]
    for record in ["Metadata", "MemberMetadata", "Topology", "CurrentMemberAssignment", *targets]:
        assert f'"StreamsGroup{record}"' in dump


def test_an_application_continues_after_a_restore_with_its_offsets_and_standbys(system):
    east, west = with_records(system), Site(system, PROMPT)
    east.dmq(f"config set --group app {STANDBYS}=2")
    assert running(east).commit("t", 3) == 0
    east.dmq("backup copy")
    west.dmq("restore copy")
    running(west)
    assert west.committed("app") == 3
    assert "2" in west.dmq(f"config get --group app {STANDBYS}")


def test_a_mirror_copies_offsets_and_standbys_but_leaves_an_active_group_alone(system):
    east, west = with_records(system), Site(system, PROMPT)
    east.dmq(f"config set --group app {STANDBYS}=2")
    original = running(east)
    assert original.commit("t", 1) == 0
    west.dmq(f"mirror create m --source {east.address} --topic t")
    eventually(lambda: "2" in west.dmq(f"config get --group app {STANDBYS}"))
    eventually(lambda: west.committed("app") == 1)
    local = running(west)
    assert original.commit("t", 4) == 0
    eventually(lambda: "keep their own offsets: app" in json.dumps(west.status()))
    assert west.committed("app") == 1
    local.leave()
    eventually(lambda: west.committed("app") == 4)


def test_an_older_cluster_has_no_streams_groups_until_the_feature_is_switched_on(system):
    site = with_records(system, {"dmq.new.cluster.features": "kafka-4.0"})
    member = StreamsMember(site.address, counting("t"))
    assert member.beat().code == UNSUPPORTED_VERSION
    assert "there is no group" in site.dmq("group describe app", 1)
    Rest(site.address).get("groups/app", 404)
    site.dmq("cluster features --set streams.version=1")
    eventually(lambda: member.beat().code == 0)
    eventually(member.run)
