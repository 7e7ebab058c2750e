"""The limits of the process that runs the tests."""

import resource


def raise_file_limit() -> None:
    """Allows as many open files as the system does, for tests with thousands of connections."""
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
