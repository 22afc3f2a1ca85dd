"""Metrics, health checks and logs."""

import json
import shutil
import signal
from pathlib import Path

import program
from http_case import HttpCase

SCHEDULE = '[[schedule]]\nname = "often"\nevery = "100ms"\n'
DEAD_TASKS = 'tasks{state="dead",swarm="default"}'
OPEN_TASKS = 'tasks{state="open",swarm="default"}'


class MonitoringCase(HttpCase):
    def run_agent_once(self, key, revision):
        agent = self.attached_agent("ada", "--data", "ada")
        agent.ask(op="get", key=key, at_least=revision, id=1)
        agent.close_input()
        agent.wait()


class Metrics(MonitoringCase):
    def test_they_count_what_happened(self):
        self.serve_http(env=program.environment(WAGGLE_HEARTBEAT="30s"))
        self.put("a")
        self.call("/v1/put", {"key": "a", "value": 1, "if_version": 9}, status=409)
        self.call("/v1/list?swarm=none", status=404)
        self.call("/v1/presence_set",
                  {"space": "s", "entity": "e", "position": [1, 2], "ttl": "1h"})
        self.attached_agent("ada")
        self.call("/v1/sync", {"keys": ["a"]})
        metrics = self.await_metrics({
            'keys{swarm="default"}': 1, 'presence_entities{swarm="default"}': 1,
            'agents{health="healthy",swarm="default"}': 1, "round_duration_seconds_count": 1})
        # A slow reply makes the client ask again, so these have no exact value.
        for name in ('writes_total{code="committed"}', 'writes_total{code="conflict"}',
                     'errors_total{code="not_found"}', "commit_duration_seconds_sum",
                     "store_written_bytes_total", "transport_bytes_in_total"):
            self.assertGreater(metrics[name], 0, name)
        self.assertEqual(self.call("/v1/metrics?names=a,b&names=keys")["metrics"],
                         [{"name": "waggle_keys", "labels": {"swarm": "default"}, "value": 1}])
        history = self.call("/v1/metrics?names=commit_duration_seconds&history=true")["history"]
        self.assertEqual({metric["name"] for sample in history for metric in sample["metrics"]},
                         {"waggle_commit_duration_seconds"})

    def test_a_returning_agent_saves_the_bytes_that_it_already_has(self):
        self.serve_http("--memory")
        for key, size in (("large", 100_000), ("small", 1)):
            self.run_agent_once(key, self.put(key, "v" * size)["revision"])
        self.until(lambda: self.metrics()["delta_saved_bytes_total"] >= 100_000, "the savings")
        self.assertGreaterEqual(self.metrics()["catch_up_duration_seconds_count"], 2)

    def test_dead_tasks_are_counted_across_a_restart(self):
        self.serve_http()
        for name in "abc":
            self.call("/v1/task_add", {"task_id": name, "title": name})
            token = self.call("/v1/task_claim", {"ttl": "1h"})["token"]
            self.call("/v1/task_fail", {"task_id": name, "token": token, "retry": False})
        self.call("/v1/task_retry", {"task_id": "a"})
        self.call("/v1/task_cancel", {"task_id": "b"})
        self.await_metrics({DEAD_TASKS: 1, OPEN_TASKS: 1})
        self.server.end()
        self.serve_http()
        self.await_metrics({DEAD_TASKS: 1, OPEN_TASKS: 1})


class Health(MonitoringCase):
    def failing(self):
        return {check["name"] for check in self.json("health")["checks"] if check["status"] != "ok"}

    def test_a_warning_shows_its_remedy_and_fails_only_strict_runs(self):
        self.serve_http("--memory", config='[limits]\nstate_bytes_max = "10KiB"\n')
        self.assertNotIn("state_size", self.failing())
        self.put("k", "v" * 9500)
        self.until(lambda: "state_size" in self.failing(), "the warning")
        self.assertIn("Raise limits.state_bytes_max", self.expect(5, "health", "--strict").stdout)
        self.assertEqual(self.call("/readyz")["status"], "warning")

    def test_a_replaced_store_warns_but_a_mistyped_cursor_does_not(self):
        self.serve_http()
        self.put("a")
        self.call("/v1/changes?since=99", status=410)
        self.until(lambda: self.metrics()["delta_resets_total"] > 0, "the next sample")
        self.assertEqual(self.metrics()['health_check_status{check="rollback"}'], 0)
        self.server.end()
        shutil.copytree(self.directory / "coordinator", self.directory / "old",
                        ignore=lambda path, names: [n for n in names if Path(path, n).is_socket()])
        self.serve_http()
        self.put("b")
        self.run_agent_once("b", 2)
        self.serve_http("--data", "old")
        self.until(lambda: "writable" in self.metrics(), "the first sample")
        self.agent("ada", "--data", "ada")
        self.until(lambda: "rollback" in self.failing(), "the warning")

    def test_a_failing_schedule_is_reported_without_http(self):
        self.serve("--memory", config=SCHEDULE)
        self.until(lambda: "schedules" in self.failing(), "the warning")

    def test_a_full_disk_is_live_but_not_ready(self):
        self.serve_http(config='[coordinator]\ndisk_reserve = "99999999GiB"\n')
        self.await_metrics({'health_check_status{check="writable"}': 2})
        self.assertTrue(self.call("/healthz")["live"])
        self.assertIn("writable", self.call("/readyz", status=503)["text"])
        self.assertEqual(self.json("health", code=5)["status"], "critical")

    def test_an_unreachable_coordinator_is_critical(self):
        self.endpoint = f"ipc://{self.directory}/nobody"
        [check] = self.json("health", "--timeout", "100ms", code=5)["checks"]
        self.assertEqual((check["name"], check["status"]), ("reachable", "critical"))


class Logs(HttpCase):
    def log_lines(self, level):
        self.serve_http("--log-format", "json", "--log-level", level,
                        config='[coordinator]\ndisk_reserve = "99999999GiB"\n')
        self.fetch('/"quoted"')
        self.server.signal(signal.SIGTERM)
        self.server.wait()
        return [json.loads(line) for line in self.server.err.lines]

    def test_json_lines_have_a_time_a_level_and_a_message(self):
        lines = self.log_lines("debug")
        self.assertEqual({tuple(line) for line in lines}, {("time", "level", "message")})
        self.assertEqual({line["level"] for line in lines}, {"debug", "info", "warning"})
        self.assertIn('HTTP GET /"quoted" from 127.0.0.1: 404', [line["message"] for line in lines])

    def test_lower_levels_are_dropped(self):
        self.assertEqual({line["level"] for line in self.log_lines("warning")}, {"warning"})


if __name__ == "__main__":
    program.main()
