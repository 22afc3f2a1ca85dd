// Encodes the messages of protocol/sessions/subscription.h.

#include "base/limits.h"
#include "capnp/codec.h"
#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

// One stream for each subscription, and one for the agent's claims.
constexpr std::size_t kStreamsMax = limits::kSubscriptions + 1;

void write_delivery(wire::DeliveryOptions::Builder to, const DeliveryOptions& from) {
  to.setConsistency(number_of(from.consistency));
  to.setPriority(from.priority);
  to.setMinIntervalMillis(from.min_interval.count);
  to.setBatchWindowMillis(from.batch_window.count);
  to.setMaxStalenessMillis(from.max_staleness.count);
  to.setTtlMillis(from.ttl.count);
  to.setBytesPerSecond(from.bytes_per_second);
}

DeliveryOptions read_delivery(wire::DeliveryOptions::Reader from) {
  const DeliveryOptions options{.consistency = static_cast<ConsistencyLevel>(from.getConsistency()),
                                .priority = from.getPriority(),
                                .min_interval = {from.getMinIntervalMillis()},
                                .batch_window = {from.getBatchWindowMillis()},
                                .max_staleness = {from.getMaxStalenessMillis()},
                                .ttl = {from.getTtlMillis()},
                                .bytes_per_second = from.getBytesPerSecond()};
  if (const Status valid = check_delivery_options(options); !valid) refuse(valid.error().text);
  return options;
}

Change read_subscribed_change(wire::Change::Reader from) {
  Change change = read(from, Absent::kRefused);
  const Record& record = *change.record;
  if (record.ephemeral && (change.delta || (record.live() && !register_of(&record)))) {
    refuse("ephemeral change: expected a whole register");
  }
  return change;
}

void write_unchanged(wire::UnchangedStream::Builder to, const UnchangedStream& from) {
  to.setStream(from.stream);
  to.setSince(from.since.value());
}

UnchangedStream read_unchanged(wire::UnchangedStream::Reader from) {
  return {from.getStream(), read_revision(from.getSince())};
}

}  // namespace

void write(wire::RelayRequest::Builder to, const RelayRequest& from) {
  to.setSession(from.session.value());
  to.setMode(number_of(from.mode));
}

RelayRequest read(wire::RelayRequest::Reader from) {
  if (from.getMode() > number_of(RelayMode::kRounds)) refuse("relay mode: expected 0..2");
  return {SessionId(from.getSession()), static_cast<RelayMode>(from.getMode())};
}

void write(wire::SubscriptionPoll::Builder to, const SubscriptionPoll& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setStream(from.stream);
  to.setReceived(from.received);
  to.setImmediate(from.immediate);
  to.setEager(from.eager);
  to.setRetry(from.retry);
  to.setOpenStreams(kj::arrayPtr(from.open_streams.data(), from.open_streams.size()));
  to.setSince(from.since.value());
  write_texts(from.patterns, [&](unsigned size) { return to.initPatterns(size); });
  if (from.options != DeliveryOptions{}) write_delivery(to.initOptions(), from.options);
  to.setTotalBytesPerSecond(from.total_bytes_per_second);
  to.setUpdateBytesMax(from.update_bytes_max);
  if (!from.after.empty()) to.setAfter(text_of(from.after));
  to.setBase(from.base.value());
}

SubscriptionPoll read(wire::SubscriptionPoll::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .stream = from.getStream(),
          .received = read_number(from.getReceived(), "update number"),
          .immediate = from.getImmediate(),
          .eager = from.getEager(),
          .retry = from.getRetry(),
          .open_streams = read_list(from.getOpenStreams(), kStreamsMax, "streams",
                                    [](std::uint64_t id) { return id; }),
          .since = read_revision(from.getSince()),
          .patterns = read_list(from.getPatterns(), limits::kSubscriptionPatterns, "patterns",
                                [](capnp::Text::Reader text) { return read_key(text).value(); }),
          .options = read_delivery(from.getOptions()),
          .total_bytes_per_second = from.getTotalBytesPerSecond(),
          .update_bytes_max = from.getUpdateBytesMax(),
          .after = from.hasAfter() ? read_key(from.getAfter()) : Key(),
          .base = read_revision(from.getBase())};
}

void write(wire::SubscriptionUpdate::Builder to, const SubscriptionUpdate& from) {
  to.setSession(from.session.value());
  to.setStream(from.stream);
  to.setSequence(from.sequence);
  write_list(from.changes, [&](unsigned size) { return to.initChanges(size); }, write);
  to.setLast(from.last);
  to.setPoll(from.poll.value());
  to.setAt(from.at.value());
  to.setEphemeralAt(from.ephemeral_at.value());
  to.setSnapshot(from.snapshot);
  to.setWithDigest(from.digest.has_value());
  write_hash(to.getDigest(), from.digest.value_or(Hash128{}));
  write_list(from.applied, [&](unsigned size) { return to.initApplied(size); }, write);
  write_list(
      from.unchanged, [&](unsigned size) { return to.initUnchanged(size); }, write_unchanged);
  to.setRemaining(from.remaining);
}

SubscriptionUpdate read(wire::SubscriptionUpdate::Reader from) {
  return {
      .session = SessionId(from.getSession()),
      .stream = from.getStream(),
      .sequence = read_number(from.getSequence(), "update number"),
      .changes = read_list(from.getChanges(), kListElements, "changes", read_subscribed_change),
      .last = from.getLast(),
      .poll = RequestId(from.getPoll()),
      .at = read_revision(from.getAt()),
      .ephemeral_at = read_revision(from.getEphemeralAt()),
      .snapshot = from.getSnapshot(),
      .digest = from.getWithDigest() ? std::optional(read_hash(from.getDigest())) : std::nullopt,
      .applied = read_own(from.getApplied(), "applied", 2 * limits::kSessionIncarnations),
      .unchanged = read_list(from.getUnchanged(), kStreamsMax, "streams", read_unchanged),
      .remaining = read_number(from.getRemaining(), "remaining bytes")};
}

}  // namespace waggle::codec
