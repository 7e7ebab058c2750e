"""Kubernetes' own API server and controllers, on the loopback address of a private network namespace."""

import json
import shutil
from pathlib import Path
from typing import Any

from containers import HOST_ADDRESS, Namespace, conda_program
from harness import BROKER_SECONDS, ROOT, Finished, System, make_certificates
from scripts.waiting import wait_for

CHART = ROOT / "packaging/helm/dmq"
SERVER = "https://127.0.0.1:6443"
CURL = ["curl", "--fail", "--silent", "--noproxy", "*", "--max-time", "30"]


def released_chart(system: System, commit: str) -> Path:
    folder, archive = system.new_path("released-chart"), system.new_path("chart.tar")
    assert system.run("git", "-C", ROOT, "archive", "-o", archive, f"{commit}:packaging/helm/dmq").status == 0
    shutil.unpack_archive(archive, folder)
    return folder


def prepare_api_server(system: System, folder: Path, server: str, *hosts: str) -> list[str]:
    """Writes certificates, also for `hosts`, and the administrator's `config` for `server` into `folder`.

    Returns the options of kube-apiserver that use them, and an etcd on the loopback address.
    """
    make_certificates(system, folder, *(word for host in hosts for word in ("--host", host)))
    (folder / "tokens").write_text("test,admin,1,system:masters\n")
    config = {
        # The path is relative, because a guest has the folder in another place.
        "clusters": [{"name": "test", "cluster": {"server": server, "certificate-authority": "ca.pem"}}],
        "users": [{"name": "test", "user": {"token": "test"}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (folder / "config").write_text(json.dumps(config))
    keys = ["tls-cert", "tls-private-key", "service-account-key", "service-account-signing-key"]
    return [
        *[f"--{key}-file={folder}/node.pem" for key in keys],
        f"--token-auth-file={folder}/tokens",
        "--service-account-issuer=https://kubernetes.default.svc",
        "--etcd-servers=http://127.0.0.1:2379",
        "--authorization-mode=RBAC",
    ]


def tool_environment(home: Path, folder: Path, *programs: Path) -> list[str]:
    """Variables that find `programs`, and a helm and kubectl that know only the cluster of `folder`."""
    tools = [*programs, *(Path(conda_program(name)) for name in ("helm", "kubectl"))]
    path = ":".join([*(str(tool.parent) for tool in tools), "/usr/bin", "/bin"])
    return [f"PATH={path}", f"HOME={home}", f"KUBECONFIG={folder}/config"]


class ControlPlane:
    def __init__(self, system: System, network: Namespace, *controllers: str) -> None:
        self.system, self.network = system, network
        folder = self.folder = system.new_path("kubernetes")
        self._variables = tool_environment(folder, folder)
        options = prepare_api_server(system, folder, SERVER)
        self._start("etcd", f"--data-dir={folder}/etcd")
        self._start(
            "kube-apiserver",
            *options,
            "--bind-address=127.0.0.1",
            f"--advertise-address={HOST_ADDRESS}",
            # No kubelet would remove the taint of a new machine.
            "--disable-admission-plugins=TaintNodesByCondition",
        )
        wait_for("the API server", lambda: self.api("api/v1/namespaces/default"), pause=0.5)
        names = ",".join(["statefulset", "garbagecollector", "serviceaccount", *controllers])
        self.start_component("kube-controller-manager", f"--controllers={names}")

    def _start(self, program: str, *options: str) -> None:
        self.system.start(program, *self.network.enter, conda_program(program), *options)

    def start_component(self, program: str, *options: str) -> None:
        config = f"--kubeconfig={self.folder}/config"
        self._start(program, config, "--leader-elect=false", "--secure-port=0", *options)

    def api(self, path: str, method: str = "GET", body: object = None) -> Any:
        """Returns the response, or None after an error."""
        options = ["--cacert", self.folder / "ca.pem", "--oauth2-bearer", "test", "--request", method]
        if body:
            kind = "merge-patch+json" if method == "PATCH" else "json"
            options += ["--header", f"Content-Type: application/{kind}", "--data", json.dumps(body)]
        response = self.folder / "response"
        finished = self.attempt(*CURL, *options, "--output", response, f"{SERVER}/{path}")
        return json.loads(response.read_text()) if finished.status == 0 else None

    def attempt(self, *command: object) -> Finished:
        """Runs a command that can call helm and kubectl, which know only this cluster."""
        alone = ["env", "--ignore-environment", *self._variables]
        return self.system.run(*self.network.enter, *alone, *command, seconds=BROKER_SECONDS)

    def run(self, *command: object) -> str:
        finished = self.attempt(*command)
        assert finished.status == 0, finished.output
        return finished.output

    def apply_rendered(self, namespace: str, *arguments: object) -> Finished:
        """Renders a chart without the cluster and applies the result, as Argo CD does."""
        script = 'helm template --namespace "$0" "$@" | kubectl apply --namespace "$0" --filename -'
        return self.attempt("bash", "-o", "pipefail", "-c", script, namespace, *arguments)
