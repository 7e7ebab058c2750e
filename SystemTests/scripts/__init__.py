"""Makes this folder a package, so that mypy knows each module by one name, such as `scripts.waiting`."""
