"""A poor link between two network namespaces of its own, emulated packet by packet.

The kernel's TCP runs at both ends, so it meets the delay and the losses as on a real link. Unlike
`tc netem`, this needs no kernel module besides TUN, and it can cut connections.
"""

# The module `namespaces` has no annotations.
# mypy: allow-untyped-calls

import collections
import contextlib
import fcntl
import os
import random
import select
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass

import namespaces

SERVER, CLIENT = 0, 1
ADDRESSES = ("192.0.2.1", "192.0.2.2")
QUEUE_PACKETS = 64  # in front of the link; more are dropped
TUNSETIFF, IFF_TUN_WITHOUT_HEADER = 0x400454CA, 0x1001
RST, SYN = 0x04, 0x02


@dataclass(frozen=True)
class Profile:
    name: str
    bytes_per_second: int  # in each direction, including the headers
    delay: float  # seconds, in each direction
    loss: float = 0


def checksum(data: bytes) -> bytes:
    total = sum(struct.unpack(f"!{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return struct.pack("!H", total ^ 0xFFFF)


def reset_for(packet: bytes) -> bytes:
    """What a router that has forgotten the connection answers."""
    addresses, ports = packet[16:20] + packet[12:16], packet[22:24] + packet[20:22]
    tcp = ports + packet[28:32] + struct.pack("!IBBH", 0, 0x50, RST, 0)
    tcp += checksum(addresses + struct.pack("!HH", 6, 20) + tcp) + b"\0\0"
    head = struct.pack("!BBHIBB", 0x45, 0, 40, 0, 64, 6)
    return head + checksum(head + addresses) + addresses + tcp


class PacketLink:
    """REQUIRES: namespaces.enter() was called."""

    def __init__(self, profile: Profile, seed: int) -> None:
        self.cut_every: float | None = None  # seconds
        self.sent = [0, 0]  # the bytes that have left each side
        self._profile, self._random = profile, random.Random(seed)
        self._home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self._spaces, self._devices = zip(*map(self._make_side, (SERVER, CLIENT)), strict=True)
        # By side: when each packet has left the queue, and the packet.
        self._travelling: list[collections.deque[tuple[float, bytes]]] = [
            collections.deque(), collections.deque()]
        self._free_at = [0.0, 0.0]
        self._latest: dict[tuple[bytes, int], bytes] = {}  # by client port and side
        self._cut_ports: set[bytes] = set()
        self._over = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    @contextlib.contextmanager
    def at(self, side: int) -> Iterator[None]:
        """Processes and sockets that are made here belong to that side."""
        namespaces.join(self._spaces[side], namespaces.NEW_NETWORK)
        try:
            yield
        finally:
            namespaces.join(self._home, namespaces.NEW_NETWORK)

    def close(self) -> None:
        self._over = True
        self._thread.join()
        for descriptor in (self._home, *self._spaces, *self._devices):
            os.close(descriptor)

    def _make_side(self, side: int) -> tuple[int, int]:
        namespaces.unshare(namespaces.NEW_NETWORK)
        space = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"poor", IFF_TUN_WITHOUT_HEADER))
        for words in (["address", "add", f"{ADDRESSES[side]}/24", "dev", "poor"],
                      ["link", "set", "poor", "up"], ["link", "set", "lo", "up"]):
            subprocess.run(["ip", *words], check=True)
        namespaces.join(self._home, namespaces.NEW_NETWORK)
        return space, device

    def _run(self) -> None:
        last_cut = time.monotonic()
        while not self._over:
            due = [one[0][0] + self._profile.delay for one in self._travelling if one]
            wait = min(due, default=time.monotonic() + 0.05) - time.monotonic()
            for device in select.select(self._devices, [], [], min(max(wait, 0), 0.05))[0]:
                self._enqueue(self._devices.index(device), os.read(device, 65536))
            now = time.monotonic()
            for side, travelling in enumerate(self._travelling):
                while travelling and travelling[0][0] + self._profile.delay <= now:
                    self._deliver(side, travelling.popleft()[1])
            if self.cut_every is None:
                last_cut = now
            elif now >= last_cut + self.cut_every:
                last_cut = now
                self._cut()

    @staticmethod
    def _client_port(side: int, packet: bytes) -> bytes:
        return packet[20:22] if side == CLIENT else packet[22:24]

    def _enqueue(self, side: int, packet: bytes) -> None:
        if packet[0] != 0x45 or packet[9] != 6:  # only TCP over IPv4
            return
        port, now = self._client_port(side, packet), time.monotonic()
        if packet[33] == SYN:
            self._cut_ports.discard(port)
        if port in self._cut_ports:
            if not packet[33] & RST:
                os.write(self._devices[side], reset_for(packet))
            return
        self._latest[port, side] = packet
        if sum(left > now for left, _ in self._travelling[side]) < QUEUE_PACKETS:
            self._free_at[side] = (max(self._free_at[side], now)
                                   + len(packet) / self._profile.bytes_per_second)
            self._travelling[side].append((self._free_at[side], packet))

    def _deliver(self, side: int, packet: bytes) -> None:
        self.sent[side] += len(packet)
        if (self._client_port(side, packet) not in self._cut_ports
                and self._random.random() >= self._profile.loss):
            os.write(self._devices[1 - side], packet)

    def _cut(self) -> None:
        """Resets every connection at both ends. The queues lose their packets."""
        now = time.monotonic()
        for (port, side), packet in self._latest.items():
            self._cut_ports.add(port)
            os.write(self._devices[side], reset_for(packet))
        self._latest.clear()
        for side, travelling in enumerate(self._travelling):
            while travelling and travelling[-1][0] > now:
                travelling.pop()
            self._free_at[side] = now
