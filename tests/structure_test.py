#!/usr/bin/python3
"""Checks which folder includes what (see docs/internals/architecture.md), and that every
source is named in a CMakeLists.txt: one that is not would never be compiled, nor its tests run.

usage: structure_test.py ROOT        check the tree at ROOT
       structure_test.py --self-test check that each rule catches a planted fault
"""

import pathlib
import re
import sys
import tempfile

# Folder -> folders whose headers it may include, itself apart. `memory/commit_store.h` stands for
# that one header: the cores see the store's port and nothing else of memory/.
DATA = ("base", "crdt", "protocol")
RULES = DATA + ("consensus", "resolver", "features")
PARTS = RULES + ("capnp", "memory", "coordinator", "agent", "runtime/io", "client")
MAY_INCLUDE = {
    "base": (),
    "crdt": ("base",),
    "protocol": ("base", "crdt"),
    "consensus": DATA,
    "resolver": DATA + ("consensus",),
    "features/time_zones": ("base",),
    "features/presence": DATA + ("features/time_zones",),
    "features/claims": DATA + ("features/presence",),
    "features/tasks": DATA + ("consensus", "features/claims"),
    "features/mail": DATA + ("features/tasks",),
    "features/tree": DATA + ("resolver",),
    "features/realtime": DATA + ("resolver",),
    "capnp": DATA,
    "memory": DATA + ("resolver", "capnp"),
    "coordinator": RULES + ("memory/commit_store.h",),
    "agent": RULES + ("memory/commit_store.h",),
    "runtime/io": DATA + ("capnp", "memory/commit_store.h", "memory/parent_only.h"),
    "client": RULES + ("capnp", "runtime/io"),
    "runtime": PARTS,
    "ops": PARTS + ("runtime",),
    "gateway": PARTS + ("runtime", "ops"),
    "cluster": PARTS + ("runtime",),
    "include": (),
    "bindings/cpp": PARTS + ("runtime", "ops"),
    "bindings": PARTS + ("runtime", "ops"),
    "cli": PARTS + ("runtime", "ops", "gateway", "cluster", "bindings/cpp"),
}

# The parts of coordinator/, lowest first. Each may include only those before it.
COORDINATOR_ORDER = """
    limits agent_limits state/allowances state/sessions options state/record_terms
    state/record_table
    state/version_chains state/earlier_versions state/offer_rows
    state/stored_offers state/history state/swarm_state
    state/outcome_queue state/refused_writes state/writers state/log_encoder
    state/signed_record state/step_context state/swarm_service state/capacity state/ledger
    state/member_entry state/members state/write_jobs state/stored_names
    offers/spent_offers offers/early_decisions offers/last_offers offers/share_handover
    offers/repeats
    admission/access_history
    admission/access_control admission/read_filter admission/rate_limiter admission/view_history
    admission/claim_rights admission/commit_gate
    admission/dependencies admission/write_rules admission/proposal_rules admission/history_access
    delivery/delivery_scheduler delivery/prefix_index
    presence/markers presence/trail_gaps
    presence/entity_table presence/entity_privacy presence/entity_replacement presence/reply_stream
    presence/area_watch presence/presence_reader presence/presence_service
    realtime/peer_stream realtime/job_queue realtime/category realtime/realtime_service
    services/publisher claims/finished_requests claims/claim_service claims/claim_commits
    claims/claim_taking claims/claim_holders services/restores tasks/task_table
    tasks/task_access tasks/task_retention tasks/task_groups tasks/task_timers tasks/task_attempts
    tasks/task_cancellation tasks/task_assignment tasks/task_writes tasks/task_marks
    tasks/task_spawning tasks/task_steps tasks/task_service proposals/proposal_service
    mail/mailboxes mail/mail_service services/wait_service
    services/conflict_inbox services/conflict_service values/value_service
    writes/object_resolver
    services/tree_service services/ephemeral_keys services/ephemeral_writers
    services/ephemeral_service services/retention services/key_expiry
    writes/ancestor_loader writes/key_writer writes/dry_run writes/waiting_writes
    writes/resend_guard writes/remote_outboxes
    writes/write_pipeline services/key_stream services/subscription_service
    services/lost_agents claims/claimants services/activity
    rounds/key_answers offers/answer_list offers/answer_intake offers/joined_offers
    rounds/instance_votes offers/offer_bases rounds/round rounds/rounds rounds/round_survey
    rounds/round_keys offers/skip_check
    rounds/round_settlement rounds/round_amendment rounds/round_journal
    rounds/round_request rounds/round_report schedules/cron schedules/schedule_document
    schedules/scheduler schedules/schedule_service rounds/round_committer rounds/round_notes
    swarm inspection/views inspection/swarm_views inspection/round_views inspection/work_views
    inspection/task_views
    inspection/worker_views
    inspection/tree_views inspection/wait_graph inspection/diagnosis inspection/group_findings
    inspection/task_findings inspection/claim_findings inspection/team_findings
    inspection/wait_survey inspection/wait_findings
    swarm_map offers/offer_results rounds/stored_report rounds/recent_reports
    schedules/schedule_runner rounds/round_reporter rounds/round_asker rounds/round_settler
    rounds/round_answers rounds/round_service
    gauges status_reporter reads membership swarm_admin
    router coordinator
""".split()

