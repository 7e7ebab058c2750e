"""`dmq cluster format` gives log directories to a cluster."""

import json

from commands import dmq

IDS = ["JEXY6aqzQY-32P5TStzaFg", "MvDxzVmcRsaTz33bUuRU6A", "07R5amHmR32VDA6jHkGbTA"]


def test_a_directory_is_given_to_one_cluster_and_refused_to_another(system):
    command = "cluster format --data-dir data --json --cluster-id"
    cluster = json.loads(dmq(system, f"{command} NEW"))["clusterID"]
    assert len(cluster) == 22
    assert json.loads(dmq(system, f"{command}={cluster}"))["clusterID"] == cluster
    assert f"belongs to cluster {cluster}" in dmq(system, f"{command} another", status=1)
    invalid = system.run(system.dmq, "cluster", "format", "--data-dir", system.folder / "data", "-t", "a b")
    assert invalid.status != 0 and "NEW draws one" in invalid.output


def test_an_operator_gives_the_ids_of_the_cluster_and_of_each_directory(system):
    def format_with(ids, options="--set node.id=4", status=0):
        named = " ".join(f"--directory-id {one}" for one in ids)
        return dmq(system, f"cluster format --data-dir one,two {named} {options}", status=status)

    def written():
        files = [system.folder / name / "meta.properties" for name in ("one", "two")]
        return [sorted(line for line in file.read_text().splitlines() if ".id=" in line) for file in files]

    expected = [[r"cluster.id=prod.eu\:1", f"directory.id={one}", "node.id=4"] for one in IDS[:2]]
    assert format_with(IDS[:2], "-t prod.eu:1 --set node.id=4").startswith("cluster prod.eu:1, node 4\n")
    assert written() == expected
    format_with(IDS[:1])
    assert f"has the ID {IDS[0]} already" in format_with(IDS[1:2], status=1)
    for wrong in ("x", "AAAAAAAAAAAAAAAAAAAAAQ"):
        format_with([wrong], status=2)
    assert "log.dirs has no directory for it" in format_with(IDS, status=2)
    assert written() == expected
