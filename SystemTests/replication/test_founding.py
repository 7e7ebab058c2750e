"""Empty nodes beside nodes with data: lost volumes, changed lists of voters, and two clusters that meet."""

import json
import re
import shutil

import pytest

from clusters import ALONE, NODES, Cluster
from commands import dmq
from harness import AUTHORIZER
from health_reports import accept_recovery, codes, finding, wait_until_gone
from runbook_entries import Address, following, settings_file
from scripts.waiting import wait_for

# A majority of empty voters founds a cluster.
WITHOUT_ALL_VOTERS = {"dmq.quorum.founding.wait.ms": 200}


class Site(Cluster):
    """A cluster with one record, whose list of voters the test edits."""

    def __init__(self, system, voters=3, settings=None):
        super().__init__(system, settings, voters=voters)
        self.await_voters(*self.founders)
        self.dmq("topic", "create", "events", "--partitions", 1)
        self.fill(1, size=3)
        self.catch_up()

    def list_voters(self, count):
        self.founders = range(1, count + 1)

    def ask(self, node, *words):
        return self.system.run(self.system.dmq, *words, "-b", self.addresses[node], "--timeout", "3s")

    def await_voters(self, *nodes):
        def have_disks():
            answer = self.ask(nodes[0], "cluster", "quorum", "--json")
            found = json.loads(answer.output)["nodes"] if answer.status == 0 else []
            voters = [one["id"] for one in found if one["role"] != "observer" and one["directoryID"]]
            return sorted(voters) == list(nodes)

        wait_for(f"the voters {nodes}", have_disks)

    def await_health(self, node, pattern):
        return wait_for(pattern, lambda: re.search(pattern, self.ask(node, "cluster", "health").output, re.S))

    def empty(self, *nodes):
        for node in nodes:
            self.data(node).rename(self.system.new_path("aside"))

    def recover(self, survivor):
        offline(self, survivor, "recover-quorum")
        others = [node for node in NODES if node != survivor]
        self.start(survivor)
        self.start(*others)
        for node in others:
            self.dmq("cluster", "add-controller", node)
        accept_recovery(self.system, self.bootstrap)

    def check_whole(self, *later_records):
        self.await_voters(*self.founders)
        self.await_health(1, "all is well")
        assert self.dmq("consume", "events", "--exit").split() == ["xxx", *later_records]

    def epoch(self, node):
        return json.loads((self.data(node) / "__cluster_metadata-0/quorum-state").read_text())["leaderEpoch"]

    def metadata(self, node):
        return b"".join(
            file.read_bytes() for file in sorted(self.data(node).glob("__cluster_metadata-0/*.log"))
        ).rstrip(b"\0")


def offline(site, node, *words):
    """Runs a command on the directory of a stopped node."""
    own = {**site.settings_of(node), "log.dirs": site.data(node)}
    options = [f"--set={key}={value}" for key, value in own.items()]
    finished = site.system.run(site.system.dmq, "cluster", *words, *options, "--timeout", "1s")
    assert finished.status == 0
    return finished.output


def numbers(text):
    return [int(word) for word in text.split(", ")]


@pytest.mark.parametrize(
    "order",
    ["new nodes first", pytest.param("old node first", marks=pytest.mark.release), "old node in between"],
)
def test_one_voter_grows_to_the_three_of_its_list(system, order):
    site = Site(system, voters=1)
    site.list_voters(3)
    if order == "new nodes first":
        # As the chart's init container does.
        offline(site, 2, "format")
        site.start(2, 3)
        assert "events" in dmq(system, f"topic list -b {site.addresses[2]}")
    site.stop(1)
    if order == "old node in between":
        site.launch(2)
        wait_for("node 2 waits", lambda: "waiting for the controller quorum" in site.log(2))
    site.start(1)
    site.start(*(node for node in NODES if node not in site.nodes))
    site.check_whole()


