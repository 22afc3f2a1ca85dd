"""Trees, steps and fenced work in Python."""

import asyncio
import contextvars
import pathlib
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import program
import proxy
import waggle
from program import PATIENCE

DEMO = pathlib.Path(__file__).resolve().parents[2] / "examples/research/research.py"
SCRIPT = """
import subprocess, sys, waggle
agent = waggle.Agent("script")
subprocess.run([sys.argv[1], "claim", "release", "~task/t"], check=True)
subprocess.run([sys.argv[1], "task", "claim"], check=True)
try:
    agent.put("late", 1)
except waggle.Denied:
    with waggle.unfenced():
        agent.put("log", 1)
"""


class TaskTrees(program.Case):
    def setUp(self) -> None:
        super().setUp()
        self.server = self.serve()
        self.ada = self.enterContext(waggle.Agent("ada", self.endpoint, timeout=PATIENCE))

    def tree(self, root: str, **options: bool) -> list[dict]:
        return self.ada.task_tree(root, **options).tasks

    def replace(self, task: waggle.Task) -> None:
        self.out("claim", "release", task.pattern, "--token", str(task.token))
        self.out("task", "run", "--of", task.id, "--", "true")

    def test_a_retry_skips_its_steps_and_gets_the_same_children(self) -> None:
        runs, seen = [], []

        def work(task: waggle.Task) -> object:
            if task.parent:
                task.charge(0.1)
                return task.body * 2_000
            seen.append(task.step("plan", lambda: runs.append("plan") or ("a", "b")))
            task.step("nothing", lambda: runs.append("nothing"))
            seen.append([task.spawn("search", name=one, body=one) for one in seen[-1]])
            if task.attempt == 1:
                raise OSError("crash")
            return None

        self.ada.task_add("plan", task_id="r", backoff=0, budget="2.50", priority=1)
        with self.assertLogs("waggle"):
            self.assertEqual(self.ada.work(work, workers=3), {"done": 3, "failed": 1})
        self.assertEqual((runs, seen), (["plan", "nothing"], [["a", "b"], ["r.a", "r.b"]] * 2))
        self.assertEqual(self.ada.task_wait("r", tree=True).tasks[0]["spent"], 0.2)
        self.assertEqual([task.get("result") for task in self.tree("r", results=True)],
                         [None, "a" * 2_000, "b" * 2_000])

    def test_a_step_that_must_not_repeat_kills_its_task_until_a_person_settles_it(self) -> None:
        errors = [waggle.Throttled(0.1), OSError("no answer")]

        def send() -> None:
            raise errors.pop(0)

        def work(task: waggle.Task) -> object:
            return task.step("mail", send, once=True)

        self.ada.task_add("mail", task_id="t", backoff=0)
        with self.assertLogs("waggle"):
            self.assertEqual(self.ada.work(work, wait=PATIENCE, count=3),
                             {"throttled": 1, "failed": 2})
        self.assertIn("may have happened", self.ada.task_wait("t").tasks[0]["why"])
        self.ada.task_set_step("t", "mail", "sent")
        self.ada.task_retry("t")
        self.ada.work(work)
        self.assertEqual(self.ada.task_wait("t").tasks[0]["result"], "sent")

    def test_a_step_that_cannot_be_stored_is_not_retried(self) -> None:
        for work in (lambda task: task.step("large", lambda: "x" * 300_000),
                     lambda task: task.step("odd", object)):
            task_id = self.ada.task_add("t").task_id
            with self.assertLogs("waggle"):
                self.ada.work(work)
            self.assertIn("cannot store the step", self.ada.task_wait(task_id).tasks[0]["why"])

    def test_a_name_cannot_be_used_twice_even_if_its_result_is_stored(self) -> None:
        runs = []

        def work(task: waggle.Task) -> None:
            with self.assertRaises(ZeroDivisionError):
                task.step("flaky", lambda: 1 / 0)
            with self.assertRaises(ZeroDivisionError):
                task.step("flaky", lambda: 1 / 0)
            for name in ("ann", "bob"):
                task.step("mail", lambda name=name: runs.append(name), once=True)

        self.ada.task_add("t", task_id="t")
        for _ in range(2):
            with self.assertLogs("waggle"):
                self.assertEqual(self.ada.work(work), {"failed": 1})
            self.assertIn("used twice", self.ada.task_wait("t").tasks[0]["why"])
            self.ada.task_retry("t")
        self.assertEqual(runs, ["ann"])

    def test_work_cannot_wait_for_its_own_tree(self) -> None:
        self.ada.task_add("t", task_id="r")
        with self.ada.next_task() as task:
            task.spawn("child", name="0")
            self.assertRaises(waggle.Rejected, self.ada.task_wait, "r", tree=True)
        with self.ada.next_task():
            self.assertRaises(waggle.Rejected, self.ada.task_wait, "r", tree=True)

    def test_replaced_work_is_fenced_in_every_kind_of_write(self) -> None:
        self.ada.task_add("t", task_id="t")
        other = self.enterContext(waggle.Agent("bob", self.endpoint.removeprefix("tcp://")))
        elsewhere = self.enterContext(waggle.Agent("bob", self.endpoint, swarm="other"))
        pool = self.enterContext(ThreadPoolExecutor())
        with (self.assertLogs("waggle"), self.assertRaises(waggle.Denied),
              self.ada.next_task() as task):
            self.ada.put("doc", {"a": 1})
            with self.ada.hold("held/*"):
                self.replace(task)
                for write in (
                        lambda: self.ada.put("held/a", 1), lambda: other.incr("count"),
                        lambda: self.ada.patch("doc", {"a": 2}), lambda: self.ada.task_add("next"),
                        lambda: self.ada.put("large", b"x" * 2_000_000),
                        lambda: self.ada.message_send("bob", "hi"),
                        lambda: self.ada.node_create("notes", "n", content="x"),
                        lambda: self.ada.delete_prefix("doc"),
                        lambda: pool.submit(self.ada.put, "k", 1).result(),
                        lambda: asyncio.run(asyncio.to_thread(self.ada.put, "k", 1)),
                        lambda: contextvars.Context().run(task.agent.counter("count").increment),
                        lambda: task.step("late", self.fail),
                        lambda: task.spawn("child", name="0")):
                    self.assertRaises(waggle.Denied, write)
                thread = threading.Thread(target=self.assertRaises,
                                          args=(waggle.Denied, self.ada.put, "doc", 3))
                thread.start()
                thread.join()
            task.charge("0.5")
            elsewhere.put("k", 1)
            with waggle.unfenced():
                self.ada.put("log", 1)
        self.assertEqual((self.ada.get("doc"), self.ada.get("log")), ({"a": 1}, 1))
        self.assertEqual(self.tree("t")[0]["cost"], 0.5)
        self.assertTrue(pool.submit(self.ada.put, "k", 1).result().changed)

    def test_the_fence_follows_the_store_and_reaches_subprocesses(self) -> None:
        port = int(self.endpoint.rpartition(":")[2])
        self.addCleanup(proxy.Proxy("127.0.0.2", "127.0.0.1", [port]).close)
        relayed = self.enterContext(waggle.Agent("bob", f"127.0.0.2:{port}", timeout=PATIENCE))
        unrelated = self.enterContext(waggle.SwarmCoordinator()).client()
        put = [program.PROGRAM, "state", "put", "k", "1", "--coordinator", self.endpoint]
        self.ada.task_add("t", task_id="t")
        with self.assertRaises(waggle.Denied), self.ada.next_task() as task:
            with waggle.unfenced():
                self.replace(task)
            self.assertRaises(waggle.Denied, relayed.put, "k", 1)
            self.assertIn("has been replaced",
                          subprocess.run(put, capture_output=True, text=True, check=False).stderr)
            self.assertTrue(unrelated.put("k", 1).changed)
        self.assertEqual(subprocess.run(put, capture_output=True, check=False).returncode, 0)

    def test_a_program_that_a_worker_starts_is_fenced(self) -> None:
        self.ada.task_add("t", task_id="t")
        script = self.directory / "script.py"
        script.write_text(f"import sys; sys.path = {sys.path!r}\n{SCRIPT}")
        self.waggle("task", "run", "--count", "1", "--", "sh", "-c", 'trap "" TERM; "$@"', "-",
                    sys.executable, str(script), program.PROGRAM)
        self.ada.delta()
        self.assertEqual((self.ada.get("late"), self.ada.get("log")), (None, 1))

    def test_a_cancel_stops_async_work_and_a_background_task_outlives_its_success(self) -> None:
        async def main() -> None:
            async with waggle.AsyncAgent("eve", self.endpoint, timeout=PATIENCE) as eve:
                ended, later = asyncio.Event(), []

                async def write_later() -> None:
                    await ended.wait()
                    await eve.put("background", 1)

                async def work(task: waggle.Task) -> None:
                    if not task.parent:
                        later.append(asyncio.create_task(write_later()))
                        await task.spawn("child", name=await task.step("name", lambda: "0"))
                        return
                    try:
                        await task.charge("0.01")
                        await eve.task_cancel("r")
                        await asyncio.sleep(PATIENCE)
                    finally:
                        await eve.put("cleaned", 1)

                await eve.task_add("plan", task_id="r")
                self.assertEqual(await eve.work(work), {"done": 1, "cancelled": 1})
                [waited] = (await eve.task_wait("r", tree=True)).tasks
                self.assertEqual((waited["state"], waited["spent"]), ("cancelled", 0.01))
                await eve.clear(yes=True)
                ended.set()
                await later[0]

        asyncio.run(main())

    def test_the_demo_keeps_its_promises(self) -> None:
        done = subprocess.run([sys.executable, "-B", DEMO], capture_output=True, text=True,
                              env=program.environment(WAGGLE=program.PROGRAM), timeout=170)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("no report was mailed twice", done.stdout)


if __name__ == "__main__":
    program.main()
