"""Clients that authenticate with SASL, with right and wrong passwords.

    sasl.py --list                                   prints the names of the clients
    sasl.py CLIENT MECHANISM --bootstrap HOST:PORT   runs one

The broker has a listener with PLAIN, SCRAM-SHA-256 and SCRAM-SHA-512, and the PLAIN user admin with the
password secret. A wrong password must cause the client's own error for it, and not a time-out.
"""

import asyncio
import logging
import subprocess
import sys
import time

import confluent_kafka
import confluent_kafka.admin
import kafka
import kafka.errors
from records import PATIENCE_SECONDS

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
ADMIN = ("admin", "secret")


def settings(bootstrap, mechanism, user, password):
    """In the names of librdkafka."""
    return {
        "bootstrap.servers": bootstrap, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
        "sasl.username": user, "sasl.password": password}


def add_user(bootstrap, mechanism, user, password):
    if mechanism == "PLAIN":
        return
    admin = confluent_kafka.admin
    credential = admin.ScramCredentialInfo(admin.ScramMechanism[mechanism.replace("-", "_")], 4096)
    client = admin.AdminClient(settings(bootstrap, "PLAIN", *ADMIN))
    change = admin.UserScramCredentialUpsertion(user, credential, password.encode())
    for done in client.alter_user_scram_credentials([change]).values():
        done.result(PATIENCE_SECONDS)


def kcat(bootstrap, mechanism, user, password, topic):
    options = []
    for name, value in settings(bootstrap, mechanism, user, password).items():
        options += ["-X", f"{name}={value}"]

    def run(arguments, text=None):
        done = subprocess.run(["kcat", *options, *arguments], input=text, capture_output=True, text=True,
                              timeout=PATIENCE_SECONDS)
        if done.returncode != 0 or "authentication error" in done.stderr:
            raise PermissionError(done.stderr)
        return done.stdout

    run(["-L", "-m", "5"])
    run(["-P", "-t", topic], "hello\n")
    return run(["-C", "-t", topic, "-e", "-o", "beginning"]).strip()


def confluent(bootstrap, mechanism, user, password, topic):
    errors = []
    own = settings(bootstrap, mechanism, user, password) | {"error_cb": errors.append}
    producer = confluent_kafka.Producer(own)
    producer.produce(topic, b"hello")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while len(producer) and time.monotonic() < deadline:
        producer.poll(0.1)
        if any(error.code() == confluent_kafka.KafkaError._AUTHENTICATION for error in errors):
            producer.purge()
            raise PermissionError(str(errors[0]))
    consumer = confluent_kafka.Consumer(own | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    message = consumer.poll(PATIENCE_SECONDS)
    consumer.close()
    return message.value().decode()


def kafka_python(bootstrap, mechanism, user, password, topic):
    # This client tries again whatever the broker says, until its time is up; its log has the reason.
    milliseconds = 3000 if "wrong" in (user, password) else PATIENCE_SECONDS * 1000
    own = {
        "bootstrap_servers": bootstrap, "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": mechanism,
        "sasl_plain_username": user, "sasl_plain_password": password}
    lines = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(record.getMessage())
    logging.getLogger("kafka").addHandler(handler)
    try:
        producer = kafka.KafkaProducer(**own, max_block_ms=milliseconds, bootstrap_timeout_ms=milliseconds)
        producer.send(topic, b"hello").get(PATIENCE_SECONDS)
    except kafka.errors.KafkaError as error:
        refusals = [line for line in lines if "SaslAuthenticationFailed" in line]
        raise PermissionError(refusals[0]) if refusals else error
    consumer = kafka.KafkaConsumer(
        topic, **own, auto_offset_reset="earliest", consumer_timeout_ms=PATIENCE_SECONDS * 1000)
    return next(consumer).value.decode()


def aiokafka(bootstrap, mechanism, user, password, topic):
    import aiokafka.errors
    own = {
        "bootstrap_servers": bootstrap, "security_protocol": "SASL_PLAINTEXT", "sasl_mechanism": mechanism,
        "sasl_plain_username": user, "sasl_plain_password": password}
    lines = []
    handler = logging.Handler()
    handler.emit = lambda record: lines.append(record.getMessage())
    logging.getLogger("aiokafka").addHandler(handler)

    async def run():
        producer = aiokafka.AIOKafkaProducer(**own)
        try:
            await producer.start()
            await producer.send_and_wait(topic, b"hello")
        except aiokafka.errors.KafkaError as error:
            refusals = [line for line in lines if "uthentication" in line]
            raise PermissionError(refusals[0]) if refusals else error
        finally:
            await producer.stop()
        consumer = aiokafka.AIOKafkaConsumer(topic, **own, auto_offset_reset="earliest")
        await consumer.start()
        try:
            return (await asyncio.wait_for(consumer.getone(), PATIENCE_SECONDS)).value.decode()
        finally:
            await consumer.stop()

    return asyncio.run(run())


CLIENTS = {"kcat": kcat, "confluent-kafka": confluent, "kafka-python": kafka_python, "aiokafka": aiokafka}


def main(name, mechanism, bootstrap):
    client = CLIENTS[name]
    # kafka-python does not escape what SCRAM reserves in names.
    special = "" if name == "kafka-python" else ",="
    user, password = ADMIN if mechanism == "PLAIN" else (f"{name}{special}", "pass=w,örd")
    add_user(bootstrap, mechanism, user, password)
    topic = f"{name}-{mechanism}"
    found = client(bootstrap, mechanism, user, password, topic)
    assert found == "hello", found
    for wrong in [(user, "wrong"), ("wrong", password)]:
        began = time.monotonic()
        try:
            client(bootstrap, mechanism, *wrong, topic)
        except PermissionError as error:
            print(f"{wrong[0]}: {error}")
            assert "uthentication failed" in str(error), error
            assert time.monotonic() - began < 10, "the error came late"
        else:
            raise AssertionError(f"{wrong} was let in")


if __name__ == "__main__":
    if sys.argv[1:] == ["--list"]:
        print("\n".join(CLIENTS))
    else:
        main(sys.argv[1], sys.argv[2], sys.argv[4])
