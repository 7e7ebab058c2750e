"""Runs commands with their output in files, and ends all that they leave behind."""

import contextlib
import os
import signal
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

LOGS = Path(".build/test-logs")

# The status of a command that was ended at its time limit, as timeout(1) has it.
TIMED_OUT = 124


class Cancelled(Exception):
    """The run was interrupted, or stopped at a failure."""


@dataclass(frozen=True)
class Usage:
    """What a command has cost, with the children that it has waited for."""

    activity: str
    name: str
    seconds: float
    cpu_seconds: float


usages: list[Usage] = []

# Reentrant, because a signal handler may interrupt the main thread while that holds it.
_lock = threading.RLock()
_running: set[int] = set()
_cancelled = threading.Event()


def prepare() -> None:
    """Makes the folder of logs, and lets signals cancel the commands."""
    LOGS.mkdir(parents=True, exist_ok=True)
    # The commands have process groups of their own, which a terminal's signals do not reach.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: cancel_all())


def run(
    command: Sequence[str | Path],
    log: Path,
    *,
    activity: str,
    environment: Mapping[str, str] | None = None,
    is_background: bool = False,
    time_limit: float | None = None,
) -> int:
    """Returns the exit status, or minus the signal that ended the command.

    A background command gets only the processor time that others leave. The profile of the run adds up
    the commands of each activity.
    """
    # A scheduling class, because SwiftPM would reset a nice value.
    prefix = ["chrt", "--idle", "0"] if is_background else []
    with _lock, log.open("wb") as output:
        if _cancelled.is_set():
            raise Cancelled
        # A process group but no session: with automatic grouping, priorities count only within a session.
        process = subprocess.Popen(
            [*prefix, *command],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            env={**os.environ, **(environment or {})},
            process_group=0,
        )
        _running.add(process.pid)
    start = time.monotonic()
    try:
        status, cpu_seconds = _wait(process, time_limit)
        usages.append(Usage(activity, log.stem, time.monotonic() - start, cpu_seconds))
    except subprocess.TimeoutExpired:
        status = TIMED_OUT
        # pytest starts brokers in groups of their own, and ends them if it gets the time.
        _signal_group(process.pid, signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(30)
    finally:
        with _lock:
            # A test that crashes does not stop the brokers that it has started.
            _signal_group(process.pid, signal.SIGKILL)
            _running.discard(process.pid)
        process.wait()
    if _cancelled.is_set():
        raise Cancelled
    return status


def _wait(process: subprocess.Popen[bytes], time_limit: float | None) -> tuple[int, float]:
    """Like Popen.wait, but also returns the CPU seconds."""
    start = time.monotonic()
    while True:
        ended, status, usage = os.wait4(process.pid, os.WNOHANG)
        if ended:
            process.returncode = os.waitstatus_to_exitcode(status)
            return process.returncode, usage.ru_utime + usage.ru_stime
        if time_limit is not None and time.monotonic() - start > time_limit:
            raise subprocess.TimeoutExpired(process.args, time_limit)
        time.sleep(0.02)


def cancel_all() -> None:
    """Interrupts the running commands. They and all later ones raise Cancelled."""
    with _lock:
        _cancelled.set()
        for group in _running:
            # SwiftPM and pytest end their own children on SIGINT.
            _signal_group(group, signal.SIGINT)


def _signal_group(group: int, number: signal.Signals) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, number)


def describe_status(status: int) -> str:
    if status == TIMED_OUT:
        return "was ended at its time limit"
    if status < 0:
        return f"was ended by {signal.Signals(-status).name}"
    return f"ended with status {status}"


def read_log(log: Path) -> list[str]:
    return log.read_text(encoding="utf-8", errors="replace").splitlines()
