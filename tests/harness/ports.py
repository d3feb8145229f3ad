"""Blocks of ports on loopback, shared out among suites that run at the same time."""

import socket

# Above the ports of the other suites, and below those that the kernel hands out.
PORT_BLOCKS = range(29_000, 32_700, 32)


def claim_ports():
    """Returns a socket, and a block of ports that no other cluster takes while that socket is open."""
    for first in PORT_BLOCKS:
        ports = range(first + 1, first + PORT_BLOCKS.step)
        try:
            claim = socket.create_server(("127.0.0.1", first))
        except OSError:
            continue
        try:
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
            return claim, list(ports)
        except OSError:
            claim.close()
    raise OSError("there is no free block of ports")