@pytest.mark.release
def test_nodes_with_users_grow_in_the_order_of_a_helm_upgrade(system):
    login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="pw";'
    settings = {
        "listener.security.protocol.map": "NODES:SASL_PLAINTEXT",
        "inter.broker.listener.name": "NODES",
        "listener.name.nodes.scram-sha-256.sasl.jaas.config": login,
        "super.users": "User:node",
    }
    site = Cluster(system, AUTHORIZER | settings, voters=1, listener="NODES", starts=False)

    def start_pods(*nodes):
        for node in nodes:
            user = "SCRAM-SHA-256=[name=node,password=pw]"
            offline(site, node, "format", "--ignore-formatted", "--add-scram", user)
        site.start(*nodes)

    start_pods(1)
    site.founders = range(1, 4)
    start_pods(2, 3)
    site.stop(1)
    start_pods(1)
    wait_for("two more voters", lambda: "".join(map(site.log, NODES)).count("voter added") == 2)


@pytest.mark.release
def test_controllers_without_brokers_join_too(system):
    site = Site(system, voters=1)
    site.list_voters(3)
    site.stop(1)
    site.start(1)
    for node in (2, 3):
        site.launch(node, {"process.roles": "controller", "controller.listener.names": "PLAINTEXT"})
    site.await_voters(*NODES)


@pytest.mark.release
def test_fewer_voters_need_a_command_and_do_not_grow_back(system):
    site = Site(system, voters=1)
    site.stop(1)
    site.list_voters(3)
    site.start(*NODES)
    site.check_whole()
    site.stop(*NODES, kills=True)
    site.list_voters(1)
    site.launch(1)
    site.await_health(1, "includes voters 2, 3.*start all voters.*remove-controller")
    site.list_voters(3)
    site.start(2, 3)
    for node in (3, 2):
        site.dmq("cluster", "remove-controller", node)
    site.stop(1)
    site.start(1)
    for _ in range(2):
        site.dmq(*site.await_health(1, r"dmq (cluster add-controller \d --address \S+:\d+)")[1].split())
    site.check_whole()
    assert site.log(1).count("the quorum grows") == 1


@pytest.mark.seconds(20)
@pytest.mark.parametrize("leads", [False, True])
def test_health_names_lost_volumes_on_the_survivor_and_on_the_emptied_nodes(system, leads):
    # The emptied nodes copy the metadata of a surviving leader before it resigns.
    site = Site(system, settings={"controller.quorum.fetch.timeout.ms": 3000} if leads else {})
    leader = json.loads(quorum(site))["leader"]
    lost = [node for node in NODES if node != (leader if leads else leader % 3 + 1)]
    site.stop(*lost, kills=True)
    site.empty(*lost)
    site.start(*lost, waits=False)
    for node in NODES:
        found = site.await_health(
            node, rf"volumes of voters {lost[0]}, {lost[1]} .*recover-quorum on node (\d)"
        )
    site.stop(*NODES, kills=True)
    site.recover(int(found[1]))
    site.check_whole()


@pytest.mark.release
def test_emptied_voters_get_their_old_volumes_back(system):
    site = Site(system)
    site.stop(2, 3, kills=True)
    volumes = {node: site.data(node).rename(system.new_path("volume")) for node in (2, 3)}
    site.start(2, 3, waits=False)
    site.await_health(1, "mount the old volumes")
    with following("voters-lost-volumes", site):
        site.stop(2, 3, kills=True)
        site.empty(2, 3)
        for node, volume in volumes.items():
            volume.rename(site.data(node))
        site.start(2, 3)
    site.check_whole()


