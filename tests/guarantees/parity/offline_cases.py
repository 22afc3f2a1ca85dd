"""What an agent writes while it is offline, and what somebody else writes meanwhile."""

import random
from dataclasses import dataclass, replace

POLICIES = ("lww", "fww", "merge", "manual")


@dataclass(frozen=True)
class Case:
    """The agent makes `online`, and then `writes` offline. Another agent makes the other calls."""

    writes: list
    start: list = ()
    online: list = ()
    missed: list = ()  # reaches the agent's replica or copy, but the application does not read it
    before: list = ()
    after: list = ()
    policy: str = "lww"

    def __str__(self):
        def text(call):
            return " ".join(f"{name}={one}" if name != "op" else one
                            for name, one in call.items() if (name, one) != ("key", "k"))
        return "".join(f"\n  {name}: {'; '.join(map(text, getattr(self, name)))}"
                       for name in ("start", "online", "missed", "before", "writes", "after")
                       if getattr(self, name))

    def within(self, prefix):
        """Gives it keys of its own."""
        def move(call):
            moved = {"key": prefix + call["key"]} if "key" in call else {}
            if "entries" in call:
                moved["entries"] = list(map(move, call["entries"]))
            if "depends_on" in call:
                moved["depends_on"] = {prefix + key: one for key, one in call["depends_on"].items()}
            return call | moved
        return replace(self, **{name: list(map(move, calls))
                                for name, calls in vars(self).items() if name != "policy"})


def call(op, **arguments):
    return {"op": op, **arguments}


def on(op, key="k", **arguments):
    return call(op, key=key, **arguments)


def put(value, **arguments):
    return on("put", value=value, **arguments)


def patch(patch, **arguments):
    return on("patch", patch=patch, **arguments)


def step(op, path, **arguments):
    return patch([call(op, path=path, **arguments)])


GET, DELETE = on("get"), on("delete")
READ_VERSION = "the version that the key had at the start"
DOCUMENT = {"a": 1, "b": {"c": 2}, "n": 5, "list": ["x", "y"], "log": ["x"]}
STOCK = {"type": "bounded-counter"}


def typed(type, *calls):
    return [one | {"type": type} for one in calls]


# Writes by the type of value that they fit. The first one creates such a value. A map can have
# fields of several types with one name, which a copy's values cannot express. These have none.
WRITES = {
    "text": [put("one"), put("two"), put(""), on("put", base64="AAE="), put(7), put(None)],
    "document": [
        put(DOCUMENT), put(DOCUMENT | {"a": 2}), put(DOCUMENT | {"n": 6}), patch({"a": 3}),
        patch({"a": None, "d": {"e": None}}), patch({"b": {"c": 4}}), patch({"b": {"d": 1}}),
        step("add", "/list/-", value="z"), step("add", "/list/0", value="w"),
        step("remove", "/list/1"), step("replace", "/a", value=9), step("test", "/a", value=1),
        step("move", "/m", **{"from": "/a"}), step("copy", "/b/c", **{"from": "/n"}),
        on("setfield", field="a", value=7), on("setfield", field=["b", "c"], value="deep"),
        on("rmfield", field="a"), on("delete", field="b"), put(8, field="a"),
        on("incr", field="n", amount=2), on("add", field="list", elements=["q", "p"]),
        on("remove", field="list", elements=["x"]), on("append", field="log", elements=["x"])],
    "array": [put(["x"]), put([]), on("add", elements=["b", "a"]), on("remove", elements=["x"]),
              on("append", elements=["y"])],
    "number": [put(1), put(2.5), on("incr", amount=0.1)],
    "multi-register": [put("a", beside=True), put({"b": 1}, beside=True)],
    "counter": [on("incr", type="counter"), *[on("incr", amount=one) for one in (-3, 0.1, 0.2)]],
    "grow-counter": typed("grow-counter", on("incr", amount=2), on("incr", amount=-1)),
    "resettable-counter": [*typed("resettable-counter", on("incr", amount=2)), on("reset")],
    "bounded-counter": [on("incr", amount=5, **STOCK), on("incr", amount=-2, **STOCK),
                        on("reserve", amount=2), on("release", amount=1)],
    "max": [on("max", value=value) for value in (5, 3, 10, 7.5)],
    "min": [on("min", value=value) for value in (5, 3, 10, -0.5)],
    "once": [on("once")],
    **{type: typed(type, on("on"), on("off")) for type in ("enable-flag", "disable-flag")},
    **{type: typed(type, on("add", elements=["m", "b"]), on("add", elements=["z", "a", "b"]),
                   on("add", elements=[{"n": 1}, {"base64": "/w=="}, "\uff21", "\U0001f41d"]),
                   on("remove", elements=["b"]), on("remove", elements=["z", {"n": 1}]))
       for type in ("set", "grow-set", "remove-wins-set")},
    "map": [on("setfield", field="a", value=1), on("setfield", field="/a", value="two"),
            on("setfield", field=["b", "c"], value={"d": 1}), on("rmfield", field="a"),
            on("rmfield", field="b"), on("rmfield", field=["b", "c"]), on("incr", field="n"),
            on("add", field="tags", elements=["t", "s"]), on("max", field="top", value=3),
            on("on", field="flag"), on("append", field="note", text="hi")],
    "shared-text": [on("append", text="hum \U0001f41d hum"), on("append", text="!"),
                    on("insert", at=0, text="A"), on("insert", at=5, text="B"),
                    on("erase", at=1, count=2), on("erase", at=4)],
    "list": [on("append", elements=["a", {"b": 1}, "c"]), on("insert", at=1, elements=["d"]),
             on("erase", at=0, type="list"), on("append", elements=["e"])],
}


