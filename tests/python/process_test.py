"""Ctrl-C, fork and interpreter exit, each in an interpreter of its own."""

import subprocess
import sys
import textwrap

import waggle
from program import PATIENCE, Case, main

# Since version 3.12, Python warns about every fork in a process that has threads.
PYTHON = [sys.executable, "-W", "ignore:This process (pid=:DeprecationWarning"]
PRELUDE = """
import asyncio, os, signal, sys, threading, time, waggle
signal.signal(signal.SIGINT, signal.default_int_handler)
hive = waggle.SwarmCoordinator(data="hive")
ada = waggle.Agent("ada", hive, on_state_request=lambda request: time.sleep(600))

async def wait_for_task():
    async with waggle.AsyncAgent("bob", hive) as bob:
        await bob.task_claim(wait=600)

WAITS = [lambda: ada.task_claim(wait=600), lambda: next(ada.changes("quiet"), None),
         lambda: hive.client().sync("k", timeout=60), lambda: asyncio.run(wait_for_task())]
"""


class ProcessTest(Case):
    def check(self, script, output=""):
        done = subprocess.run([*PYTHON, "-c", PRELUDE + textwrap.dedent(script)], text=True,
                              cwd=self.directory, capture_output=True, timeout=PATIENCE)
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, output, ""))

    def test_ctrl_c_interrupts_every_wait_and_leaves_the_objects_usable(self):
        self.check("""
            for wait in WAITS:
                try:
                    threading.Timer(0.3, os.kill, [os.getpid(), signal.SIGINT]).start()
                    wait()
                except KeyboardInterrupt:
                    ada.incr("n")
            print(hive.client().get_record("n").value)
            """, "4\n")

    def test_exit_flushes_writes_while_other_threads_are_busy(self):
        self.check("""
            def fill(memory=waggle.MemoryProvider()):
                while True:
                    memory.store("s", "n", "k", 1)

            threading.excepthook = lambda failure: None
            for wait in [*WAITS, fill]:
                threading.Thread(target=wait, daemon=True).start()
            unclosed = asyncio.run(waggle.AsyncAgent("eve", hive).connect())
            time.sleep(0.3)
            for _ in range(100):
                ada.nowait.incr("n")
            """)
        self.check("print(ada.get('n'))", "100\n")

    def test_a_multiprocessing_worker_flushes_and_leaves(self):
        self.check("""
            import multiprocessing

            def work(endpoint):
                bob = waggle.Agent("bob", endpoint)
                bob.claim("n")
                for _ in range(200):
                    bob.nowait.incr("n")

            worker = multiprocessing.get_context("fork").Process(target=work, args=[hive.endpoint])
            worker.start()
            worker.join()
            ada.claim("n", wait=10)
            print(ada.get("n"))
            """, "200\n")

    def test_a_forked_child_opens_its_own_agent_and_exits(self):
        self.check("""
            ada.incr("n")
            endpoint, changes = hive.endpoint, ada.changes()
            if os.fork() == 0:
                signal.alarm(30)
                for use in (lambda: ada.get("n"), lambda: next(changes), WAITS[2],
                            lambda: waggle.MemoryProvider("child")):
                    try:
                        use()
                    except waggle.WaggleError as error:
                        print(error.code, "fork" in str(error))
                ada.close()
                hive.close()
                waggle.Agent("child", endpoint).incr("n")
                sys.exit(3)
            print(os.waitstatus_to_exitcode(os.wait()[1]))
            ada.incr("n")
            print(hive.client().get_record("n").value)
            """, "unavailable True\n" * 3 + "unsupported True\n3\n3\n")

    def test_a_forked_child_keeps_only_the_sockets_of_the_application(self):
        self.check("""
            import socket
            listener = socket.create_server(("127.0.0.1", 0))
            ends = [socket.create_connection(listener.getsockname()), listener.accept()[0],
                    *socket.socketpair()]
            if os.fork() == 0:
                for end in (listener, *ends):
                    end.getsockname()
                ends[0].send(b"tcp")
                ends[2].send(b"unix")
                os._exit(0)
            print(os.wait()[1], ends[1].recv(9), ends[3].recv(9), ada.put("k", 1).ok)
            """, "0 b'tcp' b'unix' True\n")

    def outlived_by_its_child(self, script):
        """Runs a script that forks and is killed. Its child lives until the test ends."""
        script = (f"import os, sys, waggle; {script}; "
                  "os.fork() or (sys.stdin.read(), os._exit(0)); os.kill(os.getpid(), 9)")
        parent = subprocess.Popen([*PYTHON, "-uc", script], cwd=self.directory, text=True,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(parent.stdout.close)
        self.addCleanup(parent.stdin.close)
        self.assertEqual(parent.wait(PATIENCE), -9)
        return parent.stdout

    def test_a_killed_agent_starts_again_while_its_forked_child_lives(self):
        for listen in ("tcp://127.0.0.1:0", f"ipc://{self.directory}/hive.sock"):
            with self.subTest(listen):
                self.serve("--memory", listen=listen, heartbeat="1m")
                data = listen[:3]
                self.outlived_by_its_child(f"waggle.Agent('ada', '{self.endpoint}', data='{data}')")
                with waggle.Agent("ada", self.endpoint, data=self.directory / data,
                                  timeout=PATIENCE) as ada:
                    self.assertTrue(ada.put("k", 1).ok)

    def test_a_fork_during_a_large_validation_disturbs_neither_process(self):
        self.check("""
            checked = waggle.SwarmCoordinator(schemas={"list": {"items": {"type": "integer"}}})
            bob = waggle.Agent("bob", checked)
            lists = [list(range(first, 120_000)) for first in range(5)]
            writer = threading.Thread(target=lambda: [bob.put("list", one) for one in lists])
            writer.start()
            while not checked.client().coordinator_status()["counters"].get("jobs"):
                time.sleep(0.005)
            if os.fork() == 0:
                checked.close()
                sys.exit(0)
            writer.join()
            print(os.wait()[1], checked.client().get_record("list").value == lists[-1])
            """, "0 True\n")

    def test_a_killed_coordinator_starts_again_while_its_forked_child_lives(self):
        for listen in ("tcp://127.0.0.1:0", f"ipc://{self.directory}/hive.sock"):
            with self.subTest(listen):
                data = listen[:3]
                endpoint = self.outlived_by_its_child(
                    f"hive = waggle.SwarmCoordinator(listen='{listen}', data='{data}'); "
                    "waggle.Agent('ada', hive).put('k', 1); print(hive.endpoint)").readline()
                self.serve("--data", data, listen=endpoint.strip())
                self.assertEqual(self.out("state", "get", "k").strip(), "1")


if __name__ == "__main__":
    main()
