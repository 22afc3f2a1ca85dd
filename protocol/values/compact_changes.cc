#include "protocol/values/compact_changes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <map>
#include <memory>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "crdt/stub.h"
#include "crdt/value_bytes.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

constexpr std::size_t kMaxCompactChanges = 4096;

// Encodes each number as its difference from the one before, modulo 2^64.
class DifferenceCoder {
 public:
  void write(ByteWriter& out, std::uint64_t number) {
    out.signed_number(static_cast<std::int64_t>(number - std::exchange(last_, number)));
  }
  std::uint64_t read(ByteReader& in, std::uint64_t max = limits::kNumberMax) {
    last_ += static_cast<std::uint64_t>(in.signed_number());
    if (last_ > max) in.fail("a number is out of range");
    return last_;
  }

 private:
  std::uint64_t last_ = 0;
};

struct CompactColumns {
  DifferenceCoder version;
  DifferenceCoder time;
  DifferenceCoder hlc;
  DifferenceCoder seq;
};

bool fits_compact(const Change& change) {
  if (!change.record || change.delta) return false;
  const Record& record = *change.record;
  if (!is_bare(record, {.merge_state = true}) || record.commit_wall_millis < 0 ||
      record.writer.agent.empty())
    return false;
  if (!record.value) return record.content == Hash128{};
  // Only the long form carries stubs.
  if (stub_of(register_in(&record))) return false;
  return record.content == content_hash(*record.value);
}

Writer read_compact_writer(ByteReader& in, std::vector<Writer>& known) {
  const std::size_t index = in.number(known.size());
  if (index == known.size()) {
    known.push_back({AgentId(in.string(limits::kIdBytes)), Incarnation(in.fixed64()), {}});
    if (const Status valid = check_agent_id(known.back().agent.value()); !valid)
      in.fail(valid.error().text);
  }
  return known[index];
}

void read_compact_value(ByteReader& in, Record& record) {
  const std::uint8_t number = in.u8();
  if (number == 0) return;
  const std::optional<ValueType> type = value_type_of(number);
  if (!type) return in.fail("unknown value type");
  Result<Value> value = decode_value(*type, in.string(limits::kFrameBytes));
  if (!value) return in.fail(value.error().text);
  if (const Status valid = check_value(*value); !valid) return in.fail(valid.error().text);
  record.content = content_hash(*value);
  record.value = *std::move(value);
}

}  // namespace

bool is_bare(const Record& record, IgnoredParts ignored) {
  // Stops compiling when Record gains a field, which the short encodings would otherwise lose.
  const auto& [value, version, time, hlc, writer, metadata, content, receipt, receipts, ephemeral,
               as_put, choice, signature, merge_state, part_dates, prepared, others_until] = record;
  const auto words = std::bit_cast<std::array<std::uint64_t, 4>>(receipt);  // avoids a memcmp call
  return (ignored.metadata || metadata.empty()) &&
         (words[0] | words[1] | words[2] | words[3]) == 0 && receipts == 0 && !ephemeral &&
         !choice && !signature && (ignored.merge_state || (!merge_state && !part_dates));
}

std::optional<std::string> encode_compact(const std::vector<Change>& changes) {
  if (changes.empty() || changes.size() > kMaxCompactChanges ||
      !std::ranges::all_of(changes, fits_compact))
    return std::nullopt;
  ByteWriter out;
  CompactColumns columns;
  std::map<std::pair<std::string_view, Incarnation>, std::size_t> writers;
  out.number(changes.size());
  for (const Change& change : changes) {
    const Record& record = *change.record;
    out.string(change.key.value());
    columns.version.write(out, record.version.value());
    columns.time.write(out, static_cast<std::uint64_t>(record.commit_wall_millis));
    columns.hlc.write(out, record.hlc.bits);
    const auto [writer, added] = writers.try_emplace(
        {record.writer.agent.value(), record.writer.incarnation}, writers.size());
    out.number(writer->second);
    if (added) {
      out.string(record.writer.agent.value());
      out.fixed64(record.writer.incarnation.value());
    }
    columns.seq.write(out, record.writer.seq.value());
    out.u8(record.value ? static_cast<std::uint8_t>(type_of(*record.value)) : std::uint8_t{0});
    if (record.value) out.string(encode_value(*record.value));
  }
  return out.take();
}

Result<std::vector<Change>> decode_compact(std::string_view bytes) {
  ByteReader in("compact changes", bytes);
  CompactColumns columns;
  std::vector<Writer> writers;
  std::vector<Change> changes;
  for (std::uint64_t left = in.number(kMaxCompactChanges); left > 0 && !in.failed(); --left) {
    Key key(in.string(limits::kKeyBytes));
    if (const Status valid = check_key(key.value()); !valid) in.fail(valid.error().text);
    auto record = std::make_shared<Record>();
    record->version = Revision(columns.version.read(in));
    record->commit_wall_millis = static_cast<std::int64_t>(columns.time.read(in));
    record->hlc = {columns.hlc.read(in, UINT64_MAX)};
    record->writer = read_compact_writer(in, writers);
    record->writer.seq = Seq(columns.seq.read(in));
    read_compact_value(in, *record);
    changes.push_back({std::move(key), std::move(record)});
  }
  return in.finish(std::move(changes));
}

}  // namespace waggle