# The cores and what they stand on do no I/O and read no clock.
PURE = RULES + ("coordinator", "agent")
IMPURE_HEADERS = frozenset(
    "thread mutex shared_mutex condition_variable future stop_token semaphore latch barrier atomic "
    "chrono ctime time.h random iostream fstream filesystem unistd.h fcntl.h pthread.h".split()
)
IMPURE_PREFIXES = ("sys/", "netinet/", "arpa/")

INCLUDE = re.compile(r"^[ \t]*#[ \t]*(?:include|include_next|import)\b[ \t]*(.*)$", re.MULTILINE)
COMMENT = re.compile(r"/\*.*?\*/", re.DOTALL)
ALTERNATIVE = re.compile(r"^struct (\w+) .*\n(?:  .*\n)*?  static constexpr \w+ kKind\b", re.MULTILINE)
SOURCES = (".h", ".hh", ".hpp", ".cc", ".cpp", ".cxx", ".c", ".inc", ".ipp")


def is_within(path, folders):
    return any(path == folder or path.startswith(folder + "/") for folder in folders)


def folder_of(path):
    """The most specific entry of MAY_INCLUDE that contains the path, or None."""
    return max((name for name in MAY_INCLUDE if is_within(path, [name])), key=len, default=None)


def third_party_fault(folder, path, header):
    """Libraries that have one home. `path` is the including file below its folder."""
    if header.startswith("rocksdb/"):
        if folder != "memory" or not pathlib.PurePath(path).name.startswith("rocksdb_"):
            return "RocksDB belongs to memory/rocksdb_*"
    if (folder, header) == ("base", "kj/encoding.h"):
        return None
    if header.startswith(("capnp/", "kj/", "waggle_schema/")) and folder != "capnp":
        return "Cap'n Proto and the generated schemas belong to capnp/"
    if header.startswith("re2/"):
        if folder != "resolver" or not path.startswith("schema/"):
            return "RE2 belongs to resolver/schema/"
    if header.startswith("libpq") and folder != "cluster":
        return "libpq belongs to cluster/"
    if header.startswith("zmq") and folder != "runtime/io":
        return "ZeroMQ belongs to runtime/io/"
    return None


def angle_fault(folder, path, header):
    if folder == "include" and path.startswith("waggle/"):
        if header.startswith("waggle/") or re.fullmatch(r"[a-z_0-9]+", header):
            return None
        return "a public header includes only the standard library and waggle/"
    # Plain values that the public API shares with a feature and the folders above it.
    if header == "waggle/presence_types.h" and is_within("features/presence",
                                                         (folder, *MAY_INCLUDE[folder])):
        return None
    if header == f"waggle/{folder.removeprefix('features/')}_types.h":
        return None
    if header.startswith("waggle/") and not is_within(folder, ("cli", "bindings")):
        return "the public headers stand above this folder"
    if (folder, path, header) == ("base", "mutex.h", "mutex"):
        return None
    if folder == "features/time_zones" and header in ("filesystem", "fstream"):
        return None  # the system's database
    if is_within(folder, PURE) and (header in IMPURE_HEADERS or header.startswith(IMPURE_PREFIXES)):
        return "no thread, clock, random device, stream or file here"
    return third_party_fault(folder, path, header)


def component_fault(path, header):
    """Both arguments are relative to coordinator/."""
    user, used = (name.rpartition(".")[0] for name in (path, header))
    for part in (user, used):
        if part not in COORDINATOR_ORDER:
            return f"add {part} to COORDINATOR_ORDER in tests/structure_test.py"
    if COORDINATOR_ORDER.index(used) > COORDINATOR_ORDER.index(user):
        return f"{user} may include only the parts before it in COORDINATOR_ORDER"
    return None


