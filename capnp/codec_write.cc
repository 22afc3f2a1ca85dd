// Writing, updates and catch-up.

#include <optional>
#include <vector>

#include "base/limits.h"
#include "capnp/codec.h"
#include "capnp/messages.h"
#include "capnp/parts.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/values/compact_changes.h"
#include "protocol/writes/packed_mutations.h"

namespace waggle::codec {
namespace {

void write_result(wire::MutationResult::Builder to, const MutationResult& result) {
  to.setIncarnation(result.incarnation.value());
  to.setSeq(result.seq.value());
  write(to.initOutcome(), result.outcome);
  to.setFollowers(result.followers);
}

std::vector<MutationResult> read_results(capnp::List<wire::MutationResult>::Reader list) {
  std::size_t count = list.size();
  for (const auto from : list) count += from.getFollowers();
  if (count > kListElements)
    refuse(fmt::format("results: expected at most {}, got {}", kListElements, count));
  std::vector<MutationResult> results;
  results.reserve(count);
  for (const auto from : list) {
    MutationResult run{Incarnation(from.getIncarnation()), read_seq(from.getSeq()),
                       read(from.getOutcome()), from.getFollowers()};
    if (run.followers > 0) {
      Outcome last = run.outcome;
      last.revision = read_revision(last.revision.value() + run.followers);
      (void)read_seq(run.seq.value() + run.followers);
      if (!continues_run(run.outcome, run.followers, last))
        refuse("result: expected followers only after a plain commit");
    }
    expand_run(std::move(run), results);
  }
  return results;
}

void write_applied(wire::Applied::Builder to, const Applied& applied) {
  to.setAgent(text_of(applied.agent));
  to.setIncarnation(applied.incarnation.value());
  to.setSeqThrough(applied.seq_through.value());
}

Applied read_applied(wire::Applied::Reader from) {
  return {.agent = read_agent(from.getAgent()),
          .incarnation = Incarnation(from.getIncarnation()),
          .seq_through = read_seq(from.getSeqThrough())};
}

std::vector<Change> read_changes(capnp::List<wire::Change>::Reader list) {
  return read_list(list, kListElements, "changes", [](wire::Change::Reader from) {
    Change change = read(from, Absent::kRefused);
    if (change.record->ephemeral) refuse("change: expected a durable record, got an ephemeral one");
    return change;
  });
}

}  // namespace

void write(wire::Submit::Builder to, const Submit& from) {
  to.setSession(from.session.value());
  to.setEpoch(from.epoch.value());
  write_list(from.confirmed, [&](unsigned size) { return to.initConfirmed(size); }, write);
  if (!from.packed.empty())
    to.setPacked(data_of(from.packed));
  else if (!from.mutations.empty())
    to.setPacked(data_of(pack_mutations(from.mutations)));
}

Submit read(wire::Submit::Reader from) {
  return {.session = SessionId(from.getSession()),
          .epoch = Epoch(from.getEpoch()),
          .confirmed = read_own(from.getConfirmed(), "confirmed"),
          .mutations = {},
          .packed = std::string(view_of(from.getPacked()))};
}

void write(wire::SubmitResult::Builder to, const SubmitResult& from) {
  to.setSession(from.session.value());
  to.setEpoch(from.epoch.value());
  write_list(from.results, [&](unsigned size) { return to.initResults(size); }, write_result);
}

SubmitResult read(wire::SubmitResult::Reader from) {
  return {.session = SessionId(from.getSession()),
          .epoch = Epoch(from.getEpoch()),
          .results = read_results(from.getResults())};
}

void write(wire::StateUpdate::Builder to, const StateUpdate& from) {
  to.setStart(from.start.value());
  to.setBroadcast(from.broadcast.value());
  to.setEpoch(from.epoch.value());
  to.setFrom(from.from.value());
  to.setTo(from.to.value());
  to.setRound(from.round.value());
  to.setElided(from.elided);
  to.setCleared(from.cleared);
  to.setSwarm(text_of(from.swarm));
  write_list(from.applied, [&](unsigned size) { return to.initApplied(size); }, write_applied);
  write_list(from.changes, [&](unsigned size) { return to.initChanges(size); }, write);
  if (const std::vector<std::uint64_t>& tags = from.settled_offers; !tags.empty())
    to.setSettledOffers(kj::arrayPtr(tags.data(), tags.size()));
}

StateUpdate read(wire::StateUpdate::Reader from) {
  return {.swarm = read_swarm(from.getSwarm()),
          .start = StartId(from.getStart()),
          .broadcast = read_broadcast(from.getBroadcast()),
          .epoch = Epoch(from.getEpoch()),
          .from = read_revision(from.getFrom()),
          .to = read_revision(from.getTo()),
          .round = RoundId(from.getRound()),
          .cleared = from.getCleared(),
          .elided = read_number(from.getElided(), "elided"),
          .applied = read_list(from.getApplied(), kListElements, "applied", read_applied),
          .changes = read_changes(from.getChanges()),
          .settled_offers = read_list(from.getSettledOffers(), kListElements, "settled offers",
                                      [](std::uint64_t tag) { return tag; })};
}

void write(wire::DeltaRequest::Builder to, const DeltaRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  write_cursor(to.getCursor(), from.cursor);
  to.setBase(from.base.value());
  to.setBytesMax(from.bytes_max);
  if (!from.prefix.empty()) to.setPrefix(text_of(from.prefix));
  to.setHolds(from.holds);
  to.setMeasure(from.measure);
}

DeltaRequest read(wire::DeltaRequest::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .cursor = read_cursor(from.getCursor()),
          .base = read_revision(from.getBase()),
          .prefix = read_text(from.getPrefix(), "prefix", limits::kKeyBytes),
          .bytes_max = from.getBytesMax(),
          .holds = from.getHolds(),
          .measure = from.getMeasure()};
}

