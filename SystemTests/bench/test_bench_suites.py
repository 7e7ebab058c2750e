"""The benchmarks of dmq-bench that start their own nodes, with the smallest sizes."""

import json

import pytest

from bench_runs import bench

ONE_OFFSETS_PARTITION = "--set offsets.topic.num.partitions=1"


def smoke(system, line):
    """The results of `dmq-bench broker`, which must leave no files behind."""
    folder = system.new_path("work")
    folder.mkdir()
    outcome = bench(system, "broker", *line.split(), "--smoke", "--json", "--directory", folder)
    assert not list(folder.iterdir())
    return [json.loads(one) for one in outcome.output.splitlines()]


def by_name(result):
    return {figure["name"]: figure for figure in result["figures"]}


def measure(system, line, is_complete):
    """The figures of each result. A longer run follows if one was too short for a busy machine."""
    for duration in ("300ms", "2s", "10s"):
        results = [by_name(result) for result in smoke(system, f"{line} --duration {duration}")]
        if is_complete(*results):
            return results
    raise AssertionError(f"figures are missing or zero: {results}")


def medians(figures, *names):
    """Those of dmq and of the baseline. A figure is missing if nothing was acknowledged."""
    return [figures.get(name, {}).get(side) or 0 for name in names for side in ("median", "baselineMedian")]


def are_positive(figures, *names):
    return min(medians(figures, *names)) > 0


def test_access_checks_are_counted_as_allowed_and_as_denied(system):
    allowed, denied = bench(system, "acl", "--entries", 1000, "--checks", 10_000).output.splitlines()
    assert allowed.endswith("99 % allowed") and denied.endswith(" 0 % allowed")


def test_the_metadata_are_measured_up_to_a_start_after_a_crash(system):
    assert "after a crash:" in bench(system, "metadata", "--partitions", 300).output


def test_wrong_options_and_servers_that_do_not_start_are_named(system):
    def refusal(line, status):
        return bench(system, "broker", *line.split(), "--directory", system.folder, status=status).errors

    assert "/nowhere/dmq did not start" in refusal("produce --smoke --server /nowhere/dmq", 1)
    assert "no.such.setting" in refusal("produce --smoke --set no.such.setting=1", 1)
    assert "--record-bytes" in refusal("produce --smoke --record-bytes 128KiB", 2)
    assert "--workload" in refusal("workload --server /nowhere", 2)
    assert "built-in workloads" in refusal("workload --server /nowhere --workload nothing", 2)


@pytest.mark.seconds(20)
def test_all_broker_benchmarks_have_figures_for_dmq_and_the_baseline(system):
    results = smoke(system, "all")
    titles = "\n".join(result["benchmark"] for result in results)
    for kind in ("produce", "consume", "latency", "start and idle\n", "start and idle with"):
        assert f"broker, {kind}" in titles
    for kind in ("produce", "latency", "20 partitions"):
        assert f"replication, {kind}" in titles
    for result in results:
        figures = by_name(result)
        assert figures["resident memory"]["median"] > 1, result
        for figure in figures.values():
            assert None not in (figure["median"], figure["baselineMedian"]), (result["benchmark"], figure)


def test_idle_fetches_are_measured_with_and_without_a_session(system):
    assert smoke(system, "idle-fetches")[0]["ratio"] > 0


def test_three_nodes_take_small_idempotent_batches_beside_c_and_a_group_reads_them(system):
    options = f"--beside c --idempotent --consumers 1 {ONE_OFFSETS_PARTITION}"
    (result,) = smoke(system, f"small-batches {options} --set group.initial.rebalance.delay.ms=0")
    for name in ("batches", "CPU per batch", "acknowledged p99"):
        figure = by_name(result)[name]
        assert figure["ratio"] > 0
        assert figure["ratioRange"] == {"lowest": figure["ratio"], "highest": figure["ratio"]}


