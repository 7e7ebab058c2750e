"""The web console in Chromium. tools/system-tests installs the browser only for the tests that need it."""

import contextlib

import pytest

from client_loads import MARKUP, greet, start_mixed_clients
from clusters import ALONE, Cluster
from commands import dmq
from damaged_logs import damaged_node
from harness import AUTHORIZER, LIBRDKAFKA_ATTEMPTS, PLAIN_ADMIN, SECURED, listener
from health_reports import finding
from mirror_sites import Site, mirrored
from queue_commands import SMALL, Queue
from queue_jobs import Jobs
from racked_cluster import RACKS, RackedCluster
from rest_client import Rest, basic
from scripts.streams_members import StreamsMember, counting
from scripts.waiting import eventually


@pytest.mark.seconds(40)
def test_stuck_records_deletions_and_offset_changes_are_found_in_five_clicks_or_by_keyboard(system):
    broker = system.broker()
    system.script("console.py", "--bootstrap", broker.address)
    assert broker.stop() == 0


@pytest.mark.seconds(5)
def test_a_login_gives_the_permissions_of_the_user(system):
    users = {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "super.users": "User:admin"}
    broker = system.broker({**listener("SASL_PLAINTEXT"), **PLAIN_ADMIN, **AUTHORIZER, **users})
    system.script("console.py", "--login", "--bootstrap", broker.address)
    assert broker.stop() == 0


@pytest.mark.seconds(40)
def test_every_page_of_two_brokers_is_shown_and_a_partition_is_moved(system):
    system.scenario("console_pages.py", attempts=LIBRDKAFKA_ATTEMPTS)


@pytest.mark.release
def test_the_tiers_of_a_topic_and_a_failing_store_are_shown(system):
    store = system.new_path("store")
    store.mkdir()
    settings = {"dmq.remote.storage.url": f"file://{store}", "remote.log.manager.task.interval.ms": "200"}
    system.script("console_tiers.py", system.broker(settings).address, store, system.folder)


@pytest.mark.seconds(15)
def test_users_acls_quotas_and_transactions_are_managed_by_keyboard_behind_a_proxy(system):
    users = {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "super.users": "User:admin"}
    broker = system.broker({**listener("SASL_PLAINTEXT"), **PLAIN_ADMIN, **AUTHORIZER, **users})
    system.script("console_access.py", broker.address)
    assert broker.stop() == 0


@pytest.mark.seconds(10)
def test_records_are_ordered_linked_and_exported_and_charts_are_read(system):
    broker = system.broker()
    system.script("console_records.py", broker.address, system.new_path("downloads"))
    assert broker.stop() == 0


@pytest.mark.seconds(10)
def test_schemas_are_registered_and_compared_and_decode_records_behind_a_proxy(system):
    broker = system.broker()
    system.script("console_schemas.py", broker.address, system.folder)
    assert broker.stop() == 0


@pytest.mark.seconds(15)
def test_records_and_dead_letters_are_produced_with_their_schemas_edited_and_resent(system):
    broker = system.broker({**SMALL, "log.message.timestamp.after.max.ms": 2**63 - 1})
    system.script("console_produce.py", broker.address, system.dmq, system.new_path("downloads"))
    assert broker.stop() == 0


@pytest.mark.seconds(10)
def test_a_queue_shows_what_holds_it_up_and_is_deleted(system):
    broker, key = system.broker(SMALL), "<b>key</b>"
    Queue(system, broker.address).with_each_state(key)
    system.script("console_queues.py", broker.address, key)
    assert broker.stop() == 0


@pytest.mark.seconds(5)
def test_dead_letters_are_sent_back_and_a_queue_gets_another_setting(system):
    site = Site(system)
    site.dmq("queue create jobs")
    jobs = Jobs(site.address)
    jobs.bury(*"abcd")
    jobs.send("e")
    body = {"reject": [jobs.take(1)[0]["receipt"]], "cause": "no such customer"}
    jobs.rest.post("queues/jobs/acknowledge", body)
    system.script("console_queues.py", site.address)
    assert (jobs.finish(3), jobs.receive()) == (["b", "a", "c"], [])
    assert jobs.describe()["settings"]["dmq.share.retry.backoff.ms"] == "60000"


