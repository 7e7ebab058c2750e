"""Keeps tests that run at the same time from choosing the same port."""

import socket

_reserved: list[socket.socket] = []


def reserve(port: int) -> bool:
    """Reserves a port until this process ends. Returns False if it is reserved or in use.

    The kernel gives a bound port to no outgoing connection, and refuses a second reservation. A server with
    SO_REUSEADDR can still listen there, because the option is set here too, after the exclusive bind.
    """
    holder = socket.socket()
    try:
        holder.bind(("127.0.0.1", port))
    except OSError:
        holder.close()
        return False
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    _reserved.append(holder)
    return True
