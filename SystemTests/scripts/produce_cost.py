"""Measures brokers under the load of librdkafka's performance example: 1 KiB records, 6 partitions.

replication   three nodes with three replicas, beside one node
durability    synced beside page-cache durability, by acks, batch size and number of producers
builds        this build beside the one of --other

The two sides run alternately, each run on new nodes. Prints medians, and the median of the ratios of neighbouring runs.
"with disk" adds the CPU time of writing what the nodes have left in the page cache, which the kernel would do later.
"""

import argparse
import glob
import itertools
import mmap
import os
import statistics
import subprocess
import tempfile
import time
from dataclasses import dataclass, replace

from brokers import ScriptCluster
from hostile import memory_kilobytes
from monitoring_cost import cpu_seconds, create

TOPIC = "benchmark"
BATCHES = {"1 MB": 1_000_000, "16 KiB": 16_384}


@dataclass(frozen=True)
class Setup:
    program: str
    nodes: int = 1
    durability: str = "synced"
    acks: int = -1
    batch_bytes: int = BATCHES["1 MB"]
    producers: int = 1


def touch_memory(byte_count):
    """Has the host of a virtual machine back memory for the page cache, as dmq-bench does, while the result is kept."""
    block = 2 << 20
    memory = mmap.mmap(-1, byte_count, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE)
    for start in range(mmap.PAGESIZE, byte_count, block):
        memory.madvise(mmap.MADV_DONTNEED, start, block - mmap.PAGESIZE)
    return memory


def produce(setup, cluster, client, count):
    share = count // setup.producers
    # linger.ms is the library's default. The example sets a second, for which the last batch would wait.
    command = [
        client, "-P", "-b", cluster.bootstrap, "-t", TOPIC, "-s", "1024", "-c", str(share), "-a", str(setup.acks),
        "-X", "linger.ms=5", "-X", f"batch.size={setup.batch_bytes}"]
    processes = [
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        for _ in range(setup.producers)]
    for process in processes:
        output = process.communicate()[0]
        # The example exits with 1 if an event is left in its queue, which it takes for an undelivered record.
        assert process.returncode in (0, 1) and f" {share} delivered" in output, output


def write_back(directory):
    """Syncs all segments, and returns the CPU seconds that it took."""
    paths = glob.glob(os.path.join(glob.escape(directory), "*", "**", "*.log"), recursive=True)
    began = time.process_time()
    for path in paths:
        with open(path, "rb") as segment:
            os.fdatasync(segment)
    return time.process_time() - began


def measure(setup, options):
    """Returns records per second, and of all nodes: CPU seconds, the same with write-back, and peak MiB."""
    with tempfile.TemporaryDirectory(dir=options.directory) as directory:
        settings = [f"dmq.ack.durability={setup.durability}", "dmq.log.level=error", *options.set]
        cluster = ScriptCluster(setup.program, directory, settings, setup.nodes)
        create(cluster, [TOPIC], 6)
        produce(replace(setup, producers=1), cluster, options.client, options.records // 16)
        os.sync()
        used, began = sum(map(cpu_seconds, cluster.brokers)), time.monotonic()
        produce(setup, cluster, options.client, options.records)
        rate = options.records / (time.monotonic() - began)
        seconds = sum(map(cpu_seconds, cluster.brokers)) - used
        result = (
            rate, seconds, seconds + write_back(directory),
            sum(memory_kilobytes(broker.process.pid, "VmHWM") for broker in cluster.brokers) / 1024)
        cluster.kill_all()
    return result


def compare(title, setup, baseline, options):
    runs = [(measure(setup, options), measure(baseline, options)) for _ in range(options.repeat)]
    print(title)
    for column, (name, digits) in enumerate([("records/s", 0), ("CPU s", 2), ("with disk", 2), ("peak MiB", 0)]):
        own, other = (statistics.median(run[side][column] for run in runs) for side in (0, 1))
        ratio = statistics.median(first[column] / second[column] for first, second in runs)
        print(f"  {name:10} {own:10,.{digits}f} {other:10,.{digits}f} {ratio:6.2f}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("comparison", choices=["replication", "durability", "builds"])
    parser.add_argument("--program", required=True, help="dmq")
    parser.add_argument("--client", required=True, help="rdkafka_performance")
    parser.add_argument("--other", help="another build of dmq")
    parser.add_argument("--directory", default="/var/tmp", help="on the disk to measure")
    parser.add_argument("--records", type=int, default=500_000)
    parser.add_argument("--repeat", type=int, default=5)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a setting of all nodes")
    options = parser.parse_args()
    if options.comparison == "builds" and not options.other:
        parser.error("builds needs --other")
    single = Setup(options.program)
    with touch_memory(options.records * 1024 * 8):
        if options.comparison == "replication":
            compare("three nodes, one node", replace(single, nodes=3), single, options)
        elif options.comparison == "builds":
            for name, size in BATCHES.items():
                setup = replace(single, batch_bytes=size)
                compare(f"this build, other build: {name}", setup, replace(setup, program=options.other), options)
        else:
            for acks, (name, size), producers in itertools.product([-1, 1], BATCHES.items(), [1, 100]):
                setup = replace(single, acks=acks, batch_bytes=size, producers=producers)
                title = f"synced, page cache: acks={acks}, {name}, producers: {producers}"
                compare(title, setup, replace(setup, durability="page-cache"), options)


if __name__ == "__main__":
    main()
