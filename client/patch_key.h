#pragma once

// A patch of a JSON document by whoever is no agent: read, patch, and write what comes out only
// where nothing came in between; else anew.

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "client/request_client.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"
#include "resolver/update.h"

namespace waggle {

struct KeyRead {
  RecordPtr record;            // null: there is no such key
  std::optional<Cursor> at{};  // none: there is no swarm yet, which begins with its first write
};
[[nodiscard]] Result<KeyRead> read_key(RequestClient& client, const Key& key,
                                       std::int64_t timeout_millis);

// Reads the key and writes the entries that `make` derives from it. If the first entry has
// ExpectUnchanged, a concurrent write causes a retry with backoff until the timeout; the outcome is
// then the last conflict.
using MakeEntries = std::function<Result<std::vector<Entry>>(const Record*)>;
[[nodiscard]] Result<Outcome> update_key(RequestClient& client, const Key& key,
                                         const MakeEntries& make, std::int64_t timeout_millis,
                                         bool appends = false);
// The same for an agent's command. It leaves a patch to the coordinator if it can.
[[nodiscard]] Result<Outcome> update_key(RequestClient& client, const UpdateCommand& command,
                                         std::int64_t timeout_millis);

struct KeyPatch {
  Key key;
  std::string text;
  Expect expect;  // none: what it was made of
};
// Errors: of patch_entries() and of the client. Retries like update_key().
[[nodiscard]] Result<Outcome> patch_key(RequestClient& client, const KeyPatch& patch,
                                        std::int64_t timeout_millis);

}  // namespace waggle