@pytest.mark.seconds(30)
@pytest.mark.parametrize(
    ("later_volumes", "higher_epoch"),
    [
        ("lost", 1),
        pytest.param("mounted", 2, marks=pytest.mark.release),
        pytest.param("given up", 1, marks=pytest.mark.release),
    ],
)
def test_the_remedies_for_voters_on_older_snapshots(system, later_volumes, higher_epoch):
    def keep(name):
        site.stop(*NODES, kills=True)
        for node in (2, 3):
            shutil.copytree(site.data(node), site.data(f"{name}-{node}"))

    def mount(name):
        site.empty(2, 3)
        for node in (2, 3):
            shutil.copytree(site.data(f"{name}-{node}"), site.data(node))

    site = Site(system)
    keep("snapshot")
    site.start(*NODES)
    site.check_whole()
    site.dmq("topic", "create", "later", "--partitions", 30)
    site.fill(1, size=4)
    site.catch_up()
    for _ in range(2):
        site.crash()
    site.await_health(1, "all is well")
    keep("later")
    mount("snapshot")
    site.start(2, 3)
    while higher_epoch == 2 and site.epoch(2) <= site.epoch(1):
        site.crash()
    before = site.metadata(1)
    if later_volumes == "lost":
        # The log alone must show what was committed.
        (site.data(1) / "__cluster_metadata-0/.dmq_committed").unlink()
        (site.data(1) / "replication-offset-checkpoint").unlink(missing_ok=True)
    site.launch(1)
    found = site.await_health(1, r"mount the later volumes.*snapshots again.*recover-quorum on node (\d)")
    assert site.metadata(1) == before
    assert "later" not in site.ask(2, "topic", "list").output
    if later_volumes == "given up":
        site.await_health(2, "stop node 1, move its log directories aside")
        with following("voters-outdated", Address(system, site.addresses[2])) as step:
            step("topic describe", TOPIC="events")
            site.stop(1)
            site.empty(1)
            site.start(1)
        site.check_whole()
        return
    if later_volumes == "mounted":
        running = Address(system, site.addresses[2])
        dmq(system, f"topic create meanwhile -p 1 -r 2 -b {running.bootstrap}")
        dmq(system, f"produce meanwhile -b {running.bootstrap}", b"second")
        with following("voters-outdated", running, NEW_FOLDER=system.new_path("saved")) as step:
            # Partitions whose last in-sync replica is on the halted node have no leader.
            step("dmq backup", status=None)
            site.stop(*NODES, kills=True)
            mount("later")
            site.start(*NODES)
            step("dmq restore")
        assert site.dmq("consume", "meanwhile-saved", "--exit").split() == ["second"]
    else:
        site.stop(*NODES, kills=True)
        mount("snapshot")
        site.recover(int(found[1]))
    site.check_whole("xxxx")
    assert "later" in site.dmq("topic", "list")


@pytest.mark.seconds(30)
def test_two_histories_stay_apart_and_the_survivor_is_recovered(system):
    site = Site(system, settings=WITHOUT_ALL_VOTERS)
    site.stop(*NODES, kills=True)
    site.empty(2, 3)
    before = site.metadata(1)
    site.start(2, 3)
    # The new history gets topics, and the higher epoch and offset.
    site.dmq("topic", "create", "other", "--partitions", 30, "--replicas", 1)
    for _ in range(2):
        site.crash()
    site.launch(1)
    for node in NODES:
        found = site.await_health(node, r"directories of nodes ([\d, ]+) aside.*recover-quorum on node (\d)")
    assert site.addresses[1] not in site.ask(2, "broker", "list").output
    site.stop(*NODES, kills=True)
    assert site.metadata(1) == before
    shown = {node: json.loads(offline(site, node, "recover-quorum", "--dry-run", "--json")) for node in NODES}
    assert shown[1]["foundedTimestamp"] < shown[2]["foundedTimestamp"] == shown[3]["foundedTimestamp"]
    site.empty(*numbers(found[1]))
    site.recover(int(found[2]))
    site.check_whole()


@pytest.mark.seconds(10)
def test_a_survivor_counts_the_topics_beyond_its_stored_high_watermark(system):
    site = Site(system, settings=WITHOUT_ALL_VOTERS)
    site.stop(*NODES, kills=True)
    site.empty(2, 3)
    (site.data(1) / "__cluster_metadata-0/.dmq_committed").unlink()
    site.start(2, 3)
    site.dmq("topic", "create", "other", "--replicas", 1)
    site.launch(1)
    found = site.await_health(1, r"the one with the data is on (.*?), and another one")
    assert re.fullmatch(r"node 1 \(ID \S+, 1 topic\)", found[1])


