"""A cluster of Kubernetes whose one machine is a guest, with containerd, the kubelet and kube-proxy.

The control plane, DNS and all clients run outside the guest, where they are not emulated.
"""

import hashlib
import io
import json
import subprocess
import tarfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from containers import conda_program
from control_planes import prepare_api_server, tool_environment
from guest_images import CACHE, DISK_FOLDER, GUEST, HOST
from guests import GUEST_SECONDS, Guest
from harness import Finished, System
from scripts.waiting import wait_for

PODS, SERVICES = "10.244.0.0/24", "10.96.0.0/16"
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:1"
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
"""
BRIDGE = {
    "type": "bridge",
    "isGateway": True,
    "hairpinMode": True,
    "ipam": {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]},
}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "cgroupDriver": "cgroupfs",
    "clusterDNS": [HOST],
    "clusterDomain": "cluster.local",
    "authentication": {"x509": {"clientCAFile": "/share/ca.pem"}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "runtimeRequestTimeout": "10m",
    # Changed Secrets and ConfigMaps reach the pods after this time, which is a minute by default.
    "syncFrequency": "20s",
    "localStorageCapacityIsolation": False,
}
# DNS has the usual cache, and knows no other names.
COREFILE = """cluster.local {{
    bind {host}
    kubernetes {{
        kubeconfig {config} test
        ttl 30
    }}
    cache 30
}}
. {{
    bind {host}
    template ANY ANY {{
        rcode NXDOMAIN
    }}
}}
"""


def layer_of(files: Mapping[str, bytes]) -> bytes:
    """A tar archive of executable files."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def write_images(target: Path, images: Mapping[str, tuple[object, list[bytes]]]) -> None:
    """Writes an archive as `docker save` does, from the configuration and the layers of each name."""
    files: dict[str, bytes] = {}

    def add(content: bytes) -> str:
        name = hashlib.sha256(content).hexdigest()
        files[name] = content
        return name

    manifest = []
    for name, (config, layers) in images.items():
        digests = [add(layer) for layer in layers]
        root = {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]}
        description = {"architecture": "amd64", "os": "linux", "config": config, "rootfs": root}
        manifest.append(
            {"Config": add(json.dumps(description).encode()), "RepoTags": [name], "Layers": digests}
        )
    target.write_bytes(layer_of(files | {"manifest.json": json.dumps(manifest).encode()}))