namespace {

// Writes them in the compact form, unless a delta or compression shortens a large value.
void write_changes(wire::DeltaChunk::Builder to, const DeltaChunk& from) {
  constexpr std::size_t kSmallValueBytes = 256;
  const auto is_large = [](const Change& change) {
    // An embedding gains nothing from the deltas and compression of the long form.
    return change.record && change.record->value &&
           size_of(*change.record->value) >= kSmallValueBytes &&
           !tree::is_field(change.key, tree::Field::kVector);
  };
  std::vector<std::optional<Body>> bodies;  // of the large values
  bool fits_compact = true;
  for (const Change& change : from.changes) {
    if (!is_large(change)) continue;
    bodies.push_back(small_body(change));
    if (bodies.back()) fits_compact = false;
  }
  if (fits_compact)
    if (const auto compact = encode_compact(from.changes))
      return to.setCompactChanges(data_of(*compact));
  auto body = bodies.begin();
  write_list(
      from.changes, [&](unsigned size) { return to.initChanges(size); },
      [&](auto element, const Change& change) {
        is_large(change) ? write(element, change, *body++) : write(element, change);
      });
}

}  // namespace

void write(wire::DeltaChunk::Builder to, const DeltaChunk& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setEpoch(from.epoch.value());
  to.setFrom(from.from.value());
  to.setTo(from.to.value());
  to.setFloor(from.floor.value());
  to.setHead(from.head.value());
  to.setComplete(from.complete);
  to.setReset(from.reset);
  write_text(to, from.text);
  write_changes(to, from);
  write_list(from.applied, [&](unsigned size) { return to.initApplied(size); }, write);
  to.setRemaining(from.remaining);
}

DeltaChunk read(wire::DeltaChunk::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .epoch = Epoch(from.getEpoch()),
          .from = read_revision(from.getFrom()),
          .to = read_revision(from.getTo()),
          .floor = read_revision(from.getFloor()),
          .head = read_revision(from.getHead()),
          .complete = from.getComplete(),
          .reset = from.getReset(),
          .text = read_text(from.getText(), "text"),
          .changes = from.hasCompactChanges()
                         ? value_or_refuse(decode_compact(view_of(from.getCompactChanges())))
                         : read_changes(from.getChanges()),
          // All that the coordinator remembers of the agent.
          .applied = read_own(from.getApplied(), "applied", 2 * limits::kSessionIncarnations),
          .remaining = read_number(from.getRemaining(), "remaining bytes")};
}

}  // namespace waggle::codec
