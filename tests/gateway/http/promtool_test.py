"""Checks the metrics and the alert rules with Prometheus's own tool."""

import pathlib
import re
import subprocess

import program
from http_case import HttpCase

HERE = pathlib.Path(__file__).resolve().parent


class Promtool(HttpCase):
    def promtool(self, *arguments, text=""):
        done = subprocess.run(["promtool", *arguments], input=text, text=True, capture_output=True,
                              timeout=program.PATIENCE)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_metrics_are_valid_and_include_all_that_the_alerts_use(self):
        self.serve_http("--snapshot-dir", "backups",
                        config='[[schedule]]\nname = "hourly"\nevery = "1h"\n')
        self.put("k", query="?swarm=a%22b%5Cc")
        self.await_metrics({r'keys{swarm="a\"b\\c"}': 1})
        self.until(lambda: "snapshot_age" in self.fetch("/metrics").text, "a snapshot")
        text = self.fetch("/metrics").text
        self.promtool("check", "metrics", text=text)
        alerts = (HERE.parents[2] / "packaging/prometheus/alerts.yml").read_text()
        used, exported = (set(re.findall(r"waggle_\w+", source)) for source in (alerts, text))
        # Only a cluster node has this one; tests/cluster/reachability_test.py checks it.
        self.assertEqual(used - exported, {"waggle_cluster_shard_served"})

    def test_the_alerts_fire_only_for_a_failing_coordinator(self):
        self.promtool("test", "rules", HERE / "alerts_test.yml")


if __name__ == "__main__":
    program.main()
