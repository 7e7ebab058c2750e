"""Runs the commands of the operations manual as they are printed: manual.py --program DMQ --directory D [PAGE ...].

A page's blocks that begin with ```sh are run one after the other in one shell. Ports, and the addresses of other
machines, become free ones of this machine; /etc/dmq and /var/lib/dmq become folders below D. Functions of the shell do
what a test cannot:

    systemctl       runs the command of the package's unit, or ends it
    dmq server, dmq up      run in the background; the next command waits until they serve clients
    dmq consume     is ended after a second, or as a member of a group after its first records
    dmq cluster health      is repeated until it finds no problem
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import threading

from ports import free_port, reserve
from waiting import PATIENCE_SECONDS

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../..")

FUNCTIONS = r"""
set -e
export TMPDIR=$PWD
trap 'kill $(cat *.pid) 2>/dev/null; wait' EXIT

begin() {
    local name=$1
    shift
    : > "$name.log"
    env "$@" >> "$name.log" 2>&1 &
    echo $! > "$name.pid"
}

# in_background NAME COMMAND...: returns when the command has printed that it serves clients.
in_background() {
    local name=$1
    begin "$@"
    for _ in $(seq 600); do
        if grep -qE "data in|^ *try" "$name.log"; then return; fi
        if ! kill -0 "$(cat "$name.pid")" 2>/dev/null; then break; fi
        sleep 0.05
    done
    cat "$name.log"
    echo "$* does not start"
    return 1
}

dmq() {
    case " $* " in
    *" --check "*) command dmq "$@" ;;
    " server ") in_background server dmq server --listen 127.0.0.1:PORT0 ;;
    " server "*) in_background server dmq "$@" ;;
    " up "*) in_background up dmq "$@" --port PORT3 ;;
    *" --exit "* | *" -e "*) command dmq "$@" ;;
    " cluster health ") until command dmq "$@"; do sleep 0.2; done ;;
    " consume "*" --group "*)
        env dmq "$@" > group.log &
        until [ -s group.log ]; do sleep 0.05; done
        kill $!
        wait $!
        ;;
    " consume "*) timeout --signal=INT 1 dmq "$@" || [ $? = 124 ] ;;
    *) command dmq "$@" ;;
    esac
}

# The package's service on the machine whose settings and data are in the folder $machine.
systemctl() {
    local command=$1
    [ "$2" = dmq ]
    if [ "$command" != start ]; then
        kill "$(cat "$machine.pid")"
        wait "$(cat "$machine.pid")"
    fi
    # As systemd, it does not wait until the broker serves clients.
    if [ "$command" != stop ]; then
        begin "$machine" dmq server --config "$machine/etc/server.properties"
    fi
}