@pytest.mark.seconds(20)
def test_a_cluster_that_was_founded_while_the_first_node_was_down_halts(system):
    site = Site(system, voters=1, settings=WITHOUT_ALL_VOTERS)
    site.stop(1)
    site.list_voters(3)
    site.start(2, 3)
    site.start(1)
    for node in NODES:
        found = site.await_health(node, r"with the data is on node 1 .*stop nodes ([\d, ]+), move")
    wait_for("the halt", lambda: "voter 1 has an older one" in site.log(2) + site.log(3))
    assert site.ask(2, "topic", "create", "other").status != 0
    site.stop(*numbers(found[1]), kills=True)
    site.empty(*numbers(found[1]))
    site.start(*numbers(found[1]))
    site.check_whole()


@pytest.mark.parametrize("fate", ["runs", "no power", pytest.param("no metadata", marks=pytest.mark.release)])
def test_empty_voters_found_no_cluster_while_a_broker_has_partitions(system, fate):
    has_metadata = fate != "no metadata"
    site = Site(system)
    broker = {
        "process.roles": "broker",
        "controller.quorum.voters": site.settings_of(1)["controller.quorum.voters"],
    }
    site.launch(4, broker)
    site.await_health(1, "all is well: 4 brokers")
    site.dmq("topic", "create", "wide", "--replicas", 4)
    wait_for("the replica", (site.data(4) / "wide-0").exists)
    site.stop(*NODES, kills=True)
    site.empty(*NODES)
    if fate != "runs":
        site.stop(4, kills=True)
        # The committed offset is not synced, so a power failure can take it.
        lost = "__cluster_metadata-0/.dmq_committed" if has_metadata else "__cluster_metadata-0"
        (site.data(4) / lost).rename(system.new_path("aside"))
        site.launch(4, broker)
        wait_for("node 4 runs", lambda: site.http(4, "/health/live")[0] == 200)
    site.start(*NODES, waits=False)
    site.await_health(1, "metadata are on node 4" if has_metadata else "node 4 has the data")
    assert not any(site.metadata(node) for node in NODES)


@pytest.mark.release
def test_an_emptied_voter_waits_for_the_other_voters(system):
    site = Site(system)
    # Node 1 restarts too. As the leader it would give node 3 its log before it resigns.
    site.stop(*NODES, kills=True)
    site.empty(3)
    site.start(1, 3, waits=False)
    site.await_health(3, "founds no cluster because node 1 .*start the voters")
    site.start(2)
    site.check_whole()


@pytest.mark.seconds(10)
def test_emptied_voters_found_no_cluster_without_the_third(system):
    site = Site(system)
    site.stop(*NODES, kills=True)
    site.empty(2, 3)
    site.start(2, 3, waits=False)
    site.await_health(2, "a new cluster needs all its voters once, and there is no answer from voter 1")
    assert not any(site.metadata(node) for node in (2, 3))
    site.launch(1)
    site.await_health(1, "volumes of voters 2, 3 ")


@pytest.mark.release
def test_new_nodes_join_a_first_node_that_starts_late(system):
    site = Site(system, voters=1)
    site.stop(1)
    site.list_voters(3)
    site.start(2, 3, waits=False)
    wait_for("half a minute", lambda: site.log(2).count("waiting for the controller quorum") > 1)
    site.start(1)
    site.check_whole()


def test_a_given_cluster_id_is_kept_and_health_names_the_right_one(system):
    site = Site(system, voters=1)
    site.list_voters(3)
    offline(site, 2, "format", "--cluster-id", "NEW")
    site.launch(2)
    advised = site.await_health(2, r"dmq cluster format --cluster-id (\S+)")[1]
    with following("wrong-cluster-id", Address(system, site.addresses[2])) as step:
        site.stop(2)
        site.empty(2)
        step("cluster format", FILE=settings_file(site, 2), ID=advised)
        site.start(2, 3)


