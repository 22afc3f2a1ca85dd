#pragma once

// Encodes the operations of the operation log. The ledger encodes plain records while it commits
// them, and the store all others; memory/log/log_format.h has the layout, and reads both.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "protocol/queries/history.h"
#include "protocol/values/detached.h"
#include "protocol/values/record.h"

namespace waggle::oplog {

// The numbers of these enumerations are stored.
enum class OpKind : std::uint8_t {
  kWrite = 0,   // a new version, which may be a tombstone
  kAmend = 1,   // the same version with a new receipt or merge state
  kClear = 2,   // a deletion that leaves no tombstone
  kForget = 3,  // a tombstone was discarded; has no image
};
// From kDelta on, an image refers to the key's previous record.
enum class ValueForm : std::uint8_t {
  kTombstone = 0,
  kWhole = 1,
  kDelta = 2,
  kUnchanged = 3,
  kWholeValue = 4,  // only the merge state refers to the previous record
};
// What a record has besides its value and header. Format 3 wrote kAll and kSameMergeState.
enum class Extras : std::uint8_t { kNone = 0, kAll = 1, kSameMergeState = 2, kCompact = 3 };

inline constexpr std::uint8_t kSameAuthorBit = 0x80;
// A large group is cut into several entries, so that reading one version stays cheap.
inline constexpr std::size_t kEntryBytes = std::size_t{64} << 10;
inline constexpr std::size_t kEntryOps = 512;

// Refers to the bytes that it was parsed from.
struct LoggedOp {
  OpKind kind = OpKind::kWrite;
  std::string_view key{};
  std::string_view image{};
  Revision parent{};
  std::string_view verb{};
  std::string_view agent{};
  std::string_view user{};
  std::string_view device{};

  [[nodiscard]] bool is_visible() const { return kind == OpKind::kWrite || kind == OpKind::kClear; }
  // A null origin means the record's writer.
  void set_author(const WriteOrigin* origin, const Record& record);
};

// The removal of a live key by a clear. `version` is the one that the key had.
[[nodiscard]] inline LoggedOp clear_op(std::string_view key, Revision version,
                                       const WriteOrigin* origin, const Record& tombstone) {
  LoggedOp op{OpKind::kClear, key, {}, version, "clear"};
  op.set_author(origin, tombstone);
  return op;
}

// Encodes consecutive operations.
class OpWriter {
 public:
  void add(const LoggedOp& op);
  // Appends the bytes of another OpWriter.
  void append(std::string_view ops, std::size_t count);
  void clear();

  [[nodiscard]] std::string_view bytes() const { return out_.view(); }
  [[nodiscard]] std::size_t count() const { return count_; }
  [[nodiscard]] bool full() const { return bytes().size() >= kEntryBytes || count_ >= kEntryOps; }

 private:
  ByteWriter out_;
  std::size_t count_ = 0;
  bool has_author_ = false;
  std::string verb_, agent_, user_, device_;  // of the last operation
};

// An image is its header, its extras, its writer, and then the value in the header's form.
void write_image_header(ByteWriter& out, ValueForm form, const Record& record);
void write_image_writer(ByteWriter& out, const Record& record);
void write_whole_value(ByteWriter& out, const Value& value);

// False for a value that is always logged whole.
[[nodiscard]] bool is_worth_a_delta(const Value& value);
// True now and then, so that the cost of replaying a key stays proportional to its size.
[[nodiscard]] bool whole_image_is_due(const Record& record, std::size_t replay_cost,
                                      std::size_t size);

// The stored bytes that only the history needs once `record` has replaced `previous`.
[[nodiscard]] inline std::uint64_t removed_bytes(std::string_view key, const Record* previous,
                                                 const Record& record) {
  if (previous == nullptr || !previous->live()) return 0;
  const std::size_t before = size_of(*previous->value);
  std::uint64_t bytes = before - std::min(before, record.live() ? size_of(*record.value) : 0);
  for (const Stub& stub : stubs_in(key, register_in(previous)))
    if (std::ranges::count(stubs_in(key, register_in(&record)), stub) == 0) bytes += stub.size;
  return bytes;
}

}  // namespace waggle::oplog
