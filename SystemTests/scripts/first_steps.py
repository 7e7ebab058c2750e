"""Runs the commands under "First steps" in docs/reference/security.md as they are printed: first_steps.py --program DMQ --directory D.

Only the port is another one. Then alice may write to the topic, and nothing else."""

import argparse
import os
import re
import subprocess

from ports import free_port
from waiting import PATIENCE_SECONDS

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/reference/security.md")

CHECKS = """
trap 'kill %1; wait %1' EXIT
sed "s/=admin/=alice/; s/$(cat admin.txt)/$(cat alice.txt)/" admin.properties > alice.properties
export DMQ_CONFIG=alice.properties
echo hello | dmq produce events
if dmq topic create others; then echo "alice may create topics"; exit 1; fi
if dmq consume events --exit; then echo "alice may read"; exit 1; fi
DMQ_CONFIG=admin.properties dmq consume events --exit | grep -x hello
"""


def run(options):
    with open(PAGE, encoding="utf-8") as file:
        commands = re.search(r"## First steps\n.*?```sh\n(.*?)```", file.read(), re.DOTALL)[1]
    port = str(free_port())
    assert "9092" in commands
    os.makedirs(options.directory)
    environment = dict(
        os.environ, DMQ_BOOTSTRAP=f"127.0.0.1:{port}", PATH=os.path.dirname(options.program) + ":" + os.environ["PATH"])
    script = "set -e\n" + commands.replace("9092", port) + CHECKS
    subprocess.run(
        ["bash", "-c", script], cwd=options.directory, env=environment, check=True, timeout=PATIENCE_SECONDS)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--program", required=True)
    parser.add_argument("--directory", required=True)
    run(parser.parse_args())
