"""How tests and scripts wait for a condition."""

import time
from collections.abc import Callable
from typing import TypeVar

# This limit only ends what hangs, so it is generous.
PATIENCE_SECONDS = 120
# The pause for a condition that does the test's work, or whose moment matters.
SHORT_PAUSE = 0.005
_USUAL_PAUSE = 0.1
_LONGEST_PAUSE = 0.5

Value = TypeVar("Value")


class TimedOut(AssertionError):
    """A condition has not become true in time."""


def wait_for(
    what: str,
    condition: Callable[[], Value | None],
    seconds: float = PATIENCE_SECONDS,
    pause: float | None = None,
) -> Value:
    """Calls `condition` until its result is true, and returns that result.

    Without `pause`, the pauses grow during a long wait, because many conditions start a process.
    """
    start = time.monotonic()
    while not (found := condition()):
        waited = time.monotonic() - start
        if waited >= seconds:
            raise TimedOut(f"timed out after {seconds} s of waiting for: {what}")
        time.sleep(min(max(_USUAL_PAUSE, waited / 4), _LONGEST_PAUSE) if pause is None else pause)
    return found


def eventually(condition: Callable[[], Value | None]) -> Value:
    """Is `wait_for` without a description, for a condition that explains itself in the traceback."""
    return wait_for("the condition", condition)
