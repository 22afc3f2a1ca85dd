"""HAProxy as docs/operate/cluster-setup.md configures it, as the only address that clients reach.

The clients run in a network namespace of their own, which has nothing but loopback. HAProxy runs
beside the nodes, and is handed listening sockets that were opened in that namespace.
"""

import pathlib
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Sequence

MANUAL = pathlib.Path(__file__).parents[2] / "docs/operate/cluster-setup.md"
PORTS = (4600, 4680)
SEARCH = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
UNSHARE = ["unshare", "--user", "--map-root-user", "--net"]
OPEN_SOCKETS = f"""
import socket, subprocess, sys
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
listeners = [socket.create_server(("127.0.0.1", port), backlog=1024) for port in {PORTS}]
parent = socket.socket(fileno=0)
socket.send_fds(parent, [b"."], [listener.fileno() for listener in listeners])
parent.recv(1)
"""


def has_haproxy() -> bool:
    return all(shutil.which(name, path=SEARCH["PATH"]) for name in ("haproxy", "ip"))


def can_isolate() -> bool:
    return subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0


def configuration(nodes: Sequence[tuple[int, int]], listeners: Sequence[int]) -> str:
    text = MANUAL.read_text().split("```haproxy\n")[1].split("```")[0]
    for port, listener in zip(PORTS, listeners):
        text = re.sub(f"bind :{port}.*", f"bind fd@{listener}", text)
    for number, (main, http) in enumerate(nodes, 1):
        text = text.replace(f"10.0.0.{number}:4600 check port 4680",
                            f"127.0.0.1:{main} check port {http}")
        text = text.replace(f"10.0.0.{number}:4680", f"127.0.0.1:{http}")
    assert "10.0.0." not in text, text
    return text


class LoadBalancer:
    endpoint = f"tcp://127.0.0.1:{PORTS[0]}"
    url = f"http://127.0.0.1:{PORTS[1]}"

    def __init__(self, directory: pathlib.Path, nodes: Sequence[tuple[int, int]]) -> None:
        """`nodes` holds the main port and the HTTP port of each of the three nodes."""
        self._link, theirs = socket.socketpair()
        with theirs:
            self._holder = subprocess.Popen([*UNSHARE, sys.executable, "-c", OPEN_SOCKETS],
                                            stdin=theirs, env=SEARCH)
        self._link.settimeout(30)
        listeners = socket.recv_fds(self._link, 1, len(PORTS))[1]
        # Put this before a command to run it where the clients are.
        self.enter = ["nsenter", f"--target={self._holder.pid}", "--user", "--net",
                      "--preserve-credentials"]
        file = directory / "haproxy.cfg"
        file.write_text(configuration(nodes, listeners))
        haproxy = shutil.which("haproxy", path=SEARCH["PATH"]) or "haproxy"
        self._haproxy = subprocess.Popen(
            ["setpriv", "--pdeathsig=KILL", haproxy, "-q", "-db", "-f", file], pass_fds=listeners)
        for listener in listeners:
            socket.close(listener)

    def close(self) -> None:
        self._haproxy.kill()
        self._haproxy.wait()
        self._link.close()
        self._holder.wait()
