"""Creates topics in a cluster whose controller may change, as it does on a busy machine.

A controller that loses its office refuses its open commands with NOT_CONTROLLER. Kafka's Java client repeats
them by itself. librdkafka leaves that to its caller.
"""

import time
from typing import Any

from confluent_kafka import KafkaError

_PATIENCE_SECONDS = 120


def create_topics(admin: Any, *topics: Any) -> None:
    """Takes an AdminClient and instances of NewTopic. Raises the first other error."""
    deadline = time.monotonic() + _PATIENCE_SECONDS
    missing, is_repeated = list(topics), False
    while missing:
        futures, refused = admin.create_topics(missing), []
        for topic in missing:
            error = futures[topic.topic].exception(_PATIENCE_SECONDS)
            code = error and error.args[0].code()
            if code == KafkaError.NOT_CONTROLLER and time.monotonic() < deadline:
                refused.append(topic)
            # The next controller may have committed the refused command.
            elif error and not (is_repeated and code == KafkaError.TOPIC_ALREADY_EXISTS):
                raise error
        missing, is_repeated = refused, True
