#pragma once

// The bytes of the operation log. An entry holds consecutive operations of one swarm. Each
// operation carries a record image: a whole record, or its difference from the key's previous one.
//
//   bounds    := start_revision start_offset expired_revision expired_offset
//   entry     := 0x01 start_offset signed_time count operation* check(8)
//   operation := kind(1) [verb agent user device] key parent_version length image
//   image     := form(1) version signed_time content_hash(16) extras
//                hlc(8) writer incarnation(8) seq value
//
// `kind` is 0 for a write, 1 an amendment, 2 a clear and 3 a discarded tombstone. With 0x80, the
// four names repeat those of the previous operation. `form` is 0 for a tombstone, 1 for type(1) and
// the whole value, 2 a delta, 3 an unchanged value, and 4 as 1 with a merge state that refers to
// the previous record. `check` is the low half of XXH3-128 over the rest of the entry.
//
// Nothing here does I/O. Decoding fails with kCorrupt.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "protocol/queries/history.h"
#include "protocol/storage/log_ops.h"
#include "protocol/values/record.h"

namespace waggle::oplog {

// The start of an image.
struct ImageHeader {
  ValueForm form = ValueForm::kTombstone;
  Revision version;
  std::int64_t wall_millis = 0;
  Hash128 content;
};

// Replays each delta before it is logged. A replica can fetch a value again if a delta fails, but
// recovery cannot. The last result is kept, so a run of changes to one value is replayed in place.
class DeltaVerifier {
 public:
  [[nodiscard]] bool verify(const Record& previous, std::string_view delta, const Record& record);

 private:
  std::optional<Value> value_;
  Revision version_;
  Hash128 content_;
};

// `previous` may be null. Now and then the image is whole even though a difference would do, which
// keeps the cost of replaying a key proportional to the size of its value.
void write_image(ByteWriter& out, const Record& record, const Record* previous,
                 DeltaVerifier& verifier);
[[nodiscard]] bool needs_previous(std::string_view image);
[[nodiscard]] Result<ImageHeader> read_image_header(std::string_view image);
// Returns the record that follows `previous`. This is idempotent: `previous` may already include
// the image, as it does after an interrupted checkpoint.
[[nodiscard]] Result<RecordPtr> apply_image(std::string_view image, const RecordPtr& previous);

// The log's offsets, and so its limit, count a byte for every this many that a deletion removes.
// History keeps the deleted value on disk, but a large deletion should not end it at once.
inline constexpr std::uint64_t kRemovedBytesPerOffset = 16;

struct LogEntry {
  std::uint64_t offset = 0;      // where the previous entry ended
  std::int64_t wall_millis = 0;  // of its newest operation
  std::vector<LoggedOp> ops;
  std::size_t bytes = 0;  // as it was read
};

[[nodiscard]] std::string encode_entry(const OpWriter& ops, std::uint64_t offset,
                                       std::int64_t wall_millis);
[[nodiscard]] std::string encode_entry(const LogEntry& entry);
[[nodiscard]] Result<LogEntry> decode_entry(std::string_view bytes);
// Parses the bytes of an OpWriter.
[[nodiscard]] Result<std::vector<LoggedOp>> decode_ops(std::string_view bytes, std::size_t count);

// Where a swarm's log begins. The two positions differ while a checkpoint is incomplete.
struct LogBounds {
  LogPosition start;    // entries up to here are in the checkpoint and have been deleted
  LogPosition expired;  // entries up to here are no longer history
};

[[nodiscard]] std::string encode_bounds(const LogBounds& bounds);
[[nodiscard]] Result<LogBounds> decode_bounds(std::string_view bytes);

}  // namespace waggle::oplog
