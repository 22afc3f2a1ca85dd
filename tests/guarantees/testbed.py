"""The processes of one scenario."""

import json
import time

from drivers import FRONT_ENDS
from drivers.commands import run_command
from drivers.json_lines import JsonLinesDriver
from faults import FAULTS
from program import PATIENCE
from replicas import REPLICAS
from session import RETRY_SECONDS, Retry, Session

# The session of a killed agent ends after 4.5 s.
HEARTBEAT_WITH_RESTARTS = "500ms"


class Testbed:
    def __init__(self, case, scenario, workload):
        """Everything that is started here ends with `case`, a program.Case."""
        self.case = case
        self.replica = REPLICAS[scenario.replica]
        options = []
        if self.replica.access_rules:
            rules = case.directory / "rules.toml"
            rules.write_text(self.replica.access_rules)
            rules.chmod(0o600)
            options = ["--access-rules", rules]
        restarts = workload.restarts_agents or scenario.fault == "agent_restart"
        heartbeat = HEARTBEAT_WITH_RESTARTS if restarts else case.heartbeat
        self.service = FAULTS[scenario.fault].service(case, workload.policies, options, heartbeat)
        # Partial and filtered replicas leave this key out.
        self._seed([{"op": "put", "key": "other/key", "value": 1}, *workload.seed])
        self.drivers = [
            FRONT_ENDS[scenario.front_end](case, self.service, f"worker-{number}", self.replica,
                                           durable=restarts)
            for number in range(workload.agents)]

    def start_helper(self):
        """Starts a member that is not under test."""
        return JsonLinesDriver(self.case, self.service, "helper", REPLICAS["full"], durable=False)

    def committed(self, glob):
        """Reads the values of the matching keys from the coordinator, which is linearizable."""
        session = Session(lambda calls: [run_command(self.case, self.service.direct_endpoint, call)
                                         for call in calls])
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                return {key: record.get("value") for key, record in session.list(glob).items()}
            except Retry as failure:
                if time.monotonic() > deadline:
                    raise AssertionError(f"cannot read {glob}: {failure}") from None
                time.sleep(RETRY_SECONDS)

    def _seed(self, writes):
        self.case.out("agent", "run", "--id", "setup", "--strict", "--drain", "35s",
                      "--coordinator", self.service.direct_endpoint,
                      input="".join(json.dumps(write) + "\n" for write in writes))