@pytest.mark.seconds(5)
def test_streams_groups_show_their_tasks_or_why_they_have_none(system):
    sessions = {f"group.streams.{bound}session.timeout.ms": 600_000 for bound in ("", "max.")}
    site = Site(system, {**sessions, "group.streams.initial.rebalance.delay.ms": 0})
    site.create()
    eventually(StreamsMember(site.address, counting("t")).run)
    StreamsMember(site.address, counting("absent"), group="waiting").run()
    system.script("console_streams.py", site.address)


@pytest.mark.seconds(5)
def test_a_mirror_shows_its_lag(system):
    east, west = mirrored(system)
    eventually(lambda: west.field("state") == ["copying"])
    west.dmq("mirror pause m")
    east.write("abc")
    eventually(lambda: west.status()["lagRecords"] == 3)
    system.script("console_mirrors.py", west.address)


@pytest.mark.release
@pytest.mark.seconds(60)
def test_pages_stay_true_while_three_brokers_fail_in_turn(system):
    system.scenario("console_outage.py")


@pytest.mark.seconds(6)
def test_the_traffic_between_racks_is_shown_with_advice_and_missing_brokers(system):
    cluster = RackedCluster(system)
    cluster.create("logs")
    cluster.write("logs", f"-X client.rack={RACKS[3]}")
    cluster.run("consume logs -e")
    cluster.stop(2)
    cluster.wait_offline(2)
    system.script("console_traffic.py", cluster.addresses[1], RACKS[3], system.folder)


@pytest.mark.seconds(12)
def test_clients_are_shown_with_advice_and_their_ids_stay_text(system):
    cluster = Cluster(system, ALONE, voters=1)
    start_mixed_clients(cluster)
    with contextlib.ExitStack() as stack:
        for _ in range(9):
            stack.enter_context(greet(cluster.addresses[1], MARKUP))
        system.script("console_clients.py", cluster.addresses[1], MARKUP, system.folder)


@pytest.mark.seconds(8)
def test_a_scrub_is_started_and_its_damage_is_shown(system):
    system.script("console_scrub.py", damaged_node(system).addresses[1], system.folder)


@pytest.mark.seconds(10)
def test_a_user_with_few_rights_meets_no_error_and_is_offered_only_what_works(system):
    address = system.broker(SECURED).address
    admin = f"-b {address} -X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=secret"
    for line in ("produce orders", "consume orders -g readers -n 1", "queue create jobs"):
        dmq(system, f"{line} {admin}", b"first order\n")
    origin = {"__dlq.errors.group": "jobs", "__dlq.errors.topic": "jobs"}
    Rest(address, basic("admin")).post("storage/topics/orders/partitions/0", {"headers": origin}, 201)
    system.script("console_rights.py", address, system.dmq, *admin.split())
    found = Rest(address, basic("bob")).get("permissions?name=readers")
    assert (found["topic"], sorted(found["group"])) == ([], ["Describe", "Read"])


@pytest.mark.seconds(8)
def test_a_topic_is_protected_undeleted_and_purged_and_a_retention_is_counted(system):
    site = Site(system, {"dmq.delete.grace.ms": "1h"})
    site.create("safe", {"dmq.protected": "true"})
    site.dmq("topic create t old")
    site.write("abc")
    site.dmq("topic delete t old")
    system.script("console_slips.py", site.address)


@pytest.mark.seconds(12)
def test_findings_link_to_the_runbook_which_needs_neither_a_quorum_nor_a_login(system):
    cluster = Cluster(system, starts=False)
    cluster.launch(1)
    full = system.broker({"dmq.disk.reserve.bytes": str(2**60), "zookeeper.connect": "unused"}).address
    secured = system.broker(SECURED).address
    finding(system, cluster.addresses[1], "quorum-awaited")
    system.script("console_runbook.py", full, cluster.addresses[1], secured, system.folder)