@pytest.mark.release
def test_voters_without_directory_ids_cannot_change(system):
    site = Cluster(system, WITHOUT_ALL_VOTERS, starts=False)
    site.start(1, 2)
    site.founders = range(1, 5)
    site.launch(4)
    wait_for("the halt", lambda: "run all former voters" in site.log(4))
    site.stop(2, 4)
    site.launch(2)
    assert site.running[2].wait(60) == 1 and "run all former voters" in site.log(2)
    site.founders = range(1, 4)
    site.start(2, 3)
    wait_for("kraft.version 1", lambda: '"directoryID":null' not in quorum(site))
    site.founders = range(1, 5)
    site.start(4)
    site.dmq("cluster", "add-controller", 4)


def test_a_broker_with_only_bootstrap_servers_restarts_beside_voters_without_directory_ids(system):
    site = Cluster(system, WITHOUT_ALL_VOTERS, starts=False)
    site.start(1, 2)
    site.start(4)
    site.stop(4)
    site.start(4)
    features = dmq(system, f"cluster features -b {site.addresses[4]}")
    assert re.search(r"^kraft\.version +0 ", features, re.M)
    site.start(3)
    wait_for("kraft.version 1", lambda: '"directoryID":null' not in quorum(site))
    site.stop(4)
    site.start(4)


@pytest.mark.seconds(15)
def test_the_first_node_of_a_grown_cluster_is_warned_and_its_second_cluster_is_found(system):
    site = Site(system, voters=1)
    site.start(2, 3)
    for node in (2, 3):
        site.dmq("cluster", "add-controller", node)
    advice = finding(system, site.bootstrap, "voters-not-configured")
    name, servers = re.search(r"(controller\.quorum\.bootstrap\.servers)=(\S+)", str(advice)).groups()
    assert servers == ",".join(site.addresses[node] for node in NODES)
    site.stop(1, kills=True)
    site.empty(1)
    site.start(1)
    for node in NODES:
        site.await_health(node, "two clusters: the one with the data is on nodes? [23].*stop node 1")
    site.stop(1)
    site.empty(1)
    site.launch(1, {**ALONE, name: servers})
    site.await_voters(*NODES)
    wait_until_gone(system, site.bootstrap, "voters-not-configured")


@pytest.mark.seconds(15)
@pytest.mark.parametrize("lists_voters", [True, pytest.param(False, marks=pytest.mark.release)])
def test_two_nodes_that_were_both_recovered_are_two_clusters(system, lists_voters):
    site = Site(system)
    site.stop(*NODES, kills=True)
    if not lists_voters:
        servers = ",".join(site.addresses[node] for node in NODES)
        site.settings |= {**ALONE, "controller.quorum.bootstrap.servers": servers}
    for node in (1, 2):
        offline(site, node, "recover-quorum")
    site.start(1, 2, waits=False)
    for node in (1, 2):
        site.await_health(node, "two clusters, as after recover-quorum on two nodes.*stop node 2, move")
    site.stop(2, kills=True)
    site.empty(2)
    site.start(2, 3)
    wait_for(
        "one cluster",
        lambda: codes(system, site.bootstrap) & {"two-clusters", "quorum-recovered"} == {"quorum-recovered"},
    )
    assert site.dmq("consume", "events", "--exit").split() == ["xxx"]


@pytest.mark.seconds(15)
def test_a_broker_that_has_joined_the_second_recovery_is_named_with_it(system):
    site = Site(system)
    site.stop(*NODES, kills=True)
    for node in (1, 2):
        offline(site, node, "recover-quorum")
    site.start(2)
    site.launch(4, {"controller.quorum.bootstrap.servers": site.addresses[2]})
    wait_for("node 4", lambda: site.is_ready(4))
    site.start(1, waits=False)
    site.await_health(1, "two clusters, as after recover-quorum on two nodes.*stop nodes 2, 4, move")


def quorum(site):
    return site.dmq("cluster", "quorum", "--json").replace(" ", "")
