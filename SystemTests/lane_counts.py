"""How many lanes the nodes of a test get, unless their settings name a number."""

import hashlib

# A test gets one of these. Most are small, because five tests share a few cores, and each lane is a thread.
COUNTS = (1, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3, 5, 8, 8, 16)


def lane_count(test: str) -> int:
    """Depends only on the name, so that a failure repeats."""
    return COUNTS[hashlib.sha256(test.encode()).digest()[0] % len(COUNTS)]
