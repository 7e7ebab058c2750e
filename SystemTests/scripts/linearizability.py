"""Whether what clients were told of keys and leases can have been so: a check of linearizability.

An operation is (begin, end, apply): `apply(state)` gives the state after it, or None when it cannot have ended as it
did in that state. An end of None means that it is unknown whether it took effect. The check looks for an order in
which the operations could have run one after the other, each between its begin and its end (Wing and Gong), and
tries nothing twice (Lowe).

Versions and tokens only grow. After a change whose answer was lost the number is None: greater than the floor.
"""

INFINITY = float("inf")


# Each takes some 200 bytes.
ATTEMPT_COUNT = 1_000_000


def holds(history, state):
    """Whether some order explains the history; None when that would take too long to find out."""
    ordered = sorted(history, key=lambda operation: (INFINITY if operation[1] is None else operation[1], operation[0]))
    tried = set()
    pending = [(0, state)]
    everything = [1 << number for number in range(len(ordered))]
    while pending:
        attempt = pending.pop()
        if attempt in tried:
            continue
        tried.add(attempt)
        if len(tried) > ATTEMPT_COUNT:
            return None
        done, state = attempt
        first = next((number for number, bit in enumerate(everything) if not done & bit), None)
        if first is None or ordered[first][1] is None:
            return True
        limit = ordered[first][1]
        # The one that ended first is tried first: it comes out of the list last.
        for number in range(len(ordered) - 1, first - 1, -1):
            if done & everything[number] or ordered[number][0] > limit:
                continue
            after = ordered[number][2](state)
            if after is not None:
                pending.append((done | everything[number], after))
    return False


def seen(number, floor, value):
    """The floor after `value` was seen, or None when it cannot be that."""
    if number == value or (number is None and value > floor):
        return max(floor, value)
    return None


# A key is (value, version, floor); one that is not there has no value and version 0.
NO_KEY = (None, 0, 0)


def read(found):
    """Of a pair of value and version, or None."""

    def apply(state):
        value, version, floor = state
        if found is None:
            return state if value is None else None
        if value != found[0] or (floor := seen(version, floor, found[1])) is None:
            return None
        return value, found[1], floor

    return apply


def put(new, expected, outcome):
    """`outcome` is the new version, "conflict", or None when the answer was lost."""

    def apply(state):
        _, version, floor = state
        if outcome == "conflict":
            return None if version == expected else state
        if expected is not None and (floor := seen(version, floor, expected)) is None:
            return None
        if outcome is None:
            return new, None, floor
        return (new, outcome, outcome) if outcome > floor else None

    return apply


def delete(outcome):
    """`outcome` is the version that was deleted, "absent", or None when the answer was lost."""

    def apply(state):
        value, version, floor = state
        if outcome == "absent":
            return state if value is None else None
        if value is None or (outcome is not None and (floor := seen(version, floor, outcome)) is None):
            return None
        return None, 0, floor

    return apply


# A lease is (holder, token, floor).
FREE = (None, 0, 0)


def acquire(session, outcome):
    """`outcome` is the token, "held" by another, or None when the answer was lost."""

    def apply(state):
        holder, token, floor = state
        if outcome == "held":
            return state if holder not in (None, session) else None
        if holder is None:
            if outcome is not None and outcome <= floor:
                return None
            return session, outcome, floor if outcome is None else outcome
        if holder != session or outcome is None or (floor := seen(token, floor, outcome)) is None:
            return None
        return holder, outcome, floor

    return apply


def release(session, was_held):
    """`was_held` is None when the answer was lost."""

    def apply(state):
        if state[0] != session:
            return state if was_held is False else None
        return None if was_held is False else (None, 0, state[2])

    return apply


def end(session):
    """The session has ended, and with it its lease."""
    return lambda state: (None, 0, state[2]) if state[0] == session else state


# A topic is its ID, None where there is none, and the IDs that are gone for good.
NO_TOPIC = (None, frozenset())
# The topic exists, and its ID was not returned to a client.
SOME = "some"


def get_topic(found):
    """Of an ID, or None."""

    def apply(state):
        topic, gone = state
        if found is None:
            return state if topic is None else None
        return (found, gone) if topic in (SOME, found) and found not in gone else None

    return apply


def create_topic(outcome):
    """`outcome` is "made", "exists", or None when the answer was lost."""

    def apply(state):
        topic, gone = state
        if outcome == "exists":
            return None if topic is None else state
        if topic is None:
            return SOME, gone
        return None if outcome == "made" else state

    return apply


def delete_topic(outcome):
    """`outcome` is the ID that is gone, "absent", or None when the answer was lost."""

    def apply(state):
        topic, gone = state
        if outcome == "absent":
            return state if topic is None else None
        if outcome is None:
            return None, gone if topic in (None, SOME) else gone | {topic}
        return (None, gone | {outcome}) if topic in (SOME, outcome) and outcome not in gone else None

    return apply


def canaries():
    """Histories that must be refused, each beside one that is nearly the same and good."""
    one, two = (0, 1, put("a", None, 5)), (2, 3, put("b", None, 6))
    assert holds([one, two, (4, 5, read(("b", 6)))], NO_KEY)
    assert not holds([one, two, (4, 5, read(("a", 5)))], NO_KEY), "a stale read goes unseen"
    assert holds([(0, None, put("a", None, None)), (1, 2, read(None)), (3, 4, read(("a", 9)))], NO_KEY)
    assert not holds([(3, None, put("a", None, None)), (1, 2, read(("a", 9)))], NO_KEY), "an effect before its cause"
    assert not holds([one, (2, 9, put("b", 5, 6)), (2, 9, put("c", 5, 7))], NO_KEY), "one version is replaced twice"
    taken, again = (0, 1, acquire("x", 5)), (4, 6, acquire("y", 7))
    assert holds([taken, (5, None, end("x")), again], FREE)
    assert not holds([taken, (7, None, end("x")), again], FREE), "two sessions hold one lease"
    assert not holds([taken, (2, 3, release("x", True)), (4, 6, acquire("y", 4))], FREE), "a token shrinks"
    made, deleted = (0, 1, create_topic("made")), (2, 3, delete_topic("a"))
    assert holds([made, deleted, (2, 4, get_topic("a")), (5, 6, get_topic(None))], NO_TOPIC)
    assert not holds([made, (2, 3, get_topic(None))], NO_TOPIC), "a topic that was made is not seen"
    assert not holds([made, deleted, (4, 5, get_topic("a"))], NO_TOPIC), "a topic that is gone is seen"
