"""Transfers that take much longer than the limits on silence, and links that are cut meanwhile."""

import base64
import json
import os
import pty
import random
import select
import signal
import subprocess
import time

import proxy
from inbox import program

RATE = 50_000  # bytes a second; three heartbeats pass 75 kB
SIZE = 330_000  # takes longer than the default timeout


def record(key, size):
    value = random.Random(key).randbytes(size)
    return {"key": key, "type": "bytes", "base64": base64.b64encode(value).decode()}


class SlowLink(program.Case):
    heartbeat = "1s"

    def setUp(self):
        super().setUp()
        port, channel = proxy.free_ports(2)
        self.serve("--memory", listen=f"tcp://127.0.0.1:{port}",
                   config=f'[coordinator]\nbroadcast_ports = [{channel}, {channel}]\n')
        self.link = proxy.Proxy(proxy.NEAR, "127.0.0.1", [port, channel])
        self.addCleanup(self.link.close)
        self.link.rate, self.link.delay = RATE, 0.05
        self.far = f"tcp://{proxy.NEAR}:{port}"

    def robot(self, *arguments):
        return self.start("agent", "run", "--id", "robot", "--coordinator", self.far, *arguments)

    def store(self, *records):
        self.out("state", "import", "-", input="".join(json.dumps(one) + "\n" for one in records))

    def assert_holds(self, agent, one):
        self.assertEqual(agent.ask(op="get", key=one["key"]).get("base64"), one["base64"])

    def assert_never_lost(self, agent):
        self.assertEqual([event for event in agent.events if event.get("state") == "lost"
                          or event["event"] == "claim_lost"], [])

    def cut_after(self, *amounts):
        for amount in amounts:
            self.until(lambda amount=amount: self.link.passed > amount, f"{amount} bytes pass")
            self.link.cut()


