"""Bugs to plant in a driver.

Each is called as bug(exchange, calls, caller) in place of exchange(calls, caller), and returns the
replies.
"""


def reads_find_nothing(exchange, calls, caller):
    """The replica never receives a commit."""
    if calls[0]["op"] == "get":
        return [{"exists": False}]
    return exchange(calls, caller)


class ReadsLag:
    """A key is always read as it was the first time."""

    def __init__(self):
        self._replies = {}

    def __call__(self, exchange, calls, caller):
        replies = exchange(calls, caller)
        if calls[0]["op"] == "get" and replies[0].get("exists"):
            return self._replies.setdefault(calls[0]["key"], replies)
        return replies


def writes_use_the_newest_version(exchange, calls, caller):
    """A put is checked against the live replica instead of what the application read."""
    if calls[0]["op"] == "put":
        exchange([{"op": "delta"}], caller)
        exchange([{"op": "get", "key": calls[0]["key"]}], caller)
    return exchange(calls, caller)


def writes_are_dropped(exchange, calls, caller):
    if calls[0]["op"] == "put":
        return [{"code": "committed"}]
    return exchange(calls, caller)


def acknowledgements_are_dropped(exchange, calls, caller):
    if calls[0]["op"] == "message_ack":
        return [{"code": "committed"}]
    return exchange(calls, caller)


def a_commit_is_reported_as_refused(exchange, calls, caller):
    replies = exchange(calls, caller)
    if calls[0]["op"] == "put" and list(calls[0]["value"])[-1] == "worker-0.1":
        return [{"code": "unavailable"}]
    return replies


def reports_lose_their_writes(exchange, calls, caller):
    return exchange([{name: value for name, value in call.items() if name != "writes"}
                     for call in calls], caller)


def conditional_puts_conflict(exchange, calls, caller):
    """To the application, this looks like a refusal that overtook the commit that caused it."""
    if calls[0].get("if_unchanged"):
        return [{"code": "conflict"}]
    return exchange(calls, caller)


def claims_overtake_reports(exchange, calls, caller):
    if calls[0]["op"] == "task_done":
        taken = exchange(calls[1:], caller)
        return [*exchange(calls[:1], caller), *taken]
    return exchange(calls, caller)


def groups_are_torn(exchange, calls, caller):
    if calls[0]["op"] == "group":
        calls = [{"op": "group", "entries": calls[0]["entries"][:1]}]
    return exchange(calls, caller)


def dependencies_are_ignored(exchange, calls, caller):
    return exchange([{name: value for name, value in call.items() if name != "depends_on"}
                     for call in calls], caller)


def reordered(op):
    """Pipelines that start with `op` take effect in reverse."""
    def bug(exchange, calls, caller):
        if calls[0]["op"] == op:
            return [exchange([call], caller)[0] for call in reversed(calls)][::-1]
        return exchange(calls, caller)
    return bug


def callers_are_confused(exchange, calls, caller):
    return exchange(calls, "everyone")


def trails_ignore_rules(exchange, calls, caller):
    if calls[0]["op"] == "presence_trail":
        return [{"points": [{"position": [0, 0]}]}]
    return exchange(calls, caller)


def predictions_are_unmarked(exchange, calls, caller):
    replies = exchange(calls, caller)
    for entity in replies[0].get("entities", []):
        entity.pop("predicted", None)
    return replies


def calls_time_out(exchange, calls, caller):
    return [{"code": "timeout"} for _ in calls]
