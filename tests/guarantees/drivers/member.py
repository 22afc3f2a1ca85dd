"""The base of the drivers whose agent is a process that answers requests line by line."""

import contextlib
import functools
import itertools
import json
import signal
import socket
import threading
import time

from inbox import LONG
from program import PATIENCE
from session import interrupted

from .driver import Driver


class Channel:
    """Matches the replies of one process to the requests of any number of threads."""

    def __init__(self, process):
        self._process = process
        self._sending = threading.Lock()
        self._received = threading.Condition()
        self._replies = {}
        self._settled_offers = []
        self._ended = False
        threading.Thread(target=self._read, daemon=True).start()

    def send(self, lines):
        with self._sending, contextlib.suppress(BrokenPipeError, ValueError):  # it has ended
            self._process.send(*lines)

    def receive(self, call):
        """Returns the reply, or None if the process was killed."""
        with self._received:
            if not self._received.wait_for(
                    lambda: self._ended or call["id"] in self._replies, PATIENCE):
                raise AssertionError(f"no reply to {call}; the last output was:\n"
                                     + "".join(self._process.out.lines[-10:]))
            reply = self._replies.pop(call["id"], None)
        if reply is None and (code := self._process.process.wait(PATIENCE)) != -signal.SIGKILL:
            raise AssertionError(f"the agent exited with {code}: {self._process.out.lines[-3:]} "
                                 + "".join(self._process.err.rest()))
        return reply

    def has_reply(self, call):
        with self._received:
            return call["id"] in self._replies

    def has_printed(self, *texts):
        return any(all(text in line for text in texts) for line in self._process.out.lines)

    def take_settled_offers(self):
        with self._received:
            events, self._settled_offers = self._settled_offers, []
        return events

    def kill(self):
        self._process.end()

    def close(self):
        self._process.close_input()
        self._process.process.wait(PATIENCE)

    def _read(self):
        while (line := self._process.out.next(time.monotonic() + LONG)) is not None:
            if not line.endswith("\n"):  # the process was killed while it wrote
                continue
            event = json.loads(line)
            if event.get("event") == "offer_settled":
                with self._received:
                    self._settled_offers.append(event)
            elif "id" in event and event.get("event") not in ("queued", "claim_waits"):
                with self._received:
                    self._replies[event["id"]] = event
                    self._received.notify_all()
        with self._received:
            self._ended = True
            self._received.notify_all()


class MemberDriver(Driver):
    has_view = True

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self._ids = itertools.count(1)
        self._restarting = threading.RLock()
        self._channel = Channel(self.launch(self.service.endpoint))

    def launch(self, endpoint):
        """Starts the agent and returns its program.Process."""
        raise NotImplementedError

    def encode(self, calls, caller):
        """Returns the input lines for the calls, each of which has an "id"."""
        raise NotImplementedError

    def encode_unawaited(self, calls, caller):
        """Like encode(), for calls whose replies must not hold up the caller's later calls."""
        return self.encode(calls, caller)

    def decode(self, event):
        """Returns the reply that an output line holds."""
        return event

    def connect(self):
        with self._restarting:
            return functools.partial(self._exchange, self._channel)

    def start(self, calls):
        """Makes the calls, and returns for each a function that waits for its reply."""
        calls = self._numbered(calls)
        self._channel.send(self.encode_unawaited(calls, None))
        return [functools.partial(self._reply, self._channel, call) for call in calls]

    def has_arrived(self, reply):
        """Takes one of the functions that start() has returned."""
        channel, call = reply.args
        return channel.has_reply(call)

    def take_settled_offers(self):
        """Returns the new `offer_settled` events. Only JSON lines print them."""
        return self._channel.take_settled_offers()

    def leave(self):
        self._channel.close()

    def kill(self):
        self._channel.kill()

    def restart(self, endpoint=None):
        with self._restarting:
            self._channel.kill()
            self._channel = Channel(self.launch(endpoint or self.service.endpoint))

    @contextlib.contextmanager
    def restarted_offline(self):
        """Restarts the agent with an address that refuses connections, and afterwards online."""
        with self._restarting, socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.restart(f"tcp://127.0.0.1:{closed.getsockname()[1]}")
            try:
                yield
            finally:
                self.restart()

    def _exchange(self, channel, calls, caller):
        calls = self._numbered(calls)
        channel.send(self.encode(calls, caller))
        return [self._reply(channel, call) for call in calls]

    def _numbered(self, calls):
        return [{**call, "id": next(self._ids)} for call in calls]

    def _reply(self, channel, call):
        event = channel.receive(call)
        return self.decode(event) if event else interrupted()


def with_caller(call, caller):
    """Names the caller, for front ends that cannot tell callers apart by their thread."""
    if caller and call["op"] in ("claim", "task_claim"):
        return {**call, "caller": caller}
    return call
