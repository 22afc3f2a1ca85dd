"""The calls, by topic. A topic is a function from the name of the agent to its rows."""

import datetime
import functools
import json
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace

import waggle
from drivers.python_agent import invoke
from program import PATIENCE

from .sides import Thrown, may_read

HALF_EMOJI = "\ud83d"
TOPICS = {}


@dataclass(frozen=True)
class Row:
    python: Callable  # takes the agent
    typescript: str  # an expression that uses `agent`
    fails: str = ""  # the error that the administrator gets, so that a mistyped row is noticed
    op: str = ""
    by_boss: bool = False
    only_typescript_fails: str = ""  # its error, where docs/clients/python.md lists a difference


@dataclass(frozen=True)
class Topic:
    rows: Callable
    python_options: dict = field(default_factory=dict)
    typescript_options: str = ""
    quotes_exceptions: bool = False  # its handlers fail tasks by raising


def topic(*options, **flags):
    return lambda rows: TOPICS.setdefault(rows.__name__, Topic(rows, *options, **flags))


def call(op, fails="", **arguments):
    return Row(lambda agent: invoke(agent, op, None, **arguments),
               f'agent.call("{op}", {json.dumps(arguments)})', fails, op)


def boss(op, **arguments):
    """Prepares or inspects the swarm."""
    return replace(call(op, **arguments), by_boss=True)


def reading(name, key, row):
    """An unreadable key is absent from a replica, but the coordinator denies the request."""
    return row if may_read(name, key) else replace(row, only_typescript_fails="Denied")


def get(name, key):
    return reading(name, key, Row(lambda agent: agent.get(key), f'agent.get("{key}")'))


def get_record(name, key, **options):
    return reading(name, key, call("get", key=key, **options))


def if_readable(name, key, *rows):
    """For calls that depend on reading the key."""
    return rows if may_read(name, key) else ()


def fail(error):
    raise error


def within(block, work):
    with block as held:
        return work(held)


@topic()
def registers(name):
    for key in ("app/plan", "other/plan"):
        yield from [
            boss("put", key=key, value={"a": 1}),
            get(name, key),
            get_record(name, key),
            *if_readable(name, key, call("put", key=key, value={"a": 2}, if_unchanged=True)),
            call("put", key=key, value={"a": 3}, ttl="1h", metadata={"by": "me"}),
            call("put", "Conflict", key=key, value=4, if_version=1),
            call("put", "Conflict", key=key, value=5, if_absent=True),
            call("patch", key=key, patch={"b": 1}, ttl="2h"),
            boss("get", key=key),
            call("delete", key=key),
            call("delete", key=key),
            get_record(name, key),
            *if_readable(name, key, call("patch", key=key + "/absent", patch={"b": 1})),
        ]
    yield from [
        call("put", "Rejected", key="", value=1),
        call("put", "Rejected", key="app/number", value="one"),
        call("group", entries=[{"op": "put", "key": "app/a", "value": 1},
                               {"op": "incr", "key": "other/b"}]),
        call("put", "Conflict", key="app/b", value=1, depends_on={"other/plan": 1}),
        reading(name, "app/a", call("get", keys=["app/a", "app/absent"])),
        call("list"),
        call("key_page", prefix="app/"),
        call("list", glob="other/*", limit=1),
        call("list", glob="other/*", limit=1, reverse=True, keys_only=True),
        call("list", glob="other/\\*", escape=True),
        call("list", "Rejected", glob="other/\\", escape=True),
        Row(lambda agent: agent.get_all(), "agent.getAll()"),
        Row(lambda agent: agent.get_all("other/*"), 'agent.getAll("other/*")'),
        call("delete_prefix", prefix="app/"),
    ]


