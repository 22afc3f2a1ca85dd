"""A TCP proxy that draws a fault for each piece of data that passes it."""

import asyncio
import contextlib
import functools
import random
import threading

from program import PATIENCE

# The weight of each fault. Answers can only be delayed, stalled or cut.
SLOW = {"none": 80, "delay": 19.7, "stall": 0.3}
LOSSY = {**SLOW, "cut": 1.5, "deliver_late": 1.5, "lose_answer": 1.5}
DELAY_MAX = 0.01  # seconds
STALL_MAX = 0.3
PIECE_BYTES = 1 << 16


class HeldRequest:
    """The next request that contains `marker`. It reaches the server only through deliver()."""

    def __init__(self, marker, loop):
        self.marker = marker
        self.caught = threading.Event()
        self.released = asyncio.Event()
        self.answered = threading.Event()
        self.client = None  # the transport on which it came
        self._loop = loop

    def cut(self):
        self._loop.call_soon_threadsafe(self.client.abort)

    def deliver(self):
        self._loop.call_soon_threadsafe(self.released.set)
        assert self.answered.wait(PATIENCE), "the server does not answer a late request"


class Connection:
    def __init__(self, proxy, client, server):
        self._proxy = proxy
        self._from_client, self._to_client = client
        self._from_server, self._to_server = server
        self._loses_answer = False
        self._answered = asyncio.Event()

    async def run(self):
        answers = asyncio.create_task(self._pass_answers())
        try:
            await self._pass_requests()
        finally:
            answers.cancel()

    async def _pass_requests(self):
        while data := await self._from_client.read(PIECE_BYTES):
            if held := self._proxy.catch(data, self._to_client.transport):
                await held.released.wait()
                await self._deliver_unheard(data)
                return held.answered.set()
            await self._proxy.admit("up", data)
            match await self._proxy.draw():
                case "cut":
                    return self._to_server.write(self._proxy.part_of(data))
                case "deliver_late":
                    self._to_client.transport.abort()
                    await self._proxy.sleep(STALL_MAX)
                    return await self._deliver_unheard(data)
                case "lose_answer":
                    self._loses_answer = True
            self._to_server.write(data)

    async def _deliver_unheard(self, data):
        """The server cannot tell that the client has gone."""
        self._loses_answer = True
        self._to_server.write(data)
        await self._answered.wait()

    async def _pass_answers(self):
        with contextlib.suppress(OSError):
            while (data := await self._from_server.read(PIECE_BYTES)) and not self._loses_answer:
                await self._proxy.admit("down", data)
                if await self._proxy.draw() == "cut":
                    self._to_client.write(self._proxy.part_of(data))
                    break
                self._to_client.write(data)
        self._to_client.close()
        self._answered.set()


class FaultyProxy:
    """The seed fixes the sequence of faults. Which data each one hits also depends on timing."""

    def __init__(self, seed, faults):
        self._random = random.Random(seed)
        self._faults = faults
        self._held = None
        self._listeners = []
        self._connections = set()
        self._runner = asyncio.Runner(loop_factory=asyncio.new_event_loop)
        self._loop = self._runner.get_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def forward(self, target, address=("127.0.0.1", 0)):
        """Takes two pairs of host and port, and returns the address on which it listens."""
        start = asyncio.start_server(functools.partial(self._accept, target), *address)
        self._listeners.append(asyncio.run_coroutine_threadsafe(start, self._loop).result())
        return "{}:{}".format(*self._listeners[-1].sockets[0].getsockname())

    def hold(self, marker):
        self._held = held = HeldRequest(marker, self._loop)
        return held

    def close(self):
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        for listener in self._listeners:
            listener.close()
        self._runner.close()

    def catch(self, data, client):
        if self._held is None or self._held.marker not in data:
            return None
        held, self._held = self._held, None
        held.client = client
        held.caught.set()
        return held

    async def admit(self, direction, data):
        """Returns when the data may pass. "up" is the direction towards the server."""

    async def draw(self):
        """Returns the next fault, after waiting if that is a delay or a stall."""
        [fault] = self._random.choices(list(self._faults), self._faults.values())
        if fault in ("delay", "stall"):
            await self.sleep(DELAY_MAX if fault == "delay" else STALL_MAX)
        return fault

    def sleep(self, longest):
        return asyncio.sleep(self._random.uniform(0, longest))

    def part_of(self, data):
        return data[:int(self._random.random() * len(data))]

    def _accept(self, target, *client):
        task = self._loop.create_task(self._serve(target, client))
        self._connections.add(task)  # the loop keeps only a weak reference
        task.add_done_callback(self._connections.discard)

    async def _serve(self, target, client):
        with contextlib.closing(client[1]), contextlib.suppress(OSError):
            server = await asyncio.open_connection(*target)
            with contextlib.closing(server[1]):
                await Connection(self, client, server).run()


class PausingProxy(FaultyProxy):
    """Has no random faults. It pauses a transfer, or cuts its clients off."""

    def __init__(self):
        super().__init__(0, {"none": 1})
        self.paused = threading.Event()
        self._direction, self._piece_bytes = None, 0
        self._resumed = asyncio.Event()
        self._refusing = False

    def pause_at(self, direction, piece_bytes):
        """Holds the first piece of at least that size, and the rest of its connection's data."""
        self.paused, self._resumed = threading.Event(), asyncio.Event()
        self._piece_bytes, self._direction = piece_bytes, direction

    def cut_off(self):
        self._refusing = True
        self._loop.call_soon_threadsafe(lambda: [task.cancel() for task in self._connections])

    def resume(self):
        self._direction, self._refusing = None, False
        self._loop.call_soon_threadsafe(self._resumed.set)

    async def admit(self, direction, data):
        resumed = self._resumed
        if direction == self._direction and len(data) >= self._piece_bytes:
            self.paused.set()
            await resumed.wait()

    def _accept(self, target, *client):
        if self._refusing:
            return client[1].close()
        super()._accept(target, *client)
