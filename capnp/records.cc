#include "capnp/records.h"

#include <algorithm>
#include <initializer_list>

#include <fmt/format.h>
#include <waggle_schema/records.capnp.h>

#include "base/limits.h"
#include "capnp/frame.h"
#include "capnp/parts.h"
#include "protocol/writes/compact_outcomes.h"

namespace waggle {
namespace {

using codec::data_of;
using codec::FrameReader;
using codec::read;
using codec::read_durable;
using codec::text_of;
using codec::write;

// One more than a revision that a writer named, which may be the greatest that is allowed: a row
// that we wrote must not be refused.
Revision read_beyond(std::uint64_t number) {
  return number == limits::kNumberMax + 1 ? Revision(number) : codec::read_revision(number);
}

void write_head_sample(wire::HeadSample::Builder to, const HeadSample& sample) {
  to.setWallMillis(sample.wall_millis);
  to.setHead(sample.head.value());
}

HeadSample read_head_sample(wire::HeadSample::Reader from) {
  return {codec::read_wall(from.getWallMillis()), codec::read_revision(from.getHead())};
}

void write_stored_schedule(wire::StoredSchedule::Builder to, const StoredSchedule& schedule) {
  to.setName(text_of(schedule.name));
  to.setSwarm(text_of(schedule.swarm));
  to.setPeriodStartWallMillis(schedule.period_start_wall_millis);
  to.setRuns(schedule.runs);
  to.setLastWallMillis(schedule.last_wall_millis);
  to.setLastOutcome(text_of(schedule.last_outcome));
  to.setLastText(text_of(schedule.last_text));
  to.setRhythm(text_of(schedule.rhythm));
  to.setServedLocalMillis(schedule.served_local_millis);
  to.setServedRequest(schedule.served_request.value());
  to.setPartlyDecided(schedule.partly_decided);
}

StoredSchedule read_stored_schedule(wire::StoredSchedule::Reader from) {
  return {.name = codec::read_text(from.getName(), "schedule"),
          .swarm = codec::read_swarm(from.getSwarm()),
          .period_start_wall_millis = codec::read_wall(from.getPeriodStartWallMillis()),
          .runs = from.getRuns(),
          .last_wall_millis = codec::read_wall(from.getLastWallMillis()),
          .last_outcome = codec::read_text(from.getLastOutcome(), "outcome"),
          .last_text = codec::read_text(from.getLastText(), "text"),
          .rhythm = codec::read_text(from.getRhythm(), "rhythm"),
          .served_local_millis = codec::read_wall(from.getServedLocalMillis()),
          .served_request = codec::read_revision(from.getServedRequest()),
          .partly_decided = from.getPartlyDecided()};
}

void write_refused(wire::RefusedWrite::Builder to, const RefusedWrite& refused) {
  to.setKeyHash(refused.key_hash);
  to.setIncarnation(refused.incarnation.value());
  to.setSeq(refused.seq.value());
  to.setMovedPositions(refused.moved_positions);
}

RefusedWrite read_refused(wire::RefusedWrite::Reader from) {
  return {.key_hash = from.getKeyHash(),
          .incarnation = Incarnation(from.getIncarnation()),
          .seq = codec::read_seq(from.getSeq()),
          .moved_positions = from.getMovedPositions()};
}

void write_intent(wire::Intent::Builder to, const Intent& intent) {
  if (!intent.patch.empty()) to.setPatch(data_of(intent.patch));
  to.setFollowsView(intent.follows_view);
  to.setConditionReplaced(intent.condition_replaced);
  to.setExpectedUnchanged(intent.expected_unchanged);
  to.setSuperseded(intent.superseded);
  to.setLeftViewIncarnation(intent.left_view.incarnation.value());
  to.setLeftViewSeq(intent.left_view.seq.value());
  to.setReplaced(intent.replaced);
  to.setQueuedIncarnation(intent.queued_as.incarnation.value());
  to.setQueuedSeq(intent.queued_as.seq.value());
}

Intent read_intent(wire::Intent::Reader from) {
  return {.patch = codec::read_bytes(from.getPatch()),
          .follows_view = from.getFollowsView(),
          .condition_replaced = from.getConditionReplaced(),
          .expected_unchanged = from.getExpectedUnchanged(),
          .superseded = from.getSuperseded(),
          .left_view = {Incarnation(from.getLeftViewIncarnation()),
                        codec::read_seq(from.getLeftViewSeq())},
          .replaced = from.getReplaced(),
          .queued_as = {Incarnation(from.getQueuedIncarnation()),
                        codec::read_seq(from.getQueuedSeq())}};
}

// A swarm's own epoch is stored as a last entry of its lineage, with this bit in place of an end.
constexpr std::uint64_t kOwnEpochBit = std::uint64_t{1} << 61;

Lineage stored_lineage(const SwarmRow& row) {
  Lineage lineage = row.lineage;
  if (row.own_epoch)
    lineage.push_back({row.own_epoch->epoch, Revision(kOwnEpochBit + row.own_epoch->base.value())});
  return lineage;
}

SwarmRow with_own_epoch(SwarmRow row) {
  if (row.lineage.empty() || row.lineage.back().last.value() < kOwnEpochBit) return row;
  row.own_epoch = {row.lineage.back().epoch,
                   Revision(row.lineage.back().last.value() - kOwnEpochBit)};
  row.lineage.pop_back();
  return row;
}

// fill(Stored builder) writes its one member.
template <typename Fill>
std::string stored(const Fill& fill) {
  return codec::frame_of([&](capnp::MessageBuilder& builder) {
    auto root = builder.initRoot<wire::Stored>();
    root.setFormat(wire::STORED_FORMAT);
    fill(root);
  });
}

// read_one(Stored reader) -> T, called when it holds a member of one of these kinds.
template <typename ReadOne>
auto unstored(std::string_view bytes, std::initializer_list<wire::Stored::Which> kinds,
              const ReadOne& read_one) {
  auto result = codec::unframe(bytes, [&](FrameReader& frame) {
    const auto root = frame.root<wire::Stored>();
    if (root.getFormat() > wire::STORED_FORMAT)
      codec::refuse_unsupported(fmt::format(
          "stored record: this Waggle reads formats up to {}, it has format {}; use the newer one",
          wire::STORED_FORMAT, root.getFormat()));
    if (root.getFormat() != wire::STORED_FORMAT)
      codec::refuse(fmt::format("stored record: expected format {}, got {}", wire::STORED_FORMAT,
                                root.getFormat()));
    if (std::find(kinds.begin(), kinds.end(), root.which()) == kinds.end())
      codec::refuse(fmt::format("stored record: expected kind {}, got {}",
                                static_cast<unsigned>(*kinds.begin()),
                                static_cast<unsigned>(root.which())));
    return read_one(root);
  });
  if (!result && result.error().code != Code::kUnsupported &&
      result.error().code != Code::kOverloaded)
    result.error().code = Code::kCorrupt;
  return result;
}

}  // namespace

std::string encode_stored(const Value& value) {
  return stored([&](wire::Stored::Builder to) { write(to.initValue(), value); });
}

template <>
Result<Value> decode_stored<Value>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::VALUE},
                  [](wire::Stored::Reader from) { return read(from.getValue()); });
}

