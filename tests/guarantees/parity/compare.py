"""What counts as the same outcome."""

import base64
import re

import waggle

# These differ between any two runs: times, and ids that are random or derived from the time.
VARYING = re.compile(r"\w+_at|(decided|elapsed|ended|latency|parked|since|started|updated)_ms|at|"
                     r"not_before|since|stamp|time|\w*tick|hash|previous|reported_under|round|"
                     r"swarm|token|fence")
# The reason and the output of a handler's failure quote the exception of its language.
QUOTING = ("why", "output")
RANDOM_ID = re.compile(r"\b[0-9a-f]{16}\b|(?<=@)\d+\.\d+\.\d+")  # also in the position of a node
# Only a replica or only the HTTP API adds these to a reply.
EXTRAS = {"at", "code", "cursor", "id", "key", "more", "ok", "pending"}
# A write that runs as a command is not numbered, and messages are free to differ.
IGNORED = {"incarnation", "seq", "text"}


def without_id(stub):
    """The content type, the size as a varint, and the hash. The id that follows is random."""
    return re.match(rb"(?s).[\x80-\xff]*.{17}", base64.b64decode(stub))[0]


def stable(value, masked):
    match value:
        case dict():
            return {name: "..." if name in masked or VARYING.fullmatch(name)
                    else without_id(one) if name == "stub" else stable(one, masked)
                    for name, one in value.items()}
        case list():
            return [stable(one, masked) for one in value]
        case str():
            return RANDOM_ID.sub("...", value)
    return value


def comparable(result, other, masked):
    if not isinstance(result, dict) or not isinstance(other, dict):
        return stable(result, masked)
    if result.get("ok") and result.get("code") == "not_found":  # it removed something absent
        result = {**result, "code": "committed"}
    dropped = IGNORED | (EXTRAS - other.keys())
    return stable({name: one for name, one in result.items() if name not in dropped}, masked)


def fails_with(outcome, name):
    """Whether a handler for that class catches the error. An empty name stands for success."""
    error = outcome.get("error", "")
    classes = getattr(waggle, error).__mro__ if hasattr(waggle, error) else ()
    return name in (error, *(one.__name__ for one in classes))


def check_same(case, topic, row, python, typescript):
    both = f"\n  Python: {python}\n  the other: {typescript}"
    if row.only_typescript_fails:
        case.assertTrue("result" in python and fails_with(typescript, row.only_typescript_fails),
                        both)
    elif "error" in python or "error" in typescript:
        case.assertTrue(fails_with(python, typescript.get("error", "")), both)
        # A lookup that fails before the write has no reason.
        if typescript.get("reason") or python.get("reason") not in ("not_allowed", "invalid"):
            case.assertEqual(python.get("reason"), typescript.get("reason"), both)
    else:
        masked = QUOTING if topic.quotes_exceptions else ()
        case.assertEqual(comparable(python["result"], typescript["result"], masked),
                         comparable(typescript["result"], python["result"], masked))