@topic()
def values(name):
    deep = functools.reduce(lambda inner, _: [inner], range(300), 1)
    for python, typescript in [(None, "null"), ("🐝", '"🐝"'), (1.0, "1.0"), ({}, "{}"),
                               (2**63, "2n ** 63n"), (b"\xff", "Uint8Array.of(255)")]:
        yield Row(lambda agent, value=python: agent.put("app/value", value),
                  f'agent.put("app/value", {typescript})')
        yield get(name, "app/value")
    for python, typescript in [(float("nan"), "NaN"), (Thrown(), "new Error()"),
                               ([b"a"], "[Uint8Array.of(97)]"), (deep, json.dumps(deep)),
                               (HALF_EMOJI, json.dumps(HALF_EMOJI))]:
        yield Row(lambda agent, value=python: agent.put("app/value", value),
                  f'agent.put("app/value", {typescript})', "Rejected")
    if name == "admin":
        yield Row(lambda agent: agent.put("app/value", "x" * 9_000_000),
                  'agent.put("app/value", "x".repeat(9e6))')
        yield Row(lambda agent: len(agent.get("app/value")),
                  'agent.get("app/value").then((value) => value.length)')
    yield from [
        Row(lambda agent: agent.get(HALF_EMOJI), r'agent.get("\ud83d")', "Rejected"),
        call("incr", key="app/cost", amount=0.1 + 0.2),
        call("incr", "Rejected", key="app/cost", amount=1e-20),
        call("put", "Rejected", key="app/lease", value=1, ttl="soon"),
        call("put", "Rejected", key="app/lease", value=1, ttl=-1),
        Row(lambda agent: agent.put("app/lease", 1, ttl=float("inf")),
            'agent.put("app/lease", 1, { ttl: Infinity })', "Rejected"),
        Row(lambda agent: agent.group([{"op": "put", "key": "app/lease", "value": 1, "ttl": 900}]),
            'agent.group([{ op: "put", key: "app/lease", value: 1, ttl: 900_000 }])'),
    ]


@topic()
def updates(name):
    def double(key, fails=""):
        return Row(lambda agent: agent.update(key, lambda old: old + old, 1),
                   f'agent.update("{key}", (old = 1) => old + old)', fails)

    return [
        boss("put", key="app/kept", value=1, ttl="1h", metadata={"by": "boss"}),
        boss("put", key="app/string", value="a", type="json"),
        boss("incr", key="app/counter"),
        double("app/kept"),
        double("app/string"),
        double("app/counter", "Rejected"),
        *if_readable(name, "app/absent", double("app/absent"),
                     Row(lambda agent: agent.update("app/absent", lambda old: None),
                         'agent.update("app/absent", () => {})', "Rejected")),
    ]


@topic()
def crdts(name):
    return [
        boss("add", key="app/set", elements=["a"]),
        boss("append", key="app/text", text="a🐝c"),
        boss("incr", key="app/stock", amount=9, type="bounded-counter"),
        boss("reserve", key="app/stock", amount=2),
        call("incr", key="app/counter", amount=3, type="resettable-counter"),
        call("reset", key="app/counter"),
        call("reserve", key="app/stock", amount=4),
        call("release", key="app/stock", amount=1),
        call("handover", key="app/stock", amount=1, to="boss"),
        call("reclaim", key="app/stock", amount=1, **{"from": "boss"}),
        call("add", key="app/set", elements=["b", "c"]),
        call("remove", key="app/set", elements=["a"]),
        call("remove", key="app/set", elements=["absent"]),
        call("remove", key="app/absent", elements=["a"]),
        call("incr", "Rejected", key="app/set"),
        call("max", key="app/max", value=2),
        call("min", key="app/min", value=2),
        call("once", key="app/once"),
        call("on", key="app/flag"),
        call("off", key="app/flag"),
        call("setfield", key="app/map", field="a", value=1),
        call("setfield", key="app/map", field="b", value=[2]),
        call("rmfield", key="app/map", field="a"),
        get_record(name, "app/map", field="b"),
        get_record(name, "app/map", field="absent"),
        call("insert", key="app/text", at=2, text="b"),
        *[call("insert", "Rejected", key="app/text", at=99, text="b")] * (name == "admin"),
        call("erase", key="app/text", at=0),
        call("append", key="app/text", text="d"),
        *if_readable(name, "app/list", call("append", key="app/list", elements=["a", {"b": 1}])),
        Row(lambda agent: agent.get_all(), "agent.getAll()"),
    ]


