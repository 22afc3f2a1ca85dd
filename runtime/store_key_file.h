#pragma once

// The key of a store's files, from a secret key file as `waggle keys new` makes it
// (runtime/io/keys/keys.h).

#include <string>

#include "base/status.h"
#include "memory/encryption/store_key.h"

namespace waggle {

// Null: no file is named, so the store is not encrypted. Errors: those of read_secret_key().
[[nodiscard]] Result<StoreKeyPtr> read_store_key(const std::string& file);

}  // namespace waggle