def conflicts():
    """Each policy decides each kind of write against an earlier and a later one."""
    first, theirs = [put(DOCUMENT)], put(DOCUMENT | {"a": "theirs"})
    for policy in POLICIES:
        for mine in (put(DOCUMENT | {"a": "mine"}), put(DOCUMENT | {"n": 0}), DELETE,
                     patch({"a": "mine", "n": 0}), patch({"n": 0}),
                     on("setfield", field="a", value="mine")):
            for when in ("missed", "before", "after"):
                for start, other in (first, theirs), (first, DELETE), ([], theirs):
                    yield Case([mine], start, [GET], policy=policy, **{when: [other]})


def conditions():
    for condition in ({"if_unchanged": True}, {"if_version": READ_VERSION}, {"if_absent": True},
                      {"base": READ_VERSION}, {"base": 0}, {"depends_on": {"other": 0}}):
        for mine in put({"a": 2}), patch({"a": 2}):
            for before in [], [patch({"a": 3})], [put(1, key="other")]:
                yield Case([mine | condition, GET, patch({"b": 1})], [put({"a": 1})], [GET],
                           before=before, policy="manual")


def implied_types():
    """Python must name the key's type, and TypeScript may leave it out."""
    for type in "resettable-counter", "grow-set":
        write = {**WRITES[type][0], "implied_type": type}
        del write["type"]
        for later in [], [on("reset") if type == "resettable-counter" else DELETE]:
            yield Case([write, *later], WRITES[type][:1])


def unread_changes():
    text, append, erase = on("append", text="abc"), on("append", text="z"), on("erase", at=0)
    yield Case([append], [text], [GET], missed=[text])
    yield Case([on("rmfield", field="a")], [on("incr", field="n")], [GET], WRITES["map"][:1])
    yield Case([append, erase], [text], after=[DELETE])
    yield Case([DELETE, append, erase], [text], before=[text])  # the deletion is refused
    yield Case([on("remove", elements=["x"]), on("append", elements=["y"]),
                on("add", elements=["a"])], [put(["x"])], before=[DELETE])


def groups():
    group = call("group", entries=[put(2), on("incr", "count"), on("add", "tags", elements=["a"])])
    for policy in POLICIES:
        for when in "before", "after":
            yield Case([group, on("incr", "count")], [put(1)], policy=policy, **{when: [put(3)]})


def coordination():
    def task(name):
        return call("task_add", title=name, task_id=name, group="mail", retries=0, budget=1)

    def proposal(name):
        return call("propose", title=name, proposal_id=name, electorate=["ada"], open_for="1h")

    yield Case([on("handover", amount=1, to="bob"), on("reclaim", amount=1, **{"from": "bob"})],
               [on("incr", amount=9, **STOCK), on("reserve", amount=2)], [on("reserve", amount=3)])
    yield Case([task("new"), task("taken") | {"title": "mine"},
                call("task_change", task_id="new", priority=5),
                call("task_budget", task_id="new", amount=2), call("task_cancel", task_id="old"),
                call("task_retry", task_id="old"), call("task_limit", group="mail", concurrency=4),
                call("task_pause", group="mail"), call("task_resume", group="mail")],
               online=[task("old")], before=[task("taken")])
    for op in "task_done", "task_fail":
        yield Case([call(op, task_id=op)], [task(op)],
                   [call("task_claim", of=op, ttl="1h", survive_rejoin=True)])
    yield Case([call("schedule_add", name=name, keys=["none"], every="1h") for name in "st"]
               + [call(f"schedule_{verb}", name="s") for verb in ("pause", "resume", "run")]
               + [call("schedule_remove", name="t")])
    yield Case([call("message_send", to="bob", body="hello", message_id="out"),
                call("message_ack", message_id="in"), call("agent_describe", role="scout"),
                call("agent_forget", agent="eve")],
               [call("message_send", to="ada", body="hi", message_id="in"),
                call("agent_describe", agent="eve", role="guard")])
    yield Case([call("vote", proposal_id="theirs", vote="for"), proposal("mine"),
                call("cancel", proposal_id="mine")], [proposal("theirs")])


def table():
    for writes in WRITES.values():
        for write in writes:
            yield Case([write])
            yield Case([write], writes[:1])
        for other in WRITES.values():
            yield Case(other[:1], writes[:1])
    for cases in conflicts, conditions, implied_types, unread_changes, groups, coordination:
        yield from cases()


def random_case(seed):
    draw = random.Random(seed)
    writes = WRITES[draw.choice([*WRITES, *["document"] * 8, "map", "map", "shared-text"])]

    def some(*counts, extra=()):
        return draw.choices([*writes, *writes, DELETE, *extra], k=draw.choice(counts))

    return Case(some(1, 2, 3, 4, extra=[GET]), writes[:1] * (draw.random() < 0.8),
                [GET] * draw.choice([0, 1]), some(0, 0, 0, 1), some(0, 1), some(0, 1),
                draw.choice(POLICIES))
