#!/usr/bin/env python3
"""Plants bugs in copies of the cores' sources, for tests/sim/mutants_main.cc.

    mutants.py ROOT OUT SOURCE...

writes to OUT a copy of each SOURCE (relative to ROOT) in which every text of the table below stands
beside its mutation, chosen at run time by planted(), and `mutants.inc`, the table for C++. The sources
themselves know nothing of it. A text that is not found exactly once ends the build: whoever changes
a line of this table's changes the table too.

An `old` that ends with ; or } is a statement, anything else an expression.
"""

import pathlib
import sys

# Name; what it is in the general catalogue of such bugs; edits (source, old, new); optionally a C++
# condition on `plan`, which skips the seeds whose worlds cannot show the bug.
MUTANTS = [
    ("answers go out before the batch is on disk", "ack before sync", [
        ("runtime/io/host.cc", "in_flight_ = std::move(group);",
         "carry_out(group); in_flight_ = Actions{};")]),
    ("a delta begins with what the reader has", "delta_sync uses >= instead of >", [
        ("coordinator/state/swarm_state.cc", "records_.for_each_since(since, add)",
         "records_.for_each_since(Revision(since.value() - (since ? 1 : 0)), add)")]),
    ("of equal stamps the one that arrives later wins", "tie by arrival", [
        ("resolver/concurrent.cc", "if (later_wins) return ours > theirs;",
         "if (later_wins) return ours.hlc >= theirs.hlc;")]),
    ("a restored store goes on in its epoch", "epoch not bumped", [
        ("coordinator/state/step_context.cc", "!store_.epoch || options_.new_epoch",
         "!store_.epoch")]),
    ("who wrote how far is forgotten at a start", "dedupe table forgotten on restart", [
        ("coordinator/swarm_map.cc",
         "for (const WriterRow& row : recovered.writers) "
         "swarm_of(row.swarm).ledger.writers().restore(row);",
         ";")]),
    ("a remove takes away what it had not seen", "ctx of remove too wide", [
        ("crdt/rules/merge_type.cc",
         "if (!drop_seen(dots, s.author)) continue;\n    changed = true;",
         "dots = {};\n    changed = true;")]),
    ("what was seen last counts as not seen", "ctx too narrow", [
        ("crdt/rules/author.cc", "dot.revision <= seen || own(dot.writer)",
         "dot.revision < seen || own(dot.writer)")]),
    ("what is folded into a counter counts twice", "counter fold done twice", [
        ("crdt/rules/merge_small.cc", "counter.base += kept->amount;",
         "counter.base += kept->amount + kept->amount;")]),
    ("a tombstone just above the floor is forgotten", "tombstone dropped above floor", [
        ("coordinator/state/swarm_state.cc", "tombstones_.begin()->first <= floor",
         "tombstones_.begin()->first <= floor.next()"),
        ("coordinator/state/swarm_state.cc", "row_.floor = std::max(row_.floor, version);", ";")]),
    ("the clock is not recovered", "HLC not persisted", [
        ("coordinator/state/ledger.cc",
         "state_.restore(std::move(records))",
         "(state_.restore(std::move(records)), Hlc())")]),
    ("a stamp from the future is believed", "HLC guard off", [
        ("coordinator/writes/write_pipeline.cc",
         "HlcClock::too_far_ahead(mutation.hlc, step_.wall_millis())", "false")]),
    ("claims end by the wall clock", "lease on wall clock", [
        ("coordinator/claims/claim_service.cc", "table_.due(step_.now())",
         "table_.due(sim::by_the_wall(step_.start_id(), Now{step_.now(), step_.wall_millis()}))"),
        ("coordinator/claims/claim_service.cc", "table_.next_wake() > step_.now()",
         "table_.next_wake() > sim::by_the_wall(step_.start_id(), Now{step_.now(), step_.wall_millis()})")]),
    ("who hears the broadcasts takes the other way to work too",
     "one-way partition treated as two-way", [
        ("agent/agent.cc", "link.note_head(heartbeat.head);",
         "link.note_head(heartbeat.head); link.note_request_socket_alive();")],
     "plan.partitions && plan.beat_millis <= 1000"),
    ("a write that overtook another is taken first", "sequence gap ignored", [
        ("coordinator/state/writers.cc",
         "if (seq != line->through.next()) return {Turn::kGap, line->through.next(), nullptr};", ";"),
        ("coordinator/state/writers.cc", "if (seq != Seq(1)) return {Turn::kGap, Seq(1), nullptr};", ";"),
        ("coordinator/state/writers.cc",
         'WAGGLE_CHECK(seq == line.through.next(), "a seq was consumed out of order");', ";")]),
    ("a group makes a commit of each of its keys", "batch split over two revisions", [
        ("coordinator/writes/key_writer.cc", "ledger_.commit(std::move(changes), author, *permit);",
         """for (Change& change : changes) {
      auto alone = std::make_shared<Record>(*change.record);
      alone->version = ledger_.head().next();
      ledger_.commit({{change.key, std::move(alone)}}, author, *permit);
    }""")]),
    ("a snapshot lacks what is committed and not yet told", "snapshot without in-flight writes", [
        ("coordinator/reads.cc", "chunk.changes = std::move(scan.changes);",
         """chunk.changes = std::move(scan.changes);
    if (!since)
      std::erase_if(chunk.changes, [&](const Change& one) {
        return one.record->version > swarm->ledger.published();
      });""")]),
    ("whoever votes belongs to the electorate", "quorum counts a removed member", [
        ("coordinator/proposals/proposal_service.cc",
         "proposal.electorate.find(voter_in(proposal.electorate, session))",
         "proposal.electorate.emplace(session.agent, Voter{}).first")]),
    ("the elements of a set are written as a hash table has them", "unordered iteration in encoding", [
        ("crdt/value_parts.cc",
         """for (const auto& [element, held] : set.elements) {
                          out_.string(element);
                          dots(held);
                        }""",
         """std::unordered_map<std::string, const Dots*> elements;
                        for (const auto& [element, held] : set.elements)
                          elements.emplace(std::string(element), &held);
                        for (const auto& [element, held] : elements) {
                          out_.string(element);
                          dots(*held);
                        }""")]),
    ("where the ancestor is lost a merge takes the write", "base lost -> silent ours", [
        ("resolver/concurrent.cc",
         'base_lost_ = true;\n'
         '      why_ += "; the common ancestor is no longer kept (base_lost)";\n'
         '      return std::nullopt;',
         'return Verdict::applies(value_of(w_), this->rule("merge"));')]),
    ("a counter that is full begins anew", "wrap on u64", [
        ("crdt/rules/merge_small.cc",
         "if (counter.total < 0 || counter.total > UINT64_MAX) "
         "return overflow(amount, \"64 bits\");",
         "counter.total = counter.total.natural();")]),
    # What the general catalogue does not name.
    ("a delta is served from below the floor", "", [
        ("coordinator/reads.cc", "state.floor() > std::max(since, request.base)",
         "state.floor() > std::max(since, request.base).next()")]),
    ("an answer takes more of the overlay than was committed", "", [
        ("agent/writing/outbox.cc", "p->first.seq <= through", "p->first.seq <= through.next()")]),
    ("a round takes what came after it asked for what it asked about", "", [
        ("resolver/round.cc", "(live ? q.present->version : Revision{}) != q.asked", "false")],
     "plan.rounds"),
    ("an update that begins above the cursor is applied", "", [
        ("agent/following/full_follower.cc", "if (update.from > from.revision) return false;", ";")]),
    # Subscriptions, interval mode, trees, presence and real time.
    ("a paced stream with waiting changes is reported as unchanged", "", [
        ("coordinator/services/subscription_service.cc", "!other.keys.has_durable_changes()", "true")],
     "plan.partial"),
    ("an idle agent in interval mode syncs too rarely", "", [
        ("agent/following/interval_schedule.cc", "sync_at_ = now + options_.sync_every;",
         "sync_at_ = now + Millis{options_.sync_every.count * 10};")],
     "plan.interval.has_value()"),
    ("a sync of a partial replica fetches nothing", "", [
        ("agent/following/partial_follower.cc", "if (snapshot) subscriptions_.begin_session(true);",
         "note_catch_up_begun(); catch_up_poll_ = RequestId(1); return;")],
     "plan.partial && plan.interval.has_value()"),
    ("concurrent moves may close a cycle", "", [
        ("features/tree/rules.cc", "closes_cycle(index, node, place->parent, group)", "false")],
     "plan.trees"),
    ("a resumed watch keeps entities that left meanwhile", "", [
        ("agent/presence/watch_views.cc", "entry->second.confirmed = false;", ";")],
     "plan.presence"),
    ("a repeated real-time input is applied again", "", [
        ("coordinator/realtime/peer_stream.cc", "sequence <= accepted_ || sequence != accepted_ + 1",
         "sequence < accepted_ || sequence > accepted_ + 1")],
     "plan.realtime"),
    ("a real update leaves a prediction in place", "", [
        ("features/realtime/store.cc", "predictions_.replace_by(writes);", ";")],
     "plan.realtime"),
    # The guarantees of docs/start/guarantees.md.
    ("claim requests on one pattern are sent together", "", [
        ("agent/claims/claim_client.cc", "!unanswered.overlaps(command.pattern)", "true")],
     "plan.guarantees"),
    ("a claim request does not wait for earlier writes", "", [
        ("agent/claims/claim_client.cc", "!awaits_write(*call)", "true")],
     "plan.guarantees"),
    ("a repeated renewal stores its checkpoint again", "", [
        ("coordinator/claims/claim_service.cc", "request.order <= newest", "false")],
     "plan.guarantees && plan.up.doubled > 0"),
    ("an acknowledged write leaves the disk at once", "", [
        ("agent/writing/submitter.cc", "must_keep_row(pending, outcome)", "false")],
     "plan.guarantees && plan.crash_agents"),
    ("a grant overtakes the commits before it", "", [
        ("agent/claims/claim_client.cc", "result.revision", "Revision()")],
     "plan.guarantees"),
    ("a refusal overtakes the commits before it", "", [
        ("agent/writing/submitter.cc", "outcome.code != Code::kCommitted || !outcome.key.empty()",
         "false")],
     "plan.guarantees"),
    ("a write is checked against the replica, not the last read", "", [
        ("agent/reading/received_basis.cc", "refers_to_received(entry, *received, held.get())",
         "false")],
     "plan.guarantees"),
    ("callers of one agent share a claim", "", [
        ("agent/claims/claim_client.cc", "call.command = command;",
         "call.command = command; call.command.caller.clear();")],
     "plan.guarantees"),
    ("the outcome of a conditional write is not synced", "", [
        ("agent/writing/submitter.cc", "pending.conditional && outcome.code == Code::kCommitted",
         "false")],
     "plan.guarantees && plan.crash_agents"),
    ("a token that is granted again belongs to its former caller", "", [
        ("agent/claims/claim_client.cc", "!held_before && would_share_token(result)", "false"),
        ("agent/claims/claim_client.cc", "!held_before && own_.held().contains(result.pattern)",
         "false")],
     "plan.guarantees"),
    ("a spent offer is forgotten before its agent confirms it", "", [
        ("coordinator/offers/spent_offers.cc", "spent.outcome.hlc >= heartbeat.oldest_offer",
         "false")]),
    ("an offer that was spent during its round is weighed", "", [
        ("coordinator/rounds/round_settlement.cc", "spent != nullptr && spent->covers(id)",
         "false")]),
    ("spent offers are forgotten at a start", "", [
        ("coordinator/offers/spent_offers.cc", "read_row(row);", ";")]),
    ("a lost outcome is not repeated", "", [
        ("coordinator/offers/spent_offers.cc", "is_due_again(spent.heartbeats, heartbeat)",
         "false")]),
    ("an early decision does not spend the missing offers", "", [
        ("coordinator/rounds/round_settler.cc",
         "swarm.early_decisions.add(std::move(decision), missing);", ";")]),
    ("a round overwrites what was written after it asked", "", [
        ("coordinator/rounds/round_settlement.cc",
         "if (present->version > round.asking.head) return moved;", ";")]),
    ("a weighed offer is no ancestor", "", [
        ("coordinator/rounds/round_settler.cc",
         "for (const Settlement::Weighed& weighed : settlement.weighed)\n"
         "      swarm.committer.remember_offers(settlement, weighed);", ";")]),
    ("a repeated report counts as changed", "", [
        ("agent/rounds/offer_bases.cc", "known != nullptr && known->reported == reported",
         "false")]),
    ("a put does not supersede its agent's offer", "", [
        ("coordinator/offers/spent_offers.cc",
         "add_superseded(process, entry.key, entry.base.after_offer(), {}, version)", "false")]),
    ("an offer stands after its outcome", "", [
        ("agent/rounds/round_responder.cc", "offers_.remove(outcome.key);", ";")]),
]


