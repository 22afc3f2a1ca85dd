#pragma once

// A snapshot in a file: written beside its name and given the name when all of it is on disk, and
// checked without a store or a server.
//
//   FILE.part  --written, synced-->  FILE  --the directory synced--> done
//
// So under its name there is the whole snapshot or what was there before, however the writing ends.
// What is left of a writer that was killed is taken over by the next one.

#include <cstdint>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/status.h"
#include "memory/encryption/store_key.h"
#include "memory/rows/row_audit.h"
#include "memory/snapshot/encrypted_snapshot.h"
#include "memory/snapshot/snapshot_format.h"

namespace waggle {

class SnapshotFile {
 public:
  SnapshotFile() = default;
  // Without finish(): what was written is gone.
  ~SnapshotFile();
  SnapshotFile(const SnapshotFile&) = delete;
  SnapshotFile& operator=(const SnapshotFile&) = delete;

  // `replace`: a file of that name may be there. Errors: kRejected (it is there, or can't be
  // written), kUnavailable (another process writes it, or the disk is full). REQUIRES: once.
  [[nodiscard]] Status open(const std::string& file, bool replace);
  [[nodiscard]] Status write(std::string_view bytes);
  // What is written so far, for who wants to check it before finish().
  [[nodiscard]] const std::string& part() const { return part_; }
  [[nodiscard]] Status finish();

 private:
  [[nodiscard]] Status take_part();

  std::string file_;
  std::string part_;
  bool replace_ = false;
  int fd_ = -1;
};

// By default, the whole file.
struct FileRange {
  std::uint64_t offset = 0;
  std::uint64_t size = UINT64_MAX;

  [[nodiscard]] std::uint64_t end() const { return offset + size; }
};

// An open file that is read from its beginning, in the clear whether it is encrypted or not.
class SnapshotInput {
 public:
  SnapshotInput() = default;
  ~SnapshotInput();
  SnapshotInput(const SnapshotInput&) = delete;
  SnapshotInput& operator=(const SnapshotInput&) = delete;

  // `key`: of an encrypted one. Errors: kNotFound, kRejected. REQUIRES: once.
  [[nodiscard]] Status open(const std::string& file, const StoreKeyPtr& key);
  [[nodiscard]] const std::string& name() const { return file_; }
  // Borrows this. Fails with kUnavailable once a stop is requested.
  [[nodiscard]] SnapshotSource source(std::stop_token stop = {});
  // The next bytes as they are stored, without consuming them. Fewer at the end or after an error.
  [[nodiscard]] std::string peek(std::size_t size);
  // Returns the file's size. The unread bytes of a pipe are copied to a temporary file first.
  [[nodiscard]] Result<std::uint64_t> make_seekable();
  // Reads this part of the file from now on.
  [[nodiscard]] Status select(FileRange range);

 private:
  [[nodiscard]] Result<std::size_t> read_file(char* bytes, std::size_t size);

  std::string file_;
  StoreKeyPtr key_;
  std::string peeked_;
  std::uint64_t unread_ = UINT64_MAX;  // of the selected range, after `peeked_`
  int fd_ = -1;
  std::unique_ptr<SnapshotDecryption> bytes_;  // of the present reading
};

// What a restore adds to its snapshot; see erasures.h.
struct LaterErasures {
  std::vector<AuxRow> rows;
  std::map<SwarmId, SwarmRow> new_swarms;  // those of the rows that the snapshot lacks
};

struct CheckedSnapshot {
  SnapshotSummary summary;
  RowAudit audit;
  LaterErasures erasures{};

  // Without those that were deleted or have moved away.
  [[nodiscard]] std::size_t live_swarms() const;
};
// All of it: digests, order and number of rows, that every row decodes, that head, epoch and
// digests of its swarms are what the rows say. Errors: kCorrupt with the place of the first defect,
// kUnsupported for a newer format of the snapshot, the store or a value, those of the source.
[[nodiscard]] Result<CheckedSnapshot> check_snapshot(const std::string& name,
                                                     const SnapshotSource& source);
// The same of a file. Also kDenied: it is encrypted, and not with this key.
[[nodiscard]] Result<CheckedSnapshot> check_snapshot(const std::string& file,
                                                     const StoreKeyPtr& key,
                                                     const std::stop_token& stop = {});

// A store's format that this Waggle can't read. `name`: of what holds it.
[[nodiscard]] Status check_store_format(const std::string& name, std::uint64_t format);

}  // namespace waggle
