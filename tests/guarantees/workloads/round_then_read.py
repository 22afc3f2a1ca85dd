"""Another member offers a value, and a worker starts a round. The worker then reads the result."""

from session import Retry

from .workload import Workload, verify


class RoundThenRead(Workload):
    """Every step has its own key with a single offer, so a resolved round can only choose that."""

    def start(self, testbed):
        self._helper = testbed.start_helper()
        return super().start(testbed)

    def step(self, worker, tag):
        key = f"app/round/{tag}"
        self._helper.session().call("offer", key=key, value=tag).require()
        session = worker.driver.session()
        report = session.call("sync", keys=[key], timeout="2000ms").require()
        if report["outcome"] != "resolved":
            raise Retry(report)
        value = session.get(key)
        verify(value == tag, f"{worker.name} reads {value!r} after a round that chose {tag!r}")