@pytest.mark.seconds(15)
def test_a_workload_runs_over_tls_on_three_nodes_and_leaves_a_result_file_for_each_side(system):
    folder = system.new_path("results")
    folder.mkdir()
    line = f"workload --workload tls-keyed --tls --nodes 3 --partitions 6 --rate 200 --results {folder}"
    names = ("lasting throughput", "end to end p99", "cores of the brokers", "cores of the load")
    measure(system, f"{line} {ONE_OFFSETS_PARTITION}", lambda figures: are_positive(figures, *names))
    settings = {file.name: json.loads(file.read_text())["settings"] for file in folder.iterdir()}
    durabilities = {name: one["dmq.ack.durability"] for name, one in settings.items()}
    assert durabilities == {"dmq-1.json": "synced", "dmq-page-cache-1.json": "page-cache"}
    assert all((one["security"], one["replicas"]) == ("TLS", "3") for one in settings.values())


def test_a_keyed_run_at_a_rate_has_rolls_and_deletions_and_stands_beside_three_c_programs(system):
    names = ("acknowledged p50", "acknowledged p99, worst second", "CPU per batch")

    def is_complete(figures):
        has_upkeep = all(sum(medians(figures, f"segment {kind}")) > 0 for kind in ("rolls", "deletions"))
        return has_upkeep and are_positive(figures, *names)

    (figures,) = measure(system, "keyed --nodes 1 --pace rate", is_complete)
    for references in (figures[name]["references"] for name in names):
        assert sorted(references) == ["C cache", "C journal", "C syncs"] and min(references.values()) > 0


@pytest.mark.seconds(10)
def test_a_modelled_volume_shows_sync_times_the_frames_of_the_journal_and_the_way_to_a_consumer(system):
    def is_complete(figures):
        # A journal is created only after some syncs have overlapped.
        return medians(figures, "frames of a journal")[0] >= 1 and are_positive(figures, "end to end p50")

    line = f"keyed --nodes 1 --rate 2000 --disk model --lanes 3 --consumers 1 {ONE_OFFSETS_PARTITION}"
    (figures,) = measure(system, line, is_complete)
    assert figures["sync time of the disk"]["median"] == 1000
    assert "added to p50" in figures and "write requests" not in figures
    # No frame can take less than the volume's millisecond, and at most four overlap.
    assert figures["frames of a journal"]["median"] <= 4000


def test_three_nodes_without_a_rate_limit_are_compared_with_another_build(system):
    line = f"keyed --nodes 3 --pace unlimited --baseline-server {system.dmq}"
    (figures,) = measure(system, line, lambda figures: are_positive(figures, "throughput"))
    assert "records, worst second" in figures


def test_the_cost_of_batches_is_measured_with_one_record_and_with_many_and_set_overrides_rolls(system):
    line = "batch-cost --nodes 1 --set log.roll.ms=3600000 --set log.roll.jitter.ms=0"
    single, full = measure(
        system, line, lambda *both: all(are_positive(one, "records per batch") for one in both)
    )
    assert medians(single, "records per batch") == [1, 1] and min(medians(full, "records per batch")) > 1
    assert (single["segment rolls"]["median"], single["segment rolls"]["baselineMedian"]) == (0, 0)


def test_a_backfill_runs_beside_a_producer_and_a_tail_consumer_and_not_in_the_baseline(system):
    names = ("acknowledged p50", "tail consumer p50", "tail consumer p99, worst second")
    (figures,) = measure(system, "backfill", lambda figures: are_positive(figures, *names))
    assert figures["backfill"]["median"] > 0 and figures["backfill"]["baselineMedian"] is None


def test_a_scrub_is_measured_alone_and_beside_a_producer_and_a_repair_copies_less_than_its_segment(system):
    alone, _, repair = measure(
        system, "scrub", lambda _, beside, __: are_positive(beside, "acknowledged p99")
    )
    assert are_positive(alone, "throughput")
    copied, segment = medians(repair, "bytes")
    assert 0 < copied < segment