@topic()
def history(name):
    return [
        *[boss("put", key=key, value=value) for value in (1, 2) for key in ("app/a", "other/a")],
        call("changes", since="0"),
        call("get", key="app/a", at=1),
        get_record(name, "app/a", at_least=4),
        call("log", key="app/a"),
        call("diff", **{"from": 2}),
        call("key_history", key="app/a"),
        call("agent_history", agent="boss"),
        call("export"),
        call("restore", key="app/a", at=1),
        call("revert", by="boss", since=2),
        call("import", records=[{"key": "app/b", "value": 1}]),
        call("purge", key="app/b"),
        call("compact"),
        call("clear", yes=True),
    ]


@topic()
def feeds(name):
    def from_now(agent):
        with agent.changes(timeout=PATIENCE) as feed:
            agent.put("app/b", 2)
            return next(feed).value

    pattern = {"voter": "~proposal/*", "writer": "*"}.get(name, "app/*")
    return [
        boss("put", key="app/a", value=1),
        boss("put", key="other/a", value=1),
        boss("propose", title="go", proposal_id="p1", electorate=["boss"]),
        Row(lambda agent: within(agent.changes(pattern, since=0, timeout=PATIENCE), next).key,
            f'(await first(agent.changes("{pattern}", {{ since: 0 }}))).key'),
        *if_readable(name, "app/b", Row(
            from_now, '{ const feed = agent.changes(); await agent.put("app/b", 2); '
                      "return (await first(feed)).value; }")),
        Row(lambda agent: within(agent.changes(since="no cursor", timeout=PATIENCE), next),
            'first(agent.changes("*", { since: "no cursor" }))', "Rejected"),
    ]


@topic()
def claims(name):
    def hold(agent, pattern, work, **options):
        return within(agent.hold(pattern, **options), work)

    return [
        boss("claim", pattern="app/taken"),
        call("claim", "Conflict", pattern="app/taken"),
        call("claim", "Conflict", pattern="app/taken", wait="20ms"),
        call("put", "Denied", key="app/taken", value=1),
        call("claim_release", "Denied", pattern="app/taken"),
        call("claim", pattern="app/a", caller="one"),
        call("claim", pattern="app/a", caller="one"),
        call("claim", "Conflict", pattern="app/a", caller="two"),
        call("put", key="app/a", value=1),
        call("claim_renew", pattern="app/a", checkpoint={"line": 1}),
        call("claim_renew", "Rejected", pattern="app/a", checkpoint=HALF_EMOJI),
        call("claim_release", "Rejected", pattern="app/a", checkpoint=HALF_EMOJI),
        call("claim_list"),
        call("claim_page"),
        call("claim_release", pattern="app/a", checkpoint={"line": 2}),
        Row(lambda agent: hold(agent, "app/a", lambda claim: claim.checkpoint),
            'agent.hold("app/a", (claim) => claim.checkpoint)'),
        Row(lambda agent: hold(agent, "app/a", lambda claim: agent.put("app/a", 2)),
            'agent.hold("app/a", () => agent.put("app/a", 2))'),
        Row(lambda agent: hold(agent, "app/a", lambda claim: agent.claim_release("app/a")),
            'agent.hold("app/a", () => agent.claimRelease("app/a"))', "Denied"),
        Row(lambda agent: hold(agent, "app/a", lambda claim: fail(Thrown())),
            'agent.hold("app/a", () => fail(new Error()))', "thrown"),
        Row(lambda agent: hold(agent, "app/taken", str, wait="20ms"),
            'agent.hold("app/taken", String, { wait: "20ms" })', "Conflict"),
        call("claim", pattern="app/a"),
        call("claim_handover", pattern="app/a", to="boss"),
        call("claim", path="src/a.ts"),
        call("guard_check", paths=["src/a.ts"]),
        call("claim_release", path="src/a.ts"),
        call("claim", path=["src/a.ts", "src/b.ts"]),
        call("claim_release", path=["src/b.ts", "src/a.ts"]),
        call("stop_waiting", caller="nobody"),
        call("refused_list"),
        call("refused_dismiss", "NotFound", number=1),
        call("refused_resend", "NotFound", number=1),
        call("refused_resend", all=True),
        call("resend_lost", "Rejected"),
        call("refused_keep", "NotFound", incarnation="1" * 16, seq=1),
        boss("claim_list"),
    ]


