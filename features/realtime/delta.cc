#include "features/realtime/delta.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/bytes.h"
#include "base/packing.h"
#include "features/realtime/checks.h"
#include "features/realtime/limits.h"
#include "features/realtime/ticks.h"

namespace waggle::realtime {
namespace {

constexpr std::uint8_t kRemoved = 1;
constexpr std::uint8_t kInserted = 2;
constexpr std::uint8_t kNewWriter = 4;
constexpr std::uint8_t kNewClock = 8;
constexpr std::uint8_t kAdvancedClock = 16;  // only the writer's entry differs
constexpr std::uint8_t kMarked = 32;

constexpr std::uint64_t Entity::* kCounters[] = {&Entity::version, &Entity::tick,
                                                 &Entity::client_tick};

void write_patch(ByteWriter& out, std::string_view from, std::string_view to) {
  constexpr std::size_t kShortestCopy = 3;
  const auto suffix = static_cast<std::size_t>(
      std::mismatch(to.rbegin(), to.rend(), from.rbegin(), from.rend()).first - to.rbegin());
  out.number(to.size());
  out.number(suffix);
  to.remove_suffix(suffix);
  const auto equal_run = [&](std::size_t start) {
    std::size_t end = start;
    while (end < to.size() && end < from.size() && to[end] == from[end]) ++end;
    return end - start;
  };
  for (std::size_t at = 0; at < to.size();) {
    const std::size_t literal = at + equal_run(at);
    out.number(literal - at);
    at = literal;
    while (at < to.size() && equal_run(at) < kShortestCopy) ++at;
    out.string(to.substr(literal, at - literal));
  }
}

std::string read_patch(ByteReader& in, std::string_view from) {
  const std::size_t size = in.number(kStateBytes);
  const std::size_t suffix = in.number(std::min(size, from.size()));
  const std::size_t head = size - suffix;
  std::string to;
  to.reserve(size);
  while (to.size() < head && !in.failed()) {
    const std::string_view rest = from.substr(std::min(to.size(), from.size()), head - to.size());
    to += rest.substr(0, in.number(rest.size()));
    to += in.string(head - to.size());
  }
  to += from.substr(from.size() - suffix);
  return to;
}

std::uint8_t clock_flag(const Entity& from, const Entity& to) {
  if (from.clock == to.clock) return 0;
  const bool advanced = std::ranges::equal(from.clock, to.clock, [&](const auto& a, const auto& b) {
    return a.first == b.first && (a.second == b.second || a.first == to.writer);
  });
  return advanced ? kAdvancedClock : kNewClock;
}

void write_entity(ByteWriter& out, const Entity& from, const Entity& to) {
  std::uint8_t flags = clock_flag(from, to);
  if (from.key != to.key) flags |= kInserted;
  if (from.writer != to.writer) flags |= kNewWriter;
  if (to.predicted) flags |= kMarked;
  out.u8(flags);
  if (flags & kInserted) out.string(to.key);
  for (const auto counter : kCounters) out.number(to.*counter - from.*counter);
  if (flags & kNewWriter) out.string(to.writer);
  if (flags & kAdvancedClock) out.number(to.clock.at(to.writer) - from.clock.at(to.writer));
  if (flags & kNewClock) {
    out.number(to.clock.size());
    for (const auto& [agent, count] : to.clock) {
      out.string(agent);
      out.number(count);
    }
  }
  if (to.predicted) {
    out.fixed64(std::bit_cast<std::uint64_t>(to.predicted->confidence));
    out.number(static_cast<std::uint64_t>(to.predicted->expires_in.count()));
  }
  write_patch(out, from.state, to.state);
}

EntityPtr read_entity(ByteReader& in, const Entity& from, std::uint8_t flags) {
  Entity to;
  to.key = flags & kInserted ? in.string(kNameBytes) : from.key;
  if (to.key.empty()) in.fail("a key is empty");
  for (const auto counter : kCounters) to.*counter = from.*counter + in.number();
  to.writer = flags & kNewWriter ? in.string(kNameBytes) : from.writer;
  if (flags & kNewClock) {
    for (std::uint64_t left = in.number(kClockWriters); left > 0; --left) {
      const std::string agent(in.string(kNameBytes));
      to.clock[agent] = in.number();
    }
  } else {
    to.clock = from.clock;
    if (flags & kAdvancedClock) to.clock[to.writer] += in.number();
  }
  if (flags & kMarked) {
    to.predicted = {std::bit_cast<double>(in.fixed64()), Duration(in.number(kLongestMillis))};
    if (!is_confidence(to.predicted->confidence)) in.fail("a confidence is out of range");
  }
  to.state = read_patch(in, from.state);
  return std::make_shared<const Entity>(std::move(to));
}

Result<Table> apply_edits(const std::vector<EntityPtr>& old, std::string_view edits) {
  ByteReader in("real-time delta", edits);
  Table table;
  const auto append = [&](EntityPtr entity) {
    if (!table.append(std::move(entity))) in.fail("the keys are out of order or too many");
  };
  std::size_t next = 0;
  while (!in.at_end() && !in.failed()) {
    for (std::uint64_t left = in.number(old.size() - next); left > 0; --left) append(old[next++]);
    const std::uint8_t flags = in.u8();
    if (flags & kInserted) {
      append(read_entity(in, {}, flags));
    } else if (next == old.size()) {
      in.fail("an edit is past the end of the base");
    } else if (flags & kRemoved) {
      ++next;
    } else {
      append(read_entity(in, *old[next++], flags));
    }
  }
  while (next < old.size()) append(old[next++]);
  return in.finish(std::move(table));
}

}  // namespace

std::string encode_delta(const Table& base, const Table& target) {
  ByteWriter out;
  auto from = base.entities().begin();
  auto to = target.entities().begin();
  std::uint64_t unchanged = 0;
  while (from != base.entities().end() || to != target.entities().end()) {
    const Entity* old = from != base.entities().end() ? from->get() : nullptr;
    const Entity* now = to != target.entities().end() ? to->get() : nullptr;
    if (old == now) {
      ++unchanged;
      ++from;
      ++to;
      continue;
    }
    out.number(std::exchange(unchanged, 0));
    if (now == nullptr || (old != nullptr && old->key < now->key)) {
      out.u8(kRemoved);
      ++from;
    } else if (old == nullptr || now->key < old->key) {
      write_entity(out, {}, **to++);
    } else {
      write_entity(out, **from++, **to++);
    }
  }
  const std::string edits = out.take();
  const std::optional<std::string> packed = pack(edits, {}, Packing::kLz4);
  return packed ? '\1' + *packed : '\0' + edits;
}

Result<Table> apply_delta(const Table& base, std::string_view delta) {
  if (delta.starts_with('\0')) return apply_edits(base.entities(), delta.substr(1));
  if (!delta.starts_with('\1')) return failed(Code::kRejected, "unknown real-time delta format");
  const Result<std::string> edits = unpack(delta.substr(1), 2 * kTableBytes);
  if (!edits) return std::unexpected(edits.error());
  return apply_edits(base.entities(), *edits);
}

}  // namespace waggle::realtime
