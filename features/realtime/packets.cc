// A struct is encoded as its fields in the order listed here, with the primitives of base/bytes.h.

#include "features/realtime/packets.h"

#include <algorithm>
#include <bit>
#include <concepts>
#include <tuple>
#include <utility>

#include "base/bytes.h"
#include "features/realtime/checks.h"
#include "features/realtime/limits.h"
#include "features/realtime/predicted_table.h"
#include "features/realtime/ticks.h"

namespace waggle::realtime {
namespace {

// The tails of the two packets. Their maps are by sequence number.
struct UpTail {
  std::map<std::uint64_t, Predicted> marks;
  [[nodiscard]] bool empty() const { return marks.empty(); }
};
struct DownTail {
  std::string frame;
  std::map<std::uint64_t, std::string> snapshots;
  [[nodiscard]] bool empty() const { return frame.empty() && snapshots.empty(); }
};

template <typename T, typename Plain>
concept Is = std::same_as<std::remove_const_t<T>, Plain>;

auto fields(Is<Error> auto& v) {
  return std::tie(v.code, v.text);
}
auto fields(Is<Entity> auto& v) {
  return std::tie(v.key, v.state, v.version, v.tick, v.client_tick, v.writer, v.clock);
}
auto fields(Is<Update> auto& v) {
  return std::tie(v.kind, v.key, v.data, v.expected_version, v.clock, v.strategy, v.conflict,
                  v.tick, v.view_tick);
}
auto fields(Is<Conflict> auto& v) {
  return std::tie(v.id, v.kind, v.strategy, v.key, v.old_state, v.new_state);
}
auto fields(Is<Answer> auto& v) {
  return std::tie(v.code, v.text, v.server_tick, v.version, v.state, v.clock, v.output, v.conflict,
                  v.compensation.latency, v.compensation.rewind, v.compensation.clamped);
}
auto fields(Is<Snapshot> auto& v) {
  return std::tie(v.tick, v.authority, v.entities, v.conflicts);
}
auto fields(Is<Timing> auto& v) {
  return std::tie(v.interpolation_delay, v.max_rewind, v.max_input_age);
}
auto fields(Is<StepResult> auto& v) {
  return std::tie(v.error, v.writes, v.output);
}
auto fields(Is<Job> auto& v) {
  return std::tie(v.input.agent, v.input.key, v.input.data, v.input.tick, v.view_tick);
}
auto fields(Is<Frame> auto& v) {
  return std::tie(v.tick, v.base, v.applied, v.interpolation_delay, v.delta, v.jobs);
}
auto fields(Is<UpdateReply> auto& v) {
  return std::tie(v.answer, v.snapshot);
}
auto fields(Is<UpPacket> auto& v) {
  return std::tie(v.category, v.number, v.rate, v.timing, v.frame, v.probe, v.settled, v.updates,
                  v.results);
}
auto fields(Is<DownPacket> auto& v) {
  return std::tie(v.category, v.uptime, v.round_trip, v.probe, v.frame, v.replies, v.error);
}
auto fields(Is<Predicted> auto& v) {
  return std::tie(v.confidence, v.expires_in);
}
auto fields(Is<UpTail> auto& v) {
  return std::tie(v.marks);
}
auto fields(Is<DownTail> auto& v) {
  return std::tie(v.frame, v.snapshots);
}

// The largest valid value of each integer-like type.
constexpr std::tuple kLargest{true,
                              std::uint64_t{UINT64_MAX},
                              Code::kInternal,
                              StatusCode::kInternal,
                              Strategy::kDefault,
                              ConflictKind::kDataInconsistency,
                              UpdateKind::kSnapshot};

template <typename T>
void write_value(ByteWriter& out, const T& value) {
  if constexpr (Is<T, std::string>) {
    out.string(value);
  } else if constexpr (Is<T, double>) {
    out.number(std::bit_cast<std::uint64_t>(value));
  } else if constexpr (Is<T, Duration>) {
    out.number(static_cast<std::uint64_t>(value.count()));
  } else if constexpr (std::is_scalar_v<T>) {
    out.number(static_cast<std::uint64_t>(value));
  } else if constexpr (requires { value.has_value(); }) {
    write_value(out, value.has_value());
    if (value) write_value(out, *value);
  } else if constexpr (requires { value.second; }) {
    write_value(out, value.first);
    write_value(out, value.second);
  } else if constexpr (requires { value.size(); }) {
    out.number(value.size());
    for (const auto& item : value) write_value(out, item);
  } else {
    std::apply([&](const auto&... field) { (write_value(out, field), ...); }, fields(value));
  }
}

template <typename T>
void read_value(ByteReader& in, T& value) {
  if constexpr (Is<T, std::string>) {
    value = in.string(in.remaining());
  } else if constexpr (Is<T, double>) {
    value = std::bit_cast<double>(in.number());
  } else if constexpr (Is<T, Duration>) {
    value = Duration(in.number(kLongestMillis));
  } else if constexpr (std::is_scalar_v<T>) {
    value = static_cast<T>(in.number(static_cast<std::uint64_t>(std::get<T>(kLargest))));
  } else if constexpr (requires { value.has_value(); }) {
    if (in.number(1) == 1) read_value(in, value.emplace());
  } else if constexpr (requires { typename T::key_type; }) {
    for (std::uint64_t left = in.number(kKeys); left > 0 && !in.failed(); --left) {
      typename T::key_type key{};
      read_value(in, key);
      if (value.contains(key)) in.fail("a map key is repeated");
      read_value(in, value[key]);
    }
  } else if constexpr (requires { value.size(); }) {
    for (std::uint64_t left = in.number(kKeys); left > 0 && !in.failed(); --left)
      read_value(in, value.emplace_back());
  } else {
    std::apply([&](auto&... field) { (read_value(in, field), ...); }, fields(value));
  }
}

UpTail tail_of(const UpPacket& packet) {
  UpTail tail;
  for (const auto& [sequence, update] : packet.updates)
    if (update.predicted) tail.marks.emplace(sequence, *update.predicted);
  return tail;
}

DownTail tail_of(const DownPacket& packet) {
  DownTail tail;
  if (packet.frame) tail.frame = packet.frame->predictions;
  for (const auto& [sequence, reply] : packet.replies)
    if (!reply.predictions.empty()) tail.snapshots.emplace(sequence, reply.predictions);
  return tail;
}

void read_tail(ByteReader& in, UpPacket& packet) {
  UpTail tail;
  read_value(in, tail);
  for (const auto& [sequence, mark] : tail.marks) {
    if (!packet.updates.contains(sequence)) return in.fail("a mark belongs to no update");
    packet.updates.at(sequence).predicted = mark;
  }
}

void read_tail(ByteReader& in, DownPacket& packet) {
  DownTail tail;
  read_value(in, tail);
  if (packet.frame) packet.frame->predictions = std::move(tail.frame);
  for (auto& [sequence, predictions] : tail.snapshots) {
    if (!packet.replies.contains(sequence)) return in.fail("predictions belong to no reply");
    packet.replies.at(sequence).predictions = std::move(predictions);
  }
}

std::string encode_packet(const auto& packet) {
  ByteWriter out;
  write_value(out, packet);
  if (const auto tail = tail_of(packet); !tail.empty()) write_value(out, tail);
  return out.take();
}

template <typename Packet>
Result<Packet> decode_packet(std::string_view payload) {
  ByteReader in("real-time packet", payload);
  Packet packet;
  read_value(in, packet);
  if (!in.failed() && !in.at_end()) read_tail(in, packet);
  return in.finish(std::move(packet));
}

Status check_packet(const UpPacket& packet) {
  const bool oversized_result = std::ranges::any_of(packet.results, [](const auto& entry) {
    const StepResult& result = entry.second;
    return result.output.size() + (result.error ? result.error->text.size() : 0) > kStateBytes;
  });
  if (oversized_result || packet.rate > kTicksPerSecond || packet.updates.size() > kUpdatesInFlight)
    return failed(Code::kRejected, "the real-time packet exceeds a limit of the protocol");
  if (Status valid = check_timing(packet.timing.value_or(Timing{})); !valid) return valid;
  return check_category(packet.category);
}

}  // namespace

std::uint64_t UpPacket::writes() const {
  return static_cast<std::uint64_t>(std::ranges::count_if(
      updates, [](const auto& entry) { return entry.second.kind != UpdateKind::kSnapshot; }));
}

Status show_predictions(UpdateReply& reply, const Update& update, Duration uptime) {
  if (update.predicted && reply.answer.ok()) {
    reply.answer.state = update.data;
    reply.answer.predicted = update.predicted;
  }
  if (!reply.snapshot || reply.predictions.empty()) return {};
  const auto predictions = PredictedTable::decode({}, reply.predictions);
  if (!predictions) return std::unexpected(predictions.error());
  const Table& guessed = predictions->table();
  std::vector<Entity>& entities = reply.snapshot->entities;
  std::erase_if(entities, [&](const Entity& real) { return guessed.find(real.key) != nullptr; });
  for (const EntityPtr& entity : guessed.entities())
    entities.push_back(for_reader(*entity, {uptime.count()}));
  std::ranges::sort(entities, {}, &Entity::key);
  return {};
}

std::string encode(const UpPacket& packet) {
  return encode_packet(packet);
}

std::string encode(const DownPacket& packet) {
  return encode_packet(packet);
}

std::size_t encoded_size(const UpdateReply& reply) {
  ByteWriter out;
  write_value(out, reply);
  return out.view().size() + reply.predictions.size();
}

Result<UpPacket> decode_up(std::string_view payload) {
  Result<UpPacket> packet = decode_packet<UpPacket>(payload);
  if (!packet) return packet;
  if (const Status valid = check_packet(*packet); !valid) return std::unexpected(valid.error());
  return packet;
}

Result<DownPacket> decode_down(std::string_view payload) {
  Result<DownPacket> packet = decode_packet<DownPacket>(payload);
  if (!packet) return packet;
  if (const Status valid = check_category(packet->category); !valid)
    return std::unexpected(valid.error());
  return packet;
}

}  // namespace waggle::realtime