@topic()
def tasks(name):
    return [
        call("task_workers"),
        call("task_claim", "NotFound"),
        call("task_claim", "NotFound", wait="20ms"),
        boss("task_add", title="one", task_id="t1", retries=0),
        call("task_add", title="two", task_id="t2", after=["t1"]),
        call("task_add", "Conflict", title="other", task_id="t1"),
        Row(lambda agent: agent.task_add("later", task_id="t3", not_before=3600),
            'agent.taskAdd("later", { task_id: "t3", not_before: 3600_000 })'),
        call("task_done", "Denied", task_id="t1"),
        call("task_claim"),
        call("task_wait", "Timeout", task_id="t1", wait="20ms"),
        call("task_fail", task_id="t1", why="cut " + HALF_EMOJI, output=HALF_EMOJI),
        call("task_wait", task_id="t1", wait="20ms"),
        call("task_retry", task_id="t1"),
        call("task_retry_all", title="one"),
        call("task_claim", task_id="t1"),
        call("task_done", task_id="t1", result=1, writes=[{"key": "app/a", "value": 1}]),
        call("task_change", task_id="t2", priority=2, not_before="1h"),
        call("task_pause", group="g"),
        call("task_limit", group="g", rate="60/m", concurrency=4),
        call("task_groups"),
        call("task_counts"),
        call("task_cancel_all", group="g"),
        call("task_resume", group="g"),
        call("task_cancel", task_id="t2"),
        *[call(op, task_id="t1") for op in ("task_show", "task_links", "task_attempts")],
        *[call(op, "NotFound", task_id="absent") for op in (
            "task_show", "task_wait", "task_claim", "task_done", "task_retry", "task_cancel")],
        call("task_list", all=True),
        call("task_list", stage=["done", "later"], order="newest", bodies=False),
        call("task_page"),
        boss("task_add", title="plan", task_id="t4", budget=1, fair="acme"),
        call("task_spawn", "Rejected", parent="t4", title="child", name="0"),
        call("task_charge", task_id="t4", amount=0.25),
        call("task_budget", task_id="t4", amount=0.5),
        call("task_set_step", task_id="t4", name="plan", result=[1]),
        call("task_tree", task_id="t4"),
    ]


class Unprintable(Thrown):
    def __repr__(self):
        raise TypeError


class CutShort(Thrown):
    def __repr__(self):
        return HALF_EMOJI


@topic(quotes_exceptions=True)
def workers(name):
    def next_task(agent, id, work):
        with agent.next_task(of=id) as task:
            task.result = work(agent, task)
        return task.result

    def state_of(agent, id):
        """A block reports its failure in the background, so this waits for the claim to end."""
        deadline = time.monotonic() + PATIENCE
        while any(claim["held"] for claim in agent.claim_list(f"~task/{id}").claims):
            assert time.monotonic() < deadline, f"{id} is still held"
            time.sleep(0.01)
        task = agent.task_show(id)
        return [task["stage"], task.get("attempts"), task.get("result")]

    def retry_later(delay, agent, task):
        task.retry_after = delay
        raise Thrown

    attempts = [
        (lambda agent, task: task.body, "task.body", ""),
        (lambda agent, task: task.writes.update({"other/a": 1}),
         'void (task.writes["other/a"] = 1)', ""),
        (lambda agent, task: agent.task_done(task.id, 2).ok,
         "(await agent.taskDone(task.id, { result: 2 })).ok", ""),
        (lambda agent, task: fail(waggle.PermanentFailure()),
         "fail(new waggle.PermanentFailure())", "thrown"),
        (lambda agent, task: fail(CutShort()), r'fail(new Error("\ud83d"))', "thrown"),
        (lambda agent, task: fail(Thrown("🐝" * 999)), 'fail("x" + "🐝".repeat(999))', "thrown"),
        (lambda agent, task: fail(Unprintable()), "fail(Object.create(null))", "thrown"),
        *[(functools.partial(retry_later, delay),
           f'((task.retryAfter = "{delay}"), fail(new Error()))', "thrown")
          for delay in ("1h", "soon", "9999d")],
        (lambda agent, task: HALF_EMOJI, r'"\ud83d"', "Rejected"),
        (lambda agent, task: Thrown(), "new Error()", "Rejected"),
        (lambda agent, task: "x" * 300_000, '"x".repeat(300_000)', "Rejected"),
        (lambda agent, task: agent.claim_renew(task.pattern, checkpoint=HALF_EMOJI),
         r'agent.claimRenew(task.pattern, { checkpoint: "\ud83d" })', "Rejected"),
    ]
    for number, (python, typescript, fails) in enumerate(attempts):
        id = f"t{number}"
        yield from [
            boss("task_add", title="work", task_id=id, body=1, retries=1, backoff="0ms"),
            Row(functools.partial(next_task, id=id, work=python),
                f'agent.nextTask(async (task) => {typescript}, {{ of: "{id}" }})', fails),
            Row(functools.partial(state_of, id=id), f"the state of {id}", by_boss=True),
        ]
    yield from [
        Row(lambda agent: within(agent.next_task(of="absent*", wait="20ms"), str),
            'agent.nextTask(String, { of: "absent*", wait: "20ms" })', "NotFound"),
        boss("task_add", title="work", task_id="u1"),
        boss("task_add", title="work", task_id="u2", after=["u1"]),
        Row(lambda agent: agent.work(lambda task: task.results, of="u*"),
            'agent.work((task) => task.results, { of: "u*" })'),
        boss("task_show", task_id="u2"),
        Row(lambda agent: agent.work(str, workers=0), "agent.work(String, { workers: 0 })",
            "Rejected"),
    ]


