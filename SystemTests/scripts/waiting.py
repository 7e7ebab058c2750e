"""How tests and scripts wait for a condition."""

import time
from collections.abc import Callable
from typing import TypeVar

# This limit only ends what hangs, so it is generous.
PATIENCE_SECONDS = 120
# The pause for a condition that does the test's work, or whose moment matters.
SHORT_PAUSE = 0.005

Value = TypeVar("Value")


class TimedOut(AssertionError):
    """A condition has not become true in time."""


def wait_for(
    what: str, condition: Callable[[], Value | None], seconds: float = PATIENCE_SECONDS, pause: float = 0.1
) -> Value:
    """Calls `condition` until its result is true, and returns that result."""
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() >= deadline:
            raise TimedOut(f"timed out after {seconds} s of waiting for: {what}")
        time.sleep(pause)
    return found


def eventually(condition: Callable[[], Value | None]) -> Value:
    """Is `wait_for` without a description, for a condition that explains itself in the traceback."""
    return wait_for("the condition", condition)