std::string encode_stored(const Record& record) {
  return stored([&](wire::Stored::Builder to) {
    write(to.initRecord(), record);
    if (record.merge_state) write(to.getRecord().initMergeState(), *record.merge_state);
    if (!record.part_dates) return;
    ByteWriter dates;
    write_part_dates(dates, *record.part_dates, nullptr);
    to.setPartDates(data_of(dates.view()));
  });
}

template <>
Result<Record> decode_stored<Record>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::RECORD}, [](wire::Stored::Reader from) {
    Record record = read_durable(from.getRecord());
    if (from.getRecord().hasMergeState())
      record.merge_state = share_state(codec::read(from.getRecord().getMergeState()));
    if (from.hasPartDates()) {
      ByteReader dates("dates of parts", codec::view_of(from.getPartDates()));
      record.part_dates = read_part_dates(dates, nullptr);
      codec::require(dates.finish());
    }
    return record;
  });
}

std::string encode_stored(const StoreRow& row) {
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initStore();
    to.setEpoch(row.epoch.value());
    to.setRevisionBase(row.revision_base.value());
    codec::write_list(
        row.schedules, [&](unsigned size) { return to.initSchedules(size); },
        write_stored_schedule);
  });
}

template <>
Result<StoreRow> decode_stored<StoreRow>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::STORE}, [](wire::Stored::Reader root) {
    const auto from = root.getStore();
    return StoreRow{.epoch = Epoch(from.getEpoch()),
                    .revision_base = codec::read_revision(from.getRevisionBase()),
                    .schedules = codec::read_list(from.getSchedules(), limits::kSchedules,
                                                  "schedules", read_stored_schedule)};
  });
}