@topic()
def messages(name):
    return [
        call("agent_describe", role="tester", capabilities=["test"]),
        call("message_send", to="boss", body="hello", message_id="m1"),
        boss("message_send", to=name, body={"a": 1}, message_id="m2"),
        call("inbox"),
        call("message_receive"),
        call("message_ack", message_id="m2"),
        call("message_ack", "Rejected", message_id="absent"),
        call("message_receive", wait="20ms"),
        call("message_receive", "Denied", agent="boss"),
        call("agent_forget", agent="absent"),
        boss("message_receive"),
    ]


@topic()
def proposals(name):
    return [
        boss("propose", title="go", proposal_id="p1", electorate=[name]),
        call("proposal_list"),
        call("proposal_page"),
        call("vote", "Rejected", proposal_id="p1", vote="perhaps"),
        call("vote", proposal_id="p1", vote="for"),
        call("vote", "Denied", proposal_id="p1", vote="against"),
        call("proposal_show", proposal_id="p1"),
        call("propose", title="stay", proposal_id="p2", electorate=["boss"]),
        call("vote", "Denied", proposal_id="p2", vote="for"),
        call("cancel", proposal_id="p2"),
        Row(lambda agent: agent.decision("p2", timeout=PATIENCE), 'agent.decision("p2")'),
        call("vote", "NotFound", proposal_id="p9", vote="for"),
        call("cancel", "NotFound", proposal_id="p9"),
        call("proposal_show", "NotFound", proposal_id="p9"),
    ]


@topic()
def rounds(name):
    def sync(**arguments):
        return replace(call("sync", timeout="40s", **arguments),
                       only_typescript_fails="Denied" if name == "observer" else "")

    return [
        call("offer", key="app/cost", value=0.1 + 0.2, crdt="counter"),
        call("offer", key="other/a", value=1),
        call("offer", key="app/withdrawn", value=1),
        call("withdraw", key="app/withdrawn"),
        sync(keys=["app/*"], dry_run=True),
        boss("sync", keys=["app/*", "other/a"], timeout="40s"),
        call("offer", key="app/number", value="one"),
        sync(keys=["app/number"], fails="RoundFailed"),
        call("schedule_add", name="s", keys=["app/*"], every="1h"),
        *[call(f"schedule_{verb}", name="s") for verb in ("pause", "resume", "run", "remove")],
        call("schedule_list"),
    ]


@topic({"on_state_request": lambda request: {"app/a": 1, "other/a": 2},
        "on_proposal": lambda proposal: True},
       'onStateRequest: () => ({ "app/a": 1, "other/a": 2 }), onProposal: () => true')
def handlers(name):
    if name == "observer":  # TypeScript refuses its handler
        return
    yield boss("sync", keys=["app/a", "other/a"], timeout="40s")
    yield boss("propose", title="go", proposal_id="p1", electorate=[name])
    if name in ("admin", "member", "voter"):
        yield Row(lambda agent: agent.decision("p1", timeout=PATIENCE), 'agent.decision("p1")')
    yield call("put", key="app/b", value=1)


