"""The outcomes of writes that each add one unique tag to the state."""

from .workload import verify


class History:
    def __init__(self):
        self._replies = {}

    def record(self, tag, reply):
        self._replies[tag] = reply
        return reply

    def acknowledged(self):
        return {tag for tag, reply in self._replies.copy().items() if reply.done}

    def check(self, tags):
        """A write with an unknown outcome may be present or absent."""
        lost = self.acknowledged() - set(tags)
        verify(not lost, f"acknowledged writes were lost: {sorted(lost)}; the state has {tags}")
        refused = {tag: self._replies[tag] for tag in tags if self._replies[tag].refused}
        verify(not refused, f"writes were refused but applied: {refused}")
        verify(len(set(tags)) == len(tags), f"a write was applied twice: {tags}")