std::string encode_stored(const SwarmRow& row) {
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initSwarm();
    to.setSwarm(text_of(row.swarm));
    codec::write_list(
        stored_lineage(row), [&](unsigned size) { return to.initLineage(size); }, write);
    to.setHead(row.head.value());
    to.setFloor(row.floor.value());
    if (!row.channel.empty()) to.setChannel(text_of(row.channel));
    to.setClientsMark(row.clients_mark.value());
    to.setMembersMark(row.members_mark.value());
    to.setHasDigest(row.digest.has_value());
    if (row.digest) codec::write_hash(to.getDigest(), *row.digest);
    to.setLastConflict(row.last_conflict.value());
    to.setLastToken(row.last_token.value());
    to.setDeleted(row.deleted);
    to.setPublicThrough(row.public_through.value());
    to.setFloorHlc(row.floor_hlc.bits);
    to.setCleared(row.cleared.value());
    to.setClearedHlc(row.cleared_hlc.bits);
    to.setAuxMaintained(!row.aux_outdated);
    to.setHistoryDepths(row.history_depths);
    to.setHistoryCut(row.history_cut.value());
    to.setBegins(row.begins.value());
    codec::write_list(
        row.head_samples, [&](unsigned size) { return to.initHeadSamples(size); },
        write_head_sample);
  });
}

template <>
Result<SwarmRow> decode_stored<SwarmRow>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::SWARM}, [](wire::Stored::Reader root) {
    const auto from = root.getSwarm();
    return with_own_epoch(
        {.swarm = codec::read_swarm(from.getSwarm()),
         .lineage = codec::read_lineage(from.getLineage()),
         .head = codec::read_revision(from.getHead()),
         .floor = codec::read_revision(from.getFloor()),
         .channel = codec::read_text(from.getChannel(), "channel"),
         .clients_mark = read_beyond(from.getClientsMark()),
         .members_mark = read_beyond(from.getMembersMark()),
         .digest =
             from.getHasDigest() ? std::optional(codec::read_hash(from.getDigest())) : std::nullopt,
         .last_conflict = ConflictId(codec::read_number(from.getLastConflict(), "conflict")),
         .last_token = FenceToken(codec::read_number(from.getLastToken(), "token")),
         .deleted = from.getDeleted(),
         .head_samples = codec::read_list(from.getHeadSamples(), kHeadSamplesMax, "head samples",
                                          read_head_sample),
         .public_through = codec::read_revision(from.getPublicThrough()),
         .floor_hlc = Hlc{from.getFloorHlc()},
         .cleared = codec::read_revision(from.getCleared()),
         .cleared_hlc = Hlc{from.getClearedHlc()},
         .aux_outdated = !from.getAuxMaintained(),
         .history_depths = from.getHistoryDepths(),
         .history_cut = codec::read_revision(from.getHistoryCut()),
         .begins = codec::read_revision(from.getBegins())});
  });
}

std::string encode_stored(const WriterRow& row) {
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initWriter();
    to.setSwarm(text_of(row.swarm));
    to.setAgent(text_of(row.agent));
    to.setIncarnation(row.incarnation.value());
    to.setThrough(row.through.value());
    to.setBeyondHeard(row.beyond_heard.value());
    to.setUsedWallMillis(row.used_wall_millis);
    to.setRetired(row.retired);
    to.setLastRefused(row.last_refused.value());
    codec::write_list(
        row.refused, [&](unsigned size) { return to.initRefused(size); }, write_refused);
  });
}

template <>
Result<WriterRow> decode_stored<WriterRow>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::WRITER}, [](wire::Stored::Reader root) {
    const auto from = root.getWriter();
    return WriterRow{.swarm = codec::read_swarm(from.getSwarm()),
                     .agent = codec::read_agent(from.getAgent()),
                     .incarnation = Incarnation(from.getIncarnation()),
                     .through = codec::read_seq(from.getThrough()),
                     .beyond_heard = read_beyond(from.getBeyondHeard()),
                     .used_wall_millis = codec::read_wall(from.getUsedWallMillis()),
                     .refused = codec::read_list(from.getRefused(), kRefusedWritesMax,
                                                 "refused writes", read_refused),
                     .retired = from.getRetired(),
                     .last_refused = codec::read_seq(from.getLastRefused())};
  });
}

std::string encode_stored(const std::vector<Outcome>& outcomes) {
  return stored([&](wire::Stored::Builder to) {
    codec::write_list(outcomes, [&](unsigned size) { return to.initOutcomes(size); }, write);
  });
}