class Steady(SlowLink):
    heartbeat = "1500ms"

    def test_a_large_value_arrives_once_and_shows_its_progress(self):
        self.store(record("map", SIZE))
        robot = self.robot()
        robot.wait_for("caught_up")
        self.assertLess(self.link.passed, 1.1 * SIZE)
        self.assert_holds(robot, record("map", SIZE))
        self.assert_never_lost(robot)
        progress = [event for event in robot.events if event["event"] == "progress"]
        done = [event["bytes_done"] for event in progress]
        self.assertTrue(len(done) > 1 and done == sorted(done), done)
        self.assertAlmostEqual(progress[-1]["bytes_expected"], SIZE, delta=1000)

    def test_a_member_answers_a_round_and_keeps_its_claim_during_its_upload(self):
        robot = self.robot("--partial")
        self.assertTrue(robot.ask(op="claim", pattern="dock", ttl="4s")["ok"])
        robot.ask(op="offer", key="k", value=1)
        robot.send({"op": "put", "id": "map", **record("map", SIZE)})
        self.until(lambda: self.link.passed > RATE, "the upload begins")
        self.assertEqual(self.json("sync", "k")["answered"], ["robot"])
        self.assertLess(self.link.passed, SIZE)
        self.assertTrue(robot.wait_for("settled", id="map")["ok"])
        self.assertLess(self.link.passed, 1.15 * SIZE)
        self.assert_never_lost(robot)

    def test_why_finds_no_fault_in_the_upload_of_a_queued_value(self):
        self.link.rate = 500_000
        (self.directory / "video").write_bytes(os.urandom(1_100_000))
        robot = self.robot("--data", self.directory / "robot")
        self.assertTrue(robot.ask(op="put", key="video", file="video")["ok"])
        self.assertNotIn("refused", self.waggle("why", "--min-age", "1ms").stdout)

    def test_a_full_replica_does_not_download_its_own_writes(self):
        self.link.delay = 0.15
        robot = self.robot()
        self.until(lambda: self.json("status", "--counters")["counters"].get("sessions_relayed"),
                   "the agent asks for the relay")
        records = [record(f"scan/{n}", SIZE // 6) for n in range(6)]
        robot.send(*({"op": "put", **one} for one in records))
        for _ in records:
            self.assertTrue(robot.wait_for("settled")["ok"])
        robot.ask(op="delta")
        self.assertLess(self.link.passed, 1.25 * SIZE)
        for one in records:
            self.assert_holds(robot, one)

    def test_an_answer_does_not_overtake_a_write_of_its_key(self):
        robot = self.robot("--partial")
        robot.wait_for("caught_up")
        robot.send({"op": "put", "id": "put", **record("k", 2 * RATE)})
        robot.ask(op="offer", key="k", value="offered")
        self.json("sync", "k")
        self.assertEqual(robot.wait_for("settled", again=True, id="put")["revision"], 1)
        self.assertEqual(self.json("state", "get", "k")["value"], "offered")

    def test_a_large_update_reaches_a_connected_agent(self):
        robot = self.robot("--changes")
        robot.wait_for("caught_up")
        for key, size in (("map", SIZE), ("plan", SIZE // 4)):
            self.store(record(key, size))
            robot.wait_for("change")
            self.assert_holds(robot, record(key, size))
        self.assert_never_lost(robot)

    def test_a_distant_agent_does_not_get_a_large_update_by_broadcast(self):
        self.link.delay = 0.15
        robot = self.robot("--changes")
        self.until(lambda: robot.ask(op="status")["counters"].get("slow_links"), "it is relayed")
        self.store(record("map", SIZE // 2))
        robot.wait_for("change", again=True)
        self.assertLess(self.link.passed, 0.7 * SIZE)
        self.assert_never_lost(robot)

    def test_a_large_checkpoint_outlasts_the_time_for_an_answer_and_lets_a_round_pass(self):
        self.link.rate = RATE // 5
        robot = self.robot("--partial")
        self.assertTrue(robot.ask(op="claim", pattern="dock", ttl="5m")["ok"])
        robot.ask(op="offer", key="k", value=1)
        robot.send({"op": "claim_renew", "id": "renew", "pattern": "dock",
                    "checkpoint": record("state", 90_000)["base64"]})
        self.until(lambda: self.link.passed > 15_000, "the upload begins")
        self.assertEqual(self.json("sync", "k")["answered"], ["robot"])
        self.assertTrue(robot.wait_for("claim_renewed", id="renew")["ok"])

    def test_a_waiting_worker_gets_a_large_task(self):
        robot = self.robot()
        robot.wait_for("caught_up")
        robot.send({"op": "task_claim", "id": "take", "wait": "1m"})
        robot.wait_for("claim_waits")
        body = record("body", 150_000)["base64"]
        self.attached_agent("boss").ask(op="task_add", title="map", body=body)
        self.assertTrue(robot.wait_for("claimed", id="take")["ok"])
        self.assertLess(self.link.passed, 4.5 * len(body))

    def test_workers_keep_their_claims_while_the_results_of_dependencies_arrive(self):
        boss = self.attached_agent("boss")
        results = {name: record(name, 75_000)["base64"] for name in "abcde"}
        for name, result in results.items():
            boss.ask(op="task_add", title=name, task_id=name)
            boss.ask(op="task_claim")
            boss.ask(op="task_done", task_id=name, result=result)
        for name in ("agent", "command"):
            boss.ask(op="task_add", title=name, task_id=name, after=list(results), retries=0)
        robot = self.robot()
        robot.send({"op": "task_claim", "id": "take", "ttl": "8s"})
        self.assertEqual(robot.wait_for("claimed", id="take")["results"], results)
        self.assertTrue(robot.ask(op="task_done", task_id="agent")["ok"])
        given = self.directory / "input"
        self.out("task", "run", "--coordinator", self.far, "--ttl", "8s", "--",
                 "sh", "-c", 'cat >"$0"', given)
        self.assertEqual(json.loads(given.read_text())["results"], results)
        self.out("task", "wait", "agent", "command")

    def test_a_worker_reports_a_task_that_is_cancelled_while_its_input_arrives(self):
        boss = self.attached_agent("boss")
        for name in "abcde":
            boss.ask(op="task_add", title=name, task_id=name)
            boss.ask(op="task_claim")
            boss.ask(op="task_done", task_id=name, result=record(name, 75_000)["base64"])
        boss.ask(op="task_add", title="sum", task_id="sum", after=list("abcde"))
        started = self.directory / "started"
        worker = subprocess.Popen(
            [program.PROGRAM, "task", "run", "--coordinator", self.far, "--count", "1", "--",
             "touch", started], env=program.environment(HOME=self.directory),
            stderr=subprocess.PIPE, text=True)
        self.addCleanup(worker.kill)
        self.until(lambda: self.link.passed > RATE, "the input is on its way")
        self.assertTrue(boss.ask(op="task_cancel", task_id="sum")["ok"])
        self.assertIn("sum: cancelled\n", worker.communicate(timeout=program.PATIENCE)[1])
        self.assertEqual(worker.returncode, 1)
        self.assertFalse(started.exists())

    def test_a_claim_that_is_granted_behind_a_download_is_kept(self):
        self.store(record("map", SIZE))
        robot = self.robot()
        robot.wait_for("progress")
        self.assertTrue(robot.ask(op="claim", pattern="dock", ttl="3s")["ok"])
        self.assertTrue(robot.ask(op="claim_renew", pattern="dock")["ok"])
        self.assert_never_lost(robot)

    def test_joining_counts_as_progress_for_an_agent_whose_input_has_ended(self):
        self.link.delay = 0.75
        robot = self.robot()
        robot.send({"op": "put", "id": "k", "key": "k", "value": "x"})
        robot.close_input()
        self.assertTrue(robot.wait_for("settled", id="k")["ok"])

    def test_the_default_timeout_measures_silence_and_a_given_one_does_not(self):
        value = random.Random(1).randbytes(SIZE)
        far = ("--coordinator", self.far)
        put = self.waggle("state", "put", "map", "--file", "-", "--type", "bytes", *far,
                          input=value)
        self.assertEqual(put.returncode, 0, put.stderr)
        self.assertEqual(self.waggle("state", "get", "map", *far).bytes, value)
        self.assertLess(self.link.passed, 2.2 * SIZE)
        self.expect(6, "state", "get", "map", "--timeout", "2s", *far)

    def test_an_agent_whose_input_has_ended_finishes_its_upload(self):
        robot = self.robot("--partial")
        robot.send({"op": "put", "id": "map", **record("map", SIZE)})
        robot.close_input()
        self.assertTrue(robot.wait_for("settled", id="map")["ok"])

    def test_a_terminal_shows_the_progress(self):
        self.store(record("map", 3 * RATE))
        terminal, errors = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, errors)
        self.start("agent", "run", "--id", "robot", "--coordinator", self.far, stderr=errors)
        shown, deadline = b"", time.monotonic() + program.PATIENCE
        while b" of 150 kB (" not in shown:
            self.assertLess(time.monotonic(), deadline, shown)
            if select.select([terminal], [], [], 1)[0]:
                shown += os.read(terminal, 1000)


class Cut(SlowLink):
    """Each cut comes before the transfer could finish if it started again."""

    CUTS = (100_000, 200_000, 300_000)

    def test_a_large_value_resumes_in_both_directions(self):
        self.store(record("map", SIZE))
        robot = self.robot()
        self.cut_after(*self.CUTS)
        robot.wait_for("caught_up")
        self.assertLess(self.link.passed, 1.3 * SIZE)
        self.assert_holds(robot, record("map", SIZE))
        for event in robot.events:
            self.assertNotIn("restarted", event.get("text", ""))

        self.link.passed = 0
        robot.send({"op": "put", "id": "up", **record("up", SIZE)})
        self.cut_after(*self.CUTS)
        self.assertTrue(robot.wait_for("settled", id="up")["ok"])
        self.assertLess(self.link.passed, 1.4 * SIZE)
        self.assertEqual(self.json("state", "get", "up")["base64"], record("up", SIZE)["base64"])

    def check_load_resumes(self, *arguments):
        records = [record(f"tile/{n * 7 % 900:03}", 1000) for n in range(900)]
        self.store(*records)
        self.link.rate = 4 * RATE
        robot = self.robot(*arguments)
        self.cut_after(400_000)
        # Keys change that have arrived, and that have not.
        for gone in (records.pop(0), records.pop()):
            self.out("state", "rm", gone["key"])
        for changed in (records[0], records[-1]):
            changed["base64"] = "AAAA"
            self.store(changed)
        self.cut_after(800_000)
        robot.wait_for("caught_up")
        self.assertLess(self.link.passed, 1_400_000)
        listed = robot.ask(op="list", glob="tile/*", limit=1000)["records"]
        self.assertEqual({one["key"]: one["base64"] for one in listed},
                         {one["key"]: one["base64"] for one in records})

    def test_a_full_replica_keeps_its_chunks(self):
        self.check_load_resumes()

    def test_a_subscription_keeps_its_updates(self):
        self.check_load_resumes("--subscribe", "tile/*")

    def test_an_agent_that_is_cut_in_its_first_catch_up_leaves_a_deleted_swarm_deleted(self):
        self.store(record("map", SIZE))
        robot = self.robot()
        robot.wait_for("progress")
        self.link.refusing = True
        self.link.cut()
        self.out("swarm", "rm", "default", "--yes", "--force")
        self.link.refusing = False
        self.assertIn("was deleted", robot.wait_for("link", state="ended")["text"])
        self.assertEqual(self.json("status")["swarms"], [])

    def test_a_command_resumes(self):
        self.store(record("map", SIZE))
        with subprocess.Popen([program.PROGRAM, "state", "get", "map", "--coordinator", self.far],
                              stdout=subprocess.PIPE, env=program.environment()) as get:
            self.cut_after(*self.CUTS)
            value = get.communicate(timeout=program.PATIENCE)[0]
        self.assertEqual(base64.b64encode(value).decode(), record("map", SIZE)["base64"])
        self.assertLess(self.link.passed, 1.3 * SIZE)


class PausedReader(program.Case):
    heartbeat = program.LONG_HEARTBEAT

    def test_it_loses_its_broadcast_connection_and_catches_up_later(self):
        self.serve("--memory", config='[limits]\npeer_queue = "8MiB"\n')
        reader, writer = self.attached_agent("reader"), self.attached_agent("writer", "--partial")
        reader.signal(signal.SIGSTOP)
        for n in range(24):
            last = record(f"report/{n}", 1_000_000)
            self.assertTrue(writer.ask(op="put", **last)["ok"])
        self.until(lambda: self.json("status", "--counters")["counters"]["connections_ended"],
                   "the reader is disconnected")
        reader.signal(signal.SIGCONT)
        self.assertEqual(reader.ask(op="get", key=last["key"], at_least=24)["base64"],
                         last["base64"])


if __name__ == "__main__":
    program.main()
