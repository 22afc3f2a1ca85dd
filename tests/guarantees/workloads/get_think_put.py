"""Workers read a document, think, and write it back with one more field. No field is lost."""

from .history import History
from .workload import Workload, think, verify

KEY = "app/document"


class GetThinkPut(Workload):
    agents = 3
    seed = [{"op": "put", "key": KEY, "value": {}}]

    def __init__(self):
        self._history = History()

    def put(self, session, document, tag, **condition):
        think()
        reply = session.call("put", key=KEY, value={**document, tag: True}, **condition)
        return self._history.record(tag, reply)

    def check_final_state(self):
        self._history.check(list(self.testbed.committed(KEY)[KEY]))


class ConditionalPuts(GetThinkPut):
    """A put is refused if the document has changed, and the next read shows that change."""

    def step(self, worker, tag):
        session = worker.driver.session()
        if worker.driver.has_view:
            document, condition = session.get(KEY), {"if_unchanged": True}
        else:
            record = session.list(KEY)[KEY]
            document, condition = record["value"], {"if_version": record["version"]}
        reply = self.put(session, document, tag, **condition)
        if reply.code == "conflict":
            verify(session.get(KEY) != document,
                   f"{tag} reads the same document after a conflict: {reply}")
        reply.require()


class MergedPuts(GetThinkPut):
    """The coordinator merges concurrent puts, which never touch the same field."""

    policies = f'[[policy]]\nprefix = "{KEY}"\nstrategy = "merge"\n'

    def step(self, worker, tag):
        session = worker.driver.session()
        self.put(session, session.get(KEY), tag).require()