def mutated(number, old, new):
    if old.rstrip()[-1] in ";}":
        return f"if (::waggle::sim::planted({number})) {{ {new} }} else {{ {old} }}"
    return f"(::waggle::sim::planted({number}) ? ({new}) : ({old}))"


def main():
    root, out, sources = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), sys.argv[3:]
    named = sorted({source for _, _, edits, *_ in MUTANTS for source, _, _ in edits})
    if named != sorted(sources):
        sys.exit(f"mutants.py: the sources of the table are {' '.join(named)}, "
                 f"CMakeLists.txt names {' '.join(sorted(sources))}")
    texts = {source: (root / source).read_text() for source in named}
    pristine = dict(texts)
    for number, (name, _, edits, *_) in enumerate(MUTANTS, start=1):
        for source, old, new in edits:
            if pristine[source].count(old) != 1 or texts[source].count(old) != 1:
                sys.exit(f"mutants.py: '{name}': expected this text once in {source}, found it "
                         f"{pristine[source].count(old)} times:\n{old}")
            texts[source] = texts[source].replace(old, mutated(number, old, new))
    for source, text in texts.items():
        (out / source.replace("/", "_")).write_text(
            f'#include <unordered_map>\n#include "tests/sim/mutants.h"\n#line 1 "{root / source}"\n{text}')
    rows = [f'{{"{name}", "{of}", []([[maybe_unused]] const Plan& plan) {{ return {(needs or ["true"])[0]}; }}}},'
            for name, of, _, *needs in MUTANTS]
    (out / "mutants.inc").write_text("\n".join(rows) + "\n")


if __name__ == "__main__":
    main()
