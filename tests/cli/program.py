"""The real program with real processes, for the tests of this folder.

Every wait is bounded, every process is ended by its own pid, everything lies in a directory of its
own. Coordinators listen on port 0 and say where in their ready line.
"""

import contextlib
import io
import json
import os
import pathlib
import pty
import queue
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import unittest.mock

PROGRAM = os.environ.get("WAGGLE_PROGRAM", "waggle")
SANITIZERS = os.environ.get("WAGGLE_SANITIZE", "")
# An environment that a test builds from nothing needs these, for the reports and suppressions.
SANITIZER_OPTIONS = {k: v for k, v in os.environ.items() if k.endswith("SAN_OPTIONS")}
PATIENCE = 200.0 if SANITIZERS else 40.0  # seconds; far above what is needed, for slow machines
HANG_LIMIT = 3 * PATIENCE  # for waits that include background work, which yields to other load
REQUEST_TIMEOUT = f"{PATIENCE - 5:.0f}s"  # for requests that are not meant to time out
BRIEF_TIMEOUT = "20s" if SANITIZERS else "3s"  # for those that are, after doing part of their work

# An agent reconnects after three silent heartbeats, and its session ends after nine.
SHORT_HEARTBEAT = "200ms"  # for tests that need sessions to end, and tolerate that at any time
LONG_HEARTBEAT = "30s"     # for tests that suspend a process, or that any reconnect would disturb

# Scales a bound on memory: ThreadSanitizer adds shadow memory to every page that is used.
MEMORY_FACTOR = 4 if "thread" in SANITIZERS else 1

LONG_TIER = os.environ.get("WAGGLE_TEST_TIER") == "long"  # set by ./dev test --all


def by_tier(short, long):
    """The long tier has further seeds, combinations and sizes."""
    return long if LONG_TIER else short


def long_tier(test):
    """For a test that only the long tier has. It does not count as skipped otherwise."""
    return test if LONG_TIER else None


def without_quarantine(test):
    """For a test that measures memory: AddressSanitizer keeps 256 MiB of freed blocks."""
    options = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=1"
    return unittest.mock.patch.dict(os.environ, ASAN_OPTIONS=options)(test)


def without_vptr_check(test):
    """For a test that leaves the program no descriptor."""
    suppressions = pathlib.Path(__file__).resolve().with_name("no_descriptors.supp")
    options = os.environ.get("UBSAN_OPTIONS", "") + f":suppressions='{suppressions}'"
    return unittest.mock.patch.dict(os.environ, UBSAN_OPTIONS=options)(test)


def environment(**more):
    """Ours without the user's settings."""
    env = {k: v for k, v in os.environ.items() if not k.startswith("WAGGLE_")}
    env.update({k: str(v) for k, v in more.items()})
    return env


def full_pipe(case):
    """The end to write to of a pipe that nobody reads."""
    reader, writer = os.pipe()
    case.addCleanup(os.close, reader)
    case.addCleanup(os.close, writer)
    os.set_blocking(writer, False)
    try:
        while True:
            os.write(writer, b"\n")
    except BlockingIOError:
        os.set_blocking(writer, True)
    return writer


class Stream:
    """The lines of a pipe, read by a thread."""

    def __init__(self, pipe):
        self.lines = []
        self._queue = queue.Queue()
        self._thread = threading.Thread(target=self._read, args=(pipe,), daemon=True)
        self._thread.start()

    def _read(self, pipe):
        with pipe:
            for line in pipe:
                self._queue.put(line)
        self._queue.put(None)

    def unread(self):
        """The number of lines that have arrived, and that next() has not returned yet."""
        return self._queue.qsize()

    def next(self, deadline):
        """The next line; None at the end."""
        try:
            line = self._queue.get(timeout=max(deadline - time.monotonic(), 0.001))
        except queue.Empty:
            raise AssertionError(f"no line in time; so far: {''.join(self.lines)}") from None
        if line is not None:
            self.lines.append(line)
        return line

    def rest(self):
        deadline = time.monotonic() + PATIENCE
        while self.next(deadline) is not None:
            pass
        return self.lines


