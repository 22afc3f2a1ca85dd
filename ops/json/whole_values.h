#pragma once

// Writes whole values of any type, for restores and imports, and converts them to and from the
// JSON of `waggle state export`.

#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// Fails with kDenied for the placeholder of a value that the client's group keys did not open.
[[nodiscard]] Status check_opened(const Key& key, const Register& value);
// An application's register becomes a put, so that it is sealed and signed like any other.
[[nodiscard]] Entry overwrite_entry(const Key& key, const Value& value, Metadata metadata);
// Commits one entry, even if it puts a register over a value of another type.
[[nodiscard]] Result<Reply> commit_overwrite(ClientExecutor& executor, Entry entry);

// As record_json(), plus "encoded" if the readable members do not determine the value exactly.
// They are left out if they are nested too deeply to be read again.
[[nodiscard]] Result<Json> export_json(const Change& change, std::string_view swarm);

struct ImportTarget {
  std::string swarm;
  bool if_version = false;  // each write is conditional on its record's exported version
};
// Appends the record's write, and a deletion for each key that it lists as "absent". Fails with
// kRejected.
[[nodiscard]] Status add_import_entries(const Json& record, const ImportTarget& target,
                                        std::vector<Entry>& entries);

}  // namespace waggle::cli
