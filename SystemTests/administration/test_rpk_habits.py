"""What users of rpk type is accepted, or answered with dmq's spelling."""

from commands import dmq


def test_commands_that_mean_the_same_are_accepted(system):
    address = system.broker().address
    dmq(system, f"topic produce consume --brokers {address}", b"hello\n")
    assert dmq(system, f"topic -X brokers={address} consume consume -o start --num 1") == "hello\n"
    for line in ("cluster info", "cluster metadata", "redpanda admin brokers list"):
        assert address in dmq(system, f"--brokers={address} {line}")
    assert "usage: dmq produce" in dmq(system, "help topic produce")


def test_others_are_pointed_to(system):
    address = system.broker().address
    for line, pointer in {
        "group seek g --to start": "dmq group reset-offsets",
        "topic add-partitions t --num 2": "--partitions TOTAL",
        "topic trim-prefix t -o 5": "--before-offset",
        "security user create bob": "dmq user add",
        "cluster config get x": "dmq config",
        "topic list --user bob": "dmq profile create",
        "topic list -X tls.ca=ca.pem": "ssl.ca.location with -X security.protocol=SSL",
        "topic consume t -o :end": "--exit",
    }.items():
        assert pointer in dmq(system, f"{line} -b {address}", status=2)
