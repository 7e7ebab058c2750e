"""Runs the services of a compose file with dmq's image, in the containers of containers.py."""

import graphlib
import json
import signal
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from containers import Container, Host, conda_program, health_command


def compose_services(file: Path) -> dict[str, Any]:
    command = [conda_program("docker-compose"), "--file", str(file), "config", "--format", "json"]
    # The output is a compose file again, in which a dollar is written twice.
    text = subprocess.check_output(command, text=True).replace("$$", "$")
    services: dict[str, Any] = json.loads(text)["services"]
    return services


class Project:
    def __init__(self, host: Host, services: Mapping[str, Any]) -> None:
        self.host, self.services = host, services
        self._volumes: dict[str, Path] = {}
        self.containers = {name: self._container(name, service) for name, service in services.items()}

    def up(self) -> None:
        """Starts each service when those that it depends on are started, healthy or complete."""
        needs = {name: service.get("depends_on", {}) for name, service in self.services.items()}
        order = graphlib.TopologicalSorter(needs)
        for name in order.static_order():
            for other, need in needs[name].items():
                if need["condition"] == "service_healthy":
                    self.containers[other].wait_until_healthy()
                elif need["condition"] == "service_completed_successfully":
                    assert self.containers[other].wait() == 0, self.containers[other].log()
            self.containers[name].start()

    def down(self) -> None:
        """Kills and removes the containers. Only named volumes and the host's folders remain."""
        for container in self.containers.values():
            container.end(signal.SIGKILL)
            container.create()

    def _container(self, name: str, service: Mapping[str, Any]) -> Container:
        networks = [network or {} for network in service.get("networks", {}).values()]
        aliases = [alias for network in networks for alias in network.get("aliases", [])]
        container = self.host.add(
            service.get("hostname", name), name, service.get("container_name", name), *aliases
        )
        variables = service.get("environment", {})
        container.environment = {key: value for key, value in variables.items() if value is not None}
        container.user = service.get("user", container.user)
        container.directory = service.get("working_dir", container.directory)
        if service.get("entrypoint") is not None:
            container.command = service["entrypoint"] + (service.get("command") or [])
        elif service.get("command"):
            container.command = self.host.image.entry_point + service["command"]
        if "test" in service.get("healthcheck", {}):
            container.health_check = health_command(service["healthcheck"]["test"])
        for volume in service.get("volumes", []):
            container.mounts[volume["target"].rstrip("/")] = self._source(volume)
        for port in service.get("ports", []):
            if "published" in port:
                self.host.publish(int(port["published"]), container, port["target"])
        return container

    def _source(self, volume: Mapping[str, str]) -> Path:
        """A new volume is a copy of the image's folder. Tests get copies of the host's files too."""
        copy = self.host.system.new_path("volume")
        source = self._volumes.setdefault(volume.get("source", str(copy)), copy)
        if source == copy:
            is_bind = volume["type"] == "bind"
            original = Path(volume["source"]) if is_bind else self.host.image.root / volume["target"][1:]
            if original.exists():
                subprocess.run(["cp", "--archive", original, copy], check=True)
            else:
                copy.mkdir()
        return source
