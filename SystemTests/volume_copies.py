"""Takes snapshots of the disks of nodes, and detaches them."""

import signal
import subprocess
from collections.abc import Mapping
from pathlib import Path

from clusters import Cluster, Settings
from harness import Finished, suspend


def copy_volumes(cluster: Cluster, targets: Mapping[int, Path]) -> None:
    """Like snapshots of the nodes' disks at one moment. A later one could have a commit that most lack."""
    processes = [cluster.running[node] for node in targets]
    suspend(*processes)
    for node, target in targets.items():
        target.parent.mkdir(exist_ok=True)
        subprocess.run(["cp", "-a", cluster.data(node), target], check=True)
    for process in processes:
        process.send_signal(signal.SIGCONT)


def copy_volume(cluster: Cluster, node: int, target: Path) -> None:
    copy_volumes(cluster, {node: target})


def detach(cluster: Cluster, node: int, *words: object, settings: Settings | None = None) -> Finished:
    own = {**cluster.settings_of(node), "log.dirs": cluster.data(node), **(settings or {})}
    options = [f"--set={key}={value}" for key, value in own.items()]
    return cluster.system.run(cluster.system.dmq, "cluster", "detach", *options, *words)
