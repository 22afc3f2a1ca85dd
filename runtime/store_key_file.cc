#include "runtime/store_key_file.h"

#include "runtime/io/keys/keys.h"

namespace waggle {

Result<StoreKeyPtr> read_store_key(const std::string& file) {
  if (file.empty()) return StoreKeyPtr();
  const Result<SecretKeyPtr> secret = read_secret_key(file);
  if (!secret) return failed(secret.error().code, "store key: " + secret.error().text);
  return std::make_shared<const StoreKey>((*secret)->store());
}

}  // namespace waggle