def quoted_fault(folder, path, header):
    if header == "base/mutex.h" and is_within(folder, PURE):
        return "no thread, clock, random device, stream or file here"
    top = header.split("/")[0]
    if folder == "include" and path.startswith("waggle/"):
        if top == "waggle" and ".." not in header.split("/"):
            return None
        return "a public header includes only the standard library and waggle/"
    if "/" not in header or ".." in header.split("/") or folder_of(header) is None:
        return 'a project header is written "folder/file.h", any other one <in/angles.h>'
    if header.startswith("protocol/all_") and path.endswith(".h"):
        return "in a header, this makes every new message or call rebuild the header's users"
    if top == folder == "coordinator":
        return component_fault(path, header.removeprefix("coordinator/"))
    if folder_of(header) == folder or is_within(header, MAY_INCLUDE[folder]):
        return None
    return f"{folder}/ may include only: {', '.join((folder,) + MAY_INCLUDE[folder])}"


def faults_in(folder, path, text):
    """Yields (line, header, reason) for one file."""
    # Comments become as many newlines, so that line numbers hold.
    text = COMMENT.sub(lambda match: "\n" * match.group().count("\n"), text)
    for match in INCLUDE.finditer(text):
        operand = match.group(1).strip()
        line = text.count("\n", 0, match.start()) + 1
        form = re.match(r'<([^>]+)>|"([^"]+)"', operand)
        if form is None:
            yield line, operand, "an include names its file plainly"
            continue
        check = angle_fault if form.group(1) else quoted_fault
        reason = check(folder, path, form.group(1) or form.group(2))
        if reason:
            yield line, form.group(), reason


def check_tree(root):
    """Returns (number of files read, list of messages)."""
    messages = []
    count = 0
    for folder in MAY_INCLUDE:
        for file in sorted((root / folder).rglob("*")):
            if not file.is_file() or file.suffix not in SOURCES:
                continue
            if folder_of(file.relative_to(root).as_posix()) != folder:
                continue
            count += 1
            path = file.relative_to(root / folder).as_posix()
            text = file.read_text(encoding="utf-8", errors="replace")
            for line, header, reason in faults_in(folder, path, text):
                messages.append(f"{folder}/{path}:{line}: {header}: {reason}")
    return count, messages


def unbuilt(root):
    """Yields a message for each source that no CMakeLists.txt of its folder or one above names."""
    for folder in list(MAY_INCLUDE) + ["tests", "bench", "examples"]:
        for file in sorted((root / folder).rglob("*.cc")):
            path = file.relative_to(root)
            if "consumer" in path.parts:  # a project of its own
                continue
            lists = [root / above / "CMakeLists.txt" for above in list(path.parents)[:-1]]
            text = " ".join(each.read_text(encoding="utf-8") for each in lists if each.is_file())
            if "waggle_sources(" in text or "file(GLOB" in text:
                continue
            # By its name, or in a loop by the name of what is made of it.
            names = {file.name, file.stem, file.stem.removesuffix("_test")}
            if names.isdisjoint(re.findall(r"[\w.]+", text)):
                yield f"{path}: no CMakeLists.txt names it, so it is never compiled"


def unlisted_alternatives(root):
    """An open variant would take an alternative that its list lacks for another one."""
    lists = " ".join(file.read_text(encoding="utf-8") for file in root.glob("protocol/all_*.h"))
    listed = set(re.findall(r"\w+", lists))
    for folder in MAY_INCLUDE:
        for file in sorted(path for path in (root / folder).rglob("*") if path.suffix in SOURCES):
            for name in ALTERNATIVE.findall(file.read_text(encoding="utf-8", errors="replace")):
                if name not in listed:
                    yield f"{file.relative_to(root)}: add {name} to its list in protocol/all_*.h"


