#include "memory/log/log_extras.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/limits.h"
#include "capnp/records.h"
#include "crdt/merge_state_bytes.h"
#include "protocol/storage/log_ops.h"
#include "protocol/values/compact_changes.h"
#include "protocol/writes/shape.h"

namespace waggle::oplog {
namespace {

// These bits are stored.
constexpr std::uint8_t kHasReceipt = 1;
constexpr std::uint8_t kHasChoice = 2;
constexpr std::uint8_t kIsSigned = 4;
constexpr std::uint8_t kHasMergeState = 8;
constexpr std::uint8_t kKeepsMergeState = 16;
constexpr std::uint8_t kHasPartDates = 32;

template <std::size_t Size>
void write_array(ByteWriter& out, const std::array<std::uint8_t, Size>& bytes) {
  out.raw({reinterpret_cast<const char*>(bytes.data()), Size});
}

template <typename Array>
Array read_array(ByteReader& in) {
  Array bytes{};
  std::ranges::copy(in.take(bytes.size()), bytes.begin());
  return bytes;
}

Record read_compact_extras(ByteReader& in, const Record* base) {
  const std::uint64_t flags = in.number(2 * kHasPartDates - 1);
  if (base == nullptr && (flags & kKeepsMergeState) != 0)
    in.fail("a whole image refers to an earlier merge state");
  Record record;
  for (std::size_t left = in.count(2); left > 0 && !in.failed(); --left) {
    const std::string_view name = in.string(in.remaining());
    record.metadata.emplace(name, in.string(in.remaining()));
  }
  if (const Status valid = check_metadata(record.metadata); !valid) in.fail(valid.error().text);
  if ((flags & kHasReceipt) != 0) {
    record.receipt = read_array<ChainHash>(in);
    record.receipts = static_cast<std::uint32_t>(in.number(UINT32_MAX));
  }
  if ((flags & kHasChoice) != 0)
    record.choice = std::make_shared<const Choice>(
        Choice{std::string(in.string(in.remaining())),
               Revision(in.number(limits::kNumberMax)),
               {AgentId(in.string(limits::kIdBytes)), Incarnation(in.fixed64()),
                Seq(in.number(limits::kNumberMax))}});
  if ((flags & kIsSigned) != 0)
    record.signature = std::make_shared<const Signature>(read_array<Signature>(in));
  const MergeStatePtr before = base != nullptr ? base->merge_state : nullptr;
  if ((flags & kKeepsMergeState) != 0) record.merge_state = before;
  if ((flags & kHasMergeState) != 0)
    record.merge_state = share_state(read_merge_state(in, before.get()));
  if ((flags & kHasPartDates) != 0)
    record.part_dates = read_part_dates(in, base != nullptr ? base->part_dates.get() : nullptr);
  return record;
}

}  // namespace

void write_extras(ByteWriter& out, const Record& record, const Record* base) {
  out.u8(std::to_underlying(is_bare(record) ? Extras::kNone : Extras::kCompact));
  if (is_bare(record)) return;
  const MergeState* const before = base != nullptr ? base->merge_state.get() : nullptr;
  const bool has_receipt = record.receipts != 0 || record.receipt != ChainHash{};
  const bool keeps_state = record.merge_state && record.merge_state.get() == before;
  const bool has_state = record.merge_state && !keeps_state;
  out.u8((has_receipt ? kHasReceipt : 0) | (record.choice ? kHasChoice : 0) |
         (record.signature ? kIsSigned : 0) | (has_state ? kHasMergeState : 0) |
         (keeps_state ? kKeepsMergeState : 0) | (record.part_dates ? kHasPartDates : 0));
  out.number(record.metadata.size());
  for (const auto& [name, text] : record.metadata) {
    out.string(name);
    out.string(text);
  }
  if (has_receipt) {
    write_array(out, record.receipt);
    out.number(record.receipts);
  }
  if (record.choice) {
    out.string(record.choice->rule);
    out.number(record.choice->over.value());
    out.string(record.choice->writer.agent.value());
    out.fixed64(record.choice->writer.incarnation.value());
    out.number(record.choice->writer.seq.value());
  }
  if (record.signature) write_array(out, *record.signature);
  if (has_state) write_merge_state(out, *record.merge_state, before);
  if (record.part_dates)
    write_part_dates(out, *record.part_dates, base != nullptr ? base->part_dates.get() : nullptr);
}

Record read_extras(ByteReader& in, const Record* base) {
  const auto extras = in.enumerator(Extras::kCompact);
  if (extras == Extras::kNone) return {};
  if (extras == Extras::kCompact) return read_compact_extras(in, base);
  Result<Record> record = decode_record(in.string(in.remaining()));
  if (!record) {
    in.fail(record.error().text);
    return {};
  }
  if (extras == Extras::kSameMergeState) {
    if (base == nullptr)
      in.fail("a whole image refers to an earlier merge state");
    else
      record->merge_state = base->merge_state;
  }
  record->value.reset();
  return *std::move(record);
}

}  // namespace waggle::oplog