class Process:
    """A command whose standard output is JSON lines."""

    def __init__(self, *arguments, cwd=None, env=None, group=None, stderr=subprocess.PIPE,
                 program=None):
        self.process = subprocess.Popen(
            [program or PROGRAM, *map(str, arguments)], cwd=cwd, env=env or environment(),
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr,
            process_group=group)
        self.out = Stream(self.process.stdout)
        self.err = Stream(self.process.stderr or io.StringIO())
        self.events = []
        self.on_exit = contextlib.ExitStack()  # closed by wait() and end()
        self._at = 0

    def next_event(self, deadline):
        line = self.out.next(deadline)
        if line is None:
            raise AssertionError(f"it ended with {self.process.wait()}; {self.out.lines} "
                                 f"{''.join(self.err.rest())}")
        event = json.loads(line)
        self.events.append(event)
        return event

    def wait_for(self, name, again=False, **fields):
        """The first event of that name with these fields behind the last one that was waited for,
        or with `again` of all."""
        deadline = time.monotonic() + PATIENCE
        at = 0 if again else self._at
        while True:
            while at < len(self.events):
                event = self.events[at]
                at += 1
                if event.get("event") == name and all(event.get(k) == v for k, v in fields.items()):
                    self._at = max(self._at, at)
                    return event
            self.next_event(deadline)

    def wait_for_key(self, key):
        """For the next change of that key at an agent that runs with --changes."""
        while all(change["key"] != key for change in self.wait_for("change")["changes"]):
            pass

    def wait_for_message(self, text, since=0):
        """On standard error, at line `since` or behind it."""
        deadline = time.monotonic() + PATIENCE
        while not any(text in line for line in self.err.lines[since:]):
            if self.err.next(deadline) is None:
                raise AssertionError(f"it ended without '{text}': {self.messages}")

    def send(self, *operations):
        for one in operations:
            text = one if isinstance(one, str) else json.dumps(one)
            self.process.stdin.write(text + "\n")
        self.process.stdin.flush()

    def ask(self, **call):
        """Sends an operation with a unique "id" and returns its final reply."""
        call.setdefault("id", f"call-{time.monotonic_ns()}")
        self.send(call)
        deadline = time.monotonic() + PATIENCE
        while True:
            event = self.next_event(deadline)
            if event.get("id") == call["id"] and event["event"] not in ("queued", "claim_waits"):
                return event

    def close_input(self):
        self.process.stdin.close()

    def signal(self, number):
        self.process.send_signal(number)

    def wait(self):
        code = self.process.wait(timeout=PATIENCE)
        self.on_exit.close()
        for line in self.out.rest():
            pass
        self.events = [json.loads(line) for line in self.out.lines]
        self.err.rest()
        return code

    def end(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGCONT)
            self.process.kill()
            self.process.wait(timeout=PATIENCE)
        self.on_exit.close()
        if self.process.stdin and not self.process.stdin.closed:
            try:
                self.process.stdin.close()
            except BrokenPipeError:
                pass

    @property
    def messages(self):
        return "".join(self.err.lines)


