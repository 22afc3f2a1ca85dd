"""A message is delivered in order until it is acknowledged, and never afterwards."""

import collections

from .workload import Worker, Workload, think, verify


class Mailbox(Workload):
    def __init__(self) -> None:
        self._unread: dict[str, list[str]] = collections.defaultdict(list)
        self._acknowledged: set[str] = set()

    def step(self, worker: Worker, tag: str) -> None:
        """A client has no name of its own, so each worker names a mailbox."""
        session, box = worker.driver.session(), f"box-{worker.name}"
        unread = self._unread[box]
        for body in (f"{tag} first", f"{tag} second"):
            session.call("message_send", to=box, agent=box, body=body).require()
            unread.append(body)
        think()
        messages = session.call("message_receive", agent=box, limit=1000).require()["messages"]
        bodies = [message["body"] for message in messages]
        # A call with an unknown outcome may have added a message, or left one.
        verify([body for body in bodies if body in unread] == unread,
               f"messages were lost, repeated or reordered: sent {unread}, received {bodies}")
        verify(self._acknowledged.isdisjoint(bodies), f"acknowledged messages came again: {bodies}")
        for message in messages[:2]:
            if message["body"] in unread:
                unread.remove(message["body"])
            session.call("message_ack", agent=box, message_id=message["message_id"]).require()
            self._acknowledged.add(message["body"])