class GuestCluster:
    """`names` are those of the built image. `earlier` gives further names other builds of `dmq`."""

    def __init__(self, system: System, names: list[str], earlier: Mapping[str, Path]) -> None:
        self.system, self.guest = system, Guest(system, "6.1", megabytes=6144)
        self.folder = self.guest.share
        self._volume_count = 0
        self._start_control_plane()
        self._start_machine(names, earlier)
        storage = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
        default = {"storageclass.kubernetes.io/is-default-class": "true"}
        self.create("storage.k8s.io/v1", "StorageClass", {"name": "fast", "annotations": default}, **storage)

    def _start_control_plane(self) -> None:
        folder = self.folder
        options = prepare_api_server(self.system, folder, f"https://{HOST}:6443", HOST, "10.96.0.1")
        self._start("etcd", "--unsafe-no-fsync", f"--data-dir={self.system.new_path('etcd')}")
        self._start(
            "kube-apiserver",
            *options,
            *[f"--kubelet-client-{part}={folder}/client.pem" for part in ("certificate", "key")],
            *[f"--bind-address={HOST}", f"--advertise-address={HOST}"],
            f"--service-cluster-ip-range={SERVICES}",
            "--kubelet-preferred-address-types=InternalIP",
        )
        self.wait_until("kubectl get namespace default")
        common = [f"--kubeconfig={folder}/config", "--leader-elect=false", "--secure-port=0"]
        patient = ["--node-monitor-grace-period=10m", "--pvclaimbinder-sync-period=2s"]
        self._start("kube-controller-manager", *common, *patient, f"--root-ca-file={folder}/ca.pem")
        self._start("kube-scheduler", *common, "--pod-max-in-unschedulable-pods-duration=10s")
        (folder / "Corefile").write_text(COREFILE.format(host=HOST, config=folder / "config"))
        self._start("coredns", "-conf", folder / "Corefile")

        # The test's own clients then reach pods and Services by the names that nodes advertise.
        (folder / "resolv.conf").write_text(f"nameserver {HOST}\nsearch cluster.local\noptions ndots:5\n")
        subprocess.run(["mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf"], check=True)
        for network in (PODS, SERVICES):
            subprocess.run(["ip", "route", "replace", network, "via", GUEST], check=True)

    def _start(self, program: str, *options: object) -> None:
        self.system.start(program, conda_program(program), *options)

    def _write_images(self, names: list[str], earlier: Mapping[str, Path]) -> None:
        with tarfile.open(CACHE / "packages/image.tar") as archive:

            def read(name: str) -> bytes:
                file = archive.extractfile(name)
                assert file
                return file.read()

            (manifest,) = json.loads(read("manifest.json"))
            config, layers = json.loads(read(manifest["Config"]))["config"], [read(manifest["Layers"][0])]
        images = {name: (config, layers) for name in names}
        for name, program in earlier.items():
            packed = self.system.new_path("dmq")
            subprocess.run(["strip", "--strip-debug", "-o", packed, program], check=True)
            subprocess.run(
                ["patchelf", "--force-rpath", "--set-rpath", "/opt/dmq/lib/dmq", packed], check=True
            )
            images[name] = (config, [*layers, layer_of({"opt/dmq/bin/dmq": packed.read_bytes()})])
        sleep = layer_of({"sleep": (DISK_FOLDER / "busybox").read_bytes()})
        images["docker.io/library/pause:1"] = ({"Entrypoint": ["/sleep", "2000000000"]}, [sleep])
        write_images(self.folder / "images.tar", images)

    def _start_machine(self, names: list[str], earlier: Mapping[str, Path]) -> None:
        guest = self.guest
        self._write_images(names, earlier)
        guest.write("/etc/containerd/config.toml", CONTAINERD)
        network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [BRIDGE]}
        guest.write("/etc/cni/net.d/pods.conflist", json.dumps(network))
        (self.folder / "kubelet.json").write_text(json.dumps(KUBELET))
        programs = " ".join(guest.offer(conda_program(name)) for name in ("kubelet", "kube-proxy"))
        guest.run(f"""
            modprobe --all overlay br_netfilter nf_conntrack
            sysctl --quiet net.ipv4.ip_forward=1
            systemctl start containerd
            ctr --namespace k8s.io images import /share/images.tar
            install {programs} /usr/local/bin
            systemd-run --unit kubelet kubelet --config /share/kubelet.json --kubeconfig /share/config \\
                --node-ip {GUEST} --housekeeping-interval 120s --node-labels topology.kubernetes.io/zone=a
            systemd-run --unit kube-proxy kube-proxy --kubeconfig /share/config --cluster-cidr {PODS} \\
                --iptables-sync-period 10m --conntrack-max-per-core 0
        """)
        self.wait_until("kubectl wait --for=condition=Ready node/guest --timeout=0")

    def attempt(self, script: str, folder: Path | None = None) -> Finished:
        """Runs commands of bash that can call dmq, helm and kubectl, which know only this cluster."""
        variables = tool_environment(self.system.folder, self.folder, self.system.dmq)
        alone = ["env", "--ignore-environment", "--chdir", folder or self.system.folder, *variables]
        return self.system.run(*alone, "bash", "-eo", "pipefail", "-c", script, seconds=GUEST_SECONDS)

    def run(self, script: str, folder: Path | None = None) -> str:
        finished = self.attempt(script, folder)
        assert finished.status == 0, finished.output
        return finished.output

    def wait_until(self, script: str) -> None:
        wait_for(script, lambda: self.attempt(script).status == 0, GUEST_SECONDS, pause=3)

    def create(self, version: str, kind: str, metadata: object, **fields: Any) -> None:
        file = self.system.new_path("object.json")
        file.write_text(json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, **fields}))
        self.run(f"kubectl create --filename {file}")

    def provide_volumes(self, count: int) -> None:
        """Adds empty volumes, which are folders of the guest."""
        for _ in range(count):
            self._volume_count += 1
            name = f"volume-{self._volume_count}"
            self.guest.run(f"mkdir /srv/{name}")
            place = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["guest"]}
            spec = {
                "capacity": {"storage": "500Gi"},
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": "fast",
                "local": {"path": f"/srv/{name}"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [place]}]}},
            }
            self.create("v1", "PersistentVolume", {"name": name}, spec=spec)