class Case(unittest.TestCase):
    """A test with a directory of its own; what it starts is ended with it."""

    maxDiff = None
    # Outlasts the pauses of a busy machine.
    heartbeat = "2s"

    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="waggle-cli-"))
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.endpoint = None

    def start(self, *arguments, **options):
        process = Process(*arguments, cwd=self.directory, **options)
        self.addCleanup(process.end)
        return process

    def serve(self, *arguments, listen="tcp://127.0.0.1:0", config="", heartbeat=None, **options):
        """A coordinator that is ready; `endpoint` is its own from now on."""
        file = self.directory / "serve.toml"
        file.write_text(f'[timing]\nheartbeat = "{heartbeat or self.heartbeat}"\n' + config)
        if not any(a in ("--memory", "--data") for a in arguments):
            arguments = (*arguments, "--data", self.directory / "coordinator")
        process = self.start("serve", "--json", "--listen", listen, "--config", file, *arguments,
                             **options)
        process.ready = process.wait_for("ready")
        self.endpoint = process.ready["endpoint"]
        for address in (self.endpoint, process.ready.get("http") or ""):
            if port := address.partition("://127.0.0.1:")[2]:
                process.on_exit.callback(self.reserve_port, int(port))
        return process

    def relay(self, coordinator, *arguments, listen="tcp://127.0.0.1:0", **options):
        """A relay that is ready; `endpoint` is its own from now on."""
        process = self.start("relay", "--json", "--coordinator", coordinator, "--listen", listen,
                             *arguments, **options)
        process.endpoint = self.endpoint = process.wait_for("ready")["endpoint"]
        process.on_exit.callback(self.reserve_port, int(self.endpoint.rpartition(":")[2]))
        return process

    def reserve_port(self, port):
        """Keeps the kernel from giving a stopped server's port to a parallel test.

        The port still refuses connections, and a restarted server can listen on it.
        Returns the port, which the kernel chooses if `port` is 0.
        """
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with contextlib.suppress(OSError):  # a restarted server already listens
            holder.bind(("127.0.0.1", port))
        return holder.getsockname()[1]

    def agent(self, name, *arguments, **options):
        options.setdefault("env", environment(WAGGLE_TIMEOUT=REQUEST_TIMEOUT))
        process = self.start("agent", "run", "--id", name, "--coordinator", self.endpoint,
                             *arguments, **options)
        process.wait_for("hello")
        return process

    def attached_agent(self, name, *arguments, **options):
        process = self.agent(name, *arguments, **options)
        process.wait_for("link", state="attached")
        return process

    def waggle(self, *arguments, input=None, env=None, coordinator=True, patient=False):
        """Runs one command to its end; `patient`: it is not meant to time out."""
        where = {"WAGGLE_COORDINATOR": self.endpoint} if coordinator and self.endpoint else {}
        if patient:
            where["WAGGLE_TIMEOUT"] = REQUEST_TIMEOUT
        data = input.encode() if isinstance(input, str) else input
        done = subprocess.run(
            [PROGRAM, *map(str, arguments)], cwd=self.directory, input=data or b"",
            env=env or environment(HOME=self.directory, **where), capture_output=True,
            timeout=HANG_LIMIT)
        done.bytes = done.stdout
        done.stdout = done.stdout.decode(errors="replace")
        done.stderr = done.stderr.decode(errors="replace")
        return done

    def on_a_terminal(self, *arguments, check=True):
        """Runs one command that writes to a terminal; returns the screen as a binary file."""
        screen, terminal = pty.openpty()
        reader = open(screen, "rb")
        self.addCleanup(reader.close)
        self.addCleanup(os.close, terminal)
        subprocess.run([PROGRAM, *arguments], stdout=terminal, stderr=terminal, check=check,
                       env=environment(HOME=self.directory, WAGGLE_COORDINATOR=self.endpoint),
                       timeout=PATIENCE)
        return reader

    def expect(self, code, *arguments, **options):
        # A timeout leads to exit code 5 or 6.
        done = self.waggle(*arguments, patient=code not in (5, 6), **options)
        self.assertEqual(done.returncode, code, f"{arguments}: {done.stdout}{done.stderr}")
        return done

    def out(self, *arguments, **options):
        return self.expect(0, *arguments, **options).stdout

    def json(self, *arguments, code=0, **options):
        return json.loads(self.expect(code, *arguments, "--json", **options).stdout)

    def counter(self, name):
        """Counters are sampled, so it waits for a sample that includes its own first request."""
        def sample():
            return self.json("status")["counters"]

        stale = sample().get("transport_bytes_in")
        self.until(lambda: sample().get("transport_bytes_in") != stale, "a new sample")
        return sample()[name]

    def issue_keys(self, *agents, swarm=None):
        """Creates AGENT.key for each, and lists it in authorized_keys.

        Also creates the coordinator's hive.key, unless that exists.
        """
        if not (self.directory / "hive.key").exists():
            self.out("keys", "new", "hive.key")
        for agent in agents:
            self.out("keys", "new", f"{agent}.key")
            self.out("keys", "authorize", f"{agent}.key.pub", "--id", agent,
                     "--authorized-keys", "authorized_keys", *(("--swarm", swarm) if swarm else ()))

    def until(self, condition, what):
        start = time.monotonic()
        while not condition():
            waited = time.monotonic() - start
            if waited > HANG_LIMIT:
                self.fail(f"not in time: {what}")
            time.sleep(min(0.02 + waited / 4, 1))  # most conditions start a process


def main():
    unittest.main(verbosity=2)