ALLOWED = [
    ("coordinator/router.cc", '#include "coordinator/router.h"\n#include "coordinator/swarm.h"'),
    ("base/a.cc", '#include "base/a.h"\n#include <fmt/format.h>\n#include <vector>'),
    ("resolver/a.cc", '#include "base/a.h"'),
    ("memory/a.cc", '#include "resolver/a.h"\n#include "capnp/codec.h"'),
    ("memory/rocksdb_store.cc", "#include <rocksdb/db.h>"),
    ("capnp/codec.cc", "#include <capnp/serialize.h>\n#include <waggle_schema/wire.capnp.h>"),
    ("coordinator/a.cc", '#include "memory/commit_store.h"\n// #include <thread>'),
    ("agent/a.cc", '/*\n#include <thread>\n*/\n#include "memory/commit_store.h"'),
    ("runtime/io/a.cc", "#include <zmq.hpp>\n#include <chrono>\n#include <thread>"),
    ("include/waggle/a.h", '#include <string>\n#include <waggle/b.h>\n#include "waggle/c.h"'),
    ("bindings/cpp/a.cc",
     '#include "agent/a.h"\n#include "runtime/io/a.h"\n#include <waggle/a.h>'),
    ("cli/main.cc", '#include "coordinator/a.h"\n#include <CLI/CLI.hpp>'),
]
PLANTED = [
    ("coordinator/state/ledger.cc", '#include "coordinator/swarm.h"'),
    ("coordinator/unlisted.cc", '#include "coordinator/swarm.h"'),
    ("base/a.h", '#include "resolver/a.h"'),
    ("resolver/a.h", '#include "memory/a.h"'),
    ("consensus/a.h", '#include "resolver/a.h"'),
    ("capnp/a.h", '#include "memory/a.h"'),
    ("memory/a.h", '#include "coordinator/a.h"'),
    ("coordinator/a.h", '#include "agent/a.h"'),
    ("coordinator/b.h", '#include "memory/rocksdb_store.h"'),
    ("agent/a.h", '#include "coordinator/a.h"'),
    ("agent/b.h", '#include "runtime/io/a.h"'),
    ("runtime/io/a.h", '#include "agent/a.h"'),
    ("memory/a.cc", "#include <rocksdb/db.h>"),
    ("cli/rocksdb_a.cc", "#include <rocksdb/db.h>"),
    ("memory/b.cc", "#include <capnp/message.h>"),
    ("memory/c.cc", "#include <waggle_schema/records.capnp.h>"),
    ("runtime/io/b.cc", "#include <kj/common.h>"),
    ("cli/a.cc", "#include <zmq.h>"),
    ("resolver/b.cc", "#include <re2/re2.h>"),
    ("bindings/cpp/a.cc", "#include <zmq.hpp>"),
    ("include/waggle/a.h", "#include <fmt/format.h>"),
    ("include/waggle/b.h", '#include "base/a.h"'),
    ("base/b.h", "#include <waggle/a.h>"),
    ("protocol/b.h", "#include <waggle/presence_types.h>"),
    ("features/presence/a.h", '#include "features/claims/a.h"'),
    ("runtime/io/c.h", '#include "runtime/a.h"'),
    ("agent/c.h", '#include "protocol/all_messages.h"'),
    ("base/c.h", '#include "a.h"'),
    ("base/d.h", '#include "base/../agent/a.h"'),
    ("base/e.h", "#include HEADER"),
    ("agent/locks.cc", '#include "base/mutex.h"'),
    ("base/deep/f.h", "  #  include   <mutex>"),
] + [
    (f"{folder}/impure_{header}.cc", f"#include <{header}>")
    for folder in MAY_INCLUDE if is_within(folder, PURE)
    for header in ("thread", "mutex", "atomic", "chrono", "random", "iostream", "fstream")
    if (folder, header) != ("features/time_zones", "fstream")
]


def self_test():
    def write(root, cases):
        for path, text in cases:
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text + "\n", encoding="utf-8")

    failed = []
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        write(root, ALLOWED)
        count, messages = check_tree(root)
        if count != len(ALLOWED):
            failed.append(f"read {count} files of {len(ALLOWED)}")
        failed += [f"refused though allowed: {message}" for message in messages]
        write(root, [("base/CMakeLists.txt", "target_sources(x PRIVATE a.cc)")])
        missed = [message.split(":")[0] for message in unbuilt(root)]
        if "base/a.cc" in missed:
            failed.append("base/a.cc is said to be unbuilt though its CMakeLists.txt names it")
        if "runtime/io/a.cc" not in missed:
            failed.append("missed: runtime/io/a.cc is named nowhere")
        alternative = "struct %s {\n  static constexpr MessageKind kKind{0};\n};\n"
        write(root, [("protocol/ping.h", alternative % "Ping" + alternative % "Pong"),
                     ("protocol/all_messages.h", "AlternativeList<Ping>")])
        if [message.split()[2] for message in unlisted_alternatives(root)] != ["Pong"]:
            failed.append("missed: Pong alone is in no list of alternatives")
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        write(root, PLANTED)
        caught = {message.split(":")[0] for message in check_tree(root)[1]}
        failed += [f"missed: {path}: {text}" for path, text in PLANTED if path not in caught]
    return failed


def main(arguments):
    if len(arguments) != 1:
        print(__doc__, file=sys.stderr)
        return 2
    if arguments[0] == "--self-test":
        messages = self_test()
        summary = f"{len(PLANTED)} planted faults, {len(ALLOWED)} allowed files"
    else:
        root = pathlib.Path(arguments[0])
        if not (root / "CMakeLists.txt").is_file():
            print(f"structure_test: {root} is not the root of the project", file=sys.stderr)
            return 2
        count, messages = check_tree(root)
        messages += unbuilt(root)
        messages += unlisted_alternatives(root)
        summary = f"{count} files"
    for message in messages:
        print(message)
    print(f"structure_test: {summary}, {len(messages)} faults")
    return 1 if messages else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