@topic({"on_state_request": lambda request: fail(Thrown())},
       "onStateRequest: () => fail(new Error())")
def failing_handlers(name):
    if name == "admin":
        yield boss("offer", key="app/a", value=1)
        yield boss("sync", fails="RoundFailed", keys=["app/a"], timeout="3s")
        yield call("put", key="app/b", value=1)


@topic()
def conflicts(name):
    return [
        boss("put", key="app/manual", value=1),
        boss("put", key="app/manual", value=2),
        boss("offer", key="app/manual", value=3, base=1),
        boss("sync", fails="RoundFailed", keys=["app/manual"], timeout="40s"),
        call("conflict_list"),
        call("conflict_page"),
        call("conflict_show", conflict="C1"),
        call("conflict_resolve", conflict="C1", value=4),
        call("conflict_show", "NotFound", conflict="C9"),
        call("receipt_list", key="app/manual"),
        call("receipt_page", key="app/manual"),
        call("receipt_show", key="app/manual", receipt="2.0"),
    ]


@topic()
def trees(name):
    if not may_read(name, "~tree/notes"):
        return [call("node_create", tree="notes", node="a"), call("tree_list")]
    node = {"tree": "notes", "node": "a"}
    return [
        boss("node_create", tree="notes", node="top", content="top"),
        call("node_create", **node, content="one"),
        call("node_create", "Conflict", **node, content="again"),
        call("node_update", **node, content="two"),
        call("node_update", "Conflict", **node, content="x",
             depends_on={"~tree/notes/text/top": 0}),
        call("node_move", **node, parent="top"),
        call("node_metadata", **node, metadata={"a": "b"}),
        call("node_embed", **node, embedding=[1, 0], model="m"),
        call("tree_similar", tree="notes", embedding=[1, 0], model="m"),
        call("node_delete", **node),
        call("node_undelete", **node),
        call("node_get", **node),
        call("node_get", "NotFound", tree="notes", node="absent"),
        call("node_update", "NotFound", tree="notes", node="absent", content="a"),
        call("tree_show", tree="notes"),
        call("node_page", tree="notes"),
        call("tree_list"),
        call("tree_page"),
    ]


@topic()
def presence(name):
    area = {"space": "field", "position": [0, 0], "radius": 5}
    start = datetime.datetime.fromtimestamp(86_400, datetime.UTC)
    return [
        boss("presence_set", space="field", entity="hive", position=[0, 1]),
        Row(lambda agent: within(agent.watch_area(**area, timeout=PATIENCE), next).event,
            '(await first(agent.watchArea("field", { position: [0, 0], radius: 5 }))).event'),
        call("presence_set", space="field", entity="bee", position=[1, 1], trail="1h"),
        call("presence_near", **area),
        call("presence_trail", space="field", entity="bee"),
        call("presence_watch", **area, watch="w"),
        call("presence_unwatch", watch="w"),
        call("presence_claim", **area),
        call("presence_release", **area),
        call("presence_spaces"),
        call("presence_remove", space="field", entity="bee"),
        call("presence_remove", space="field", entity="absent"),
        Row(lambda agent: agent.presence_set(
                "field", "bus", position=[9, 9], privacy={"retention": 3600},
                timetable=[{"from": start, "every": 3600, "for": 60}]),
            'agent.presenceSet("field", { entity: "bus", position: [9, 9], '
            "privacy: { retention: 3600e3 }, "
            "timetable: [{ from: new Date(86400e3), every: 3600e3, for: 60e3 }] })"),
    ]


@topic()
def realtime(name):
    return [
        call("realtime_set", category="arena", key="a", value=1),
        call("realtime_snapshot", category="arena"),
        call("realtime_watch", category="arena"),
        call("realtime_view", category="arena"),
        call("realtime_input", "Unavailable", category="arena", key="a", value=1),
        call("realtime_resolve", "NotFound", category="arena", key="a", conflict=1,
             strategy="lww"),
        call("realtime_remove", category="arena", key="a"),
        call("realtime_unwatch", category="arena"),
    ]