template <>
Result<std::vector<Outcome>> decode_stored<std::vector<Outcome>>(std::string_view bytes) {
  if (is_compact_outcomes(bytes)) return decode_compact_outcomes(bytes);
  return unstored(
      bytes, {wire::Stored::OUTCOMES, wire::Stored::OUTCOME}, [](wire::Stored::Reader from) {
        if (from.isOutcome()) return std::vector<Outcome>{read(from.getOutcome())};
        auto outcomes = codec::read_list(from.getOutcomes(), limits::kWindow, "outcomes",
                                         [](wire::Outcome::Reader one) { return read(one); });
        if (outcomes.empty()) codec::refuse("outcomes: expected at least one, got none");
        return outcomes;
      });
}

std::string encode_stored(const Receipt& receipt) {
  return stored([&](wire::Stored::Builder root) { write(root.initReceipt(), receipt); });
}

template <>
Result<Receipt> decode_stored<Receipt>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::RECEIPT},
                  [](wire::Stored::Reader root) { return read(root.getReceipt()); });
}

std::string encode_stored(const ParkedConflict& conflict) {
  return stored([&](wire::Stored::Builder root) { write(root.initConflict(), conflict); });
}

template <>
Result<ParkedConflict> decode_stored<ParkedConflict>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::CONFLICT},
                  [](wire::Stored::Reader root) { return read(root.getConflict()); });
}

std::string encode_stored(const IdentityRow& row) {
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initIdentity();
    to.setSwarm(text_of(row.swarm));
    to.setAgent(text_of(row.agent));
    to.setToken(data_of(row.token));
  });
}

template <>
Result<IdentityRow> decode_stored<IdentityRow>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::IDENTITY}, [](wire::Stored::Reader root) {
    const auto from = root.getIdentity();
    return IdentityRow{.swarm = codec::read_swarm(from.getSwarm()),
                       .agent = codec::read_agent(from.getAgent()),
                       .token = codec::read_array<sizeof(Token)>(from.getToken(), "token")};
  });
}

std::string encode_stored(const Mutation& mutation) {
  return stored([&](wire::Stored::Builder to) { write(to.initMutation(), mutation); });
}

template <>
Result<Mutation> decode_stored<Mutation>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::MUTATION},
                  [](wire::Stored::Reader from) { return read(from.getMutation()); });
}

std::string encode_stored(const OutboxRow& row) {
  if (!row.mutation) return {};
  const bool has_intent = row.intent != Intent();
  if (!row.decided_at && !has_intent) return encode_stored(*row.mutation);
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initDecided();
    write(to.initMutation(), *row.mutation);
    to.setAt(row.decided_at.value());
    to.setAcknowledged(row.acknowledged);
    if (has_intent) write_intent(to.initIntent(), row.intent);
  });
}

template <>
Result<OutboxRow> decode_stored<OutboxRow>(std::string_view bytes) {
  using Stored = wire::Stored;
  return unstored(bytes, {Stored::MUTATION, Stored::DECIDED}, [](Stored::Reader root) {
    OutboxRow row;
    row.mutation = read(root.isDecided() ? root.getDecided().getMutation() : root.getMutation());
    if (root.isDecided()) {
      row.decided_at = codec::read_revision(root.getDecided().getAt());
      row.acknowledged = root.getDecided().getAcknowledged();
      row.intent = read_intent(root.getDecided().getIntent());
    }
    return row;
  });
}

std::string encode_stored(const HeldState& held) {
  return stored([&](wire::Stored::Builder root) {
    auto to = root.initHeld();
    codec::write_cursor(to.initCursor(), held.cursor);
    to.setView(held.view);
    to.setScope(held.scope);
    to.setLevel(codec::number_of(held.level));
  });
}

template <>
Result<HeldState> decode_stored<HeldState>(std::string_view bytes) {
  return unstored(bytes, {wire::Stored::CURSOR, wire::Stored::HELD}, [](wire::Stored::Reader root) {
    // Up to 0.5.0, a state without a view, scope or level was stored as a bare cursor.
    if (root.isCursor()) return HeldState{.cursor = codec::read_cursor(root.getCursor())};
    const auto from = root.getHeld();
    return HeldState{.cursor = codec::read_cursor(from.getCursor()),
                     .view = from.getView(),
                     .scope = from.getScope(),
                     .level = codec::read_enum<Level>(from.getLevel())};
  });
}

}  // namespace waggle