# install MACHINE ADDRESS: what the package does on a new machine.
install() {
    machine=$1
    mkdir -p "$machine/etc" "$machine/data"
    command dmq server --print-config --set "log.dirs=$PWD/$machine/data" \
        --set "listeners=PLAINTEXT://$2" > "$machine/etc/server.properties"
    in_background "$machine" dmq server --config "$machine/etc/server.properties"
}
"""

# What there is before the first command of a page, and what is checked after the last one.
PAGES = {
    "reference/installation": ("install machine1 127.0.0.1:PORT0", ""),
    "reference/quotas": ("dmq server", ""),
    "reference/queues": ("", ""),
    "reference/schemas": ("dmq server", ""),
    "reference/disks": ("""
        mkdir disk1 disk2
        dmq server --listen 127.0.0.1:PORT0 --set log.dirs=$PWD/disk1,$PWD/disk2/dmq
        seq 1000 | dmq produce events
        """, """
        while [ ! -d disk2/dmq/events-0 ]; do sleep 0.1; done
        """),
    "reference/troubleshooting": ("dmq server; seq 2000 | dmq produce events --batch 1KiB", ""),
    "reference/upgrades": ("install machine1 127.0.0.1:PORT0", ""),
    "../README": ("", ""),
    "reference/replication": ("dmq server --listen 127.0.0.1:PORT0 --set dmq.new.cluster.features=kafka-3.9", ""),
    "reference/moving-from-kafka": (f"""
        cp -r '{ROOT}/Tests/FormatTests/Golden/kafka-3.9' kafka
        rm kafka/expected.json
        printf '%s\\n' node.id=1 process.roles=broker,controller log.dirs=kafka log.retention.ms=-1 \\
            listeners=PLAINTEXT://127.0.0.1:PORT0,CONTROLLER://127.0.0.1:PORT2 num.io.threads=8 \\
            controller.listener.names=CONTROLLER controller.quorum.voters=1@127.0.0.1:PORT2 > server.properties
        in_background new1 dmq server --listen 127.0.0.1:PORT1 --set log.retention.ms=-1
        """, """
        for port in PORT0 PORT1; do
            dmq consume golden-zstd --exit --bootstrap 127.0.0.1:$port > $port.records
        done
        [ -s PORT0.records ]
        cmp PORT0.records PORT1.records
        dmq cluster features | grep -E '^metadata.version +21 '
        """),
    "reference/clusters": ("""
        install machine1 127.0.0.1:PORT0
        seq 10 | dmq produce events
        install machine2 127.0.0.1:PORT1
        install machine3 127.0.0.1:PORT2
        """, """
        [ "$(dmq consume events --exit --bootstrap 127.0.0.1:PORT0 | sort -n | tail -n 1)" = 10 ]
        """),
}


def commands(page):
    """The blocks of a page. One that is for several machines is there once for each."""
    with open(f"{ROOT}/docs/{page}.md", encoding="utf-8") as file:
        for block in re.findall(r"^```sh\n(.*?)^```$", file.read(), re.DOTALL | re.MULTILINE):
            if block.startswith("tools/"):
                continue
            machines = re.match(r"# on 10\.0\.0\.(\d)(?:, then on 10\.0\.0\.(\d) with id=(\d))?\n", block)
            if not machines:
                yield None, block
                continue
            yield machines[1], block
            if machines[2]:
                assert f"\nid={machines[1]}\n" in block
                yield machines[2], block.replace(f"\nid={machines[1]}\n", f"\nid={machines[3]}\n")


def adapted(block):
    """A block with the folders and addresses of the test."""
    for path, other in {"/var/lib/dmq": "$machine/data", "/etc/dmq": "$machine/etc", "/disk2": "$PWD/disk2"}.items():
        block = block.replace(path, other)
    block = block.replace("/var/lib/kafka/data", "kafka").replace("/backup/", "backup-")
    for host, number in {"localhost": 0, "kafka1": 0, "new1": 1}.items():
        block = block.replace(f"{host}:9092", f"127.0.0.1:PORT{number}")
    # Machines, and the nodes of dmq up, differ by their ports here.
    for number in range(3):
        block = block.replace(f"10.0.0.{number + 1}:9092", f"127.0.0.1:PORT{number}")
        block = block.replace(f"127.0.0.1:{19092 + number}", f"127.0.0.1:PORT{number + 3}")
    block = block.replace("10.0.0.$id:9092", "127.0.0.1:$((PORT0 + id - 1))").replace("127.0.0.1:9092", "127.0.0.1:PORT0")
    assert not re.search(r"^[^#]*10\.0\.0\.", block, re.MULTILINE), block
    return block


def script(page, ports):
    before, after = PAGES[page]
    blocks = [f"machine=machine{machine or 1}\n{adapted(block)}" for machine, block in commands(page)]
    assert blocks, f"docs/{page}.md has no commands"
    text = "\n".join([FUNCTIONS, before, *blocks, after])
    for number, port in enumerate(ports):
        text = text.replace(f"PORT{number}", str(port))
    return text


def run(options, page, ports, failures):
    directory = f"{options.directory}/{os.path.basename(page)}"
    os.makedirs(directory)
    programs = os.path.dirname(options.program)
    environment = dict(
        os.environ, DMQ_BOOTSTRAP=f"127.0.0.1:{ports[0]}", PATH=f"{programs}:{os.environ['PATH']}")
    with open(f"{directory}/output", "w+", encoding="utf-8") as output:
        done = subprocess.run(
            ["bash", "-x", "-c", script(page, ports)], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
            stdout=output, stderr=subprocess.STDOUT, timeout=4 * PATIENCE_SECONDS, check=False)
        if done.returncode != 0:
            output.seek(0)
            failures.append(f"docs/{page}.md: status {done.returncode}\n{output.read()[-4000:]}")


def free_ports():
    """Six ports in a row."""
    while True:
        ports = range(free_port(), 2 ** 16)[:6]
        if all(reserve(port) for port in ports[1:]):
            return ports


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    parser.add_argument("pages", nargs="*", default=list(PAGES))
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    failures = []
    threading.excepthook = lambda raised: failures.append(f"{raised.thread.name}: {str(raised.exc_value)[-200:]}")
    threads = [
        threading.Thread(name=page, target=run, args=[options, page, free_ports(), failures], daemon=True)
        for page in options.pages]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    print("\n".join(failures))
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
