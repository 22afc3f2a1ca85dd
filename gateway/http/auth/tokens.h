#pragma once

// Bearer tokens. The token file stores only their hashes, one per line:
//
//   sha256:HEX AGENT [SWARM]

#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "gateway/namespace.h"
#include "protocol/sessions/identity.h"

namespace waggle::gateway::http {

using TokenTable = std::map<std::string, IdentityPtr>;  // by token_hash()

[[nodiscard]] std::string generate_token();
[[nodiscard]] std::string token_hash(std::string_view token);
// Checks the names. `swarm` is empty for a token that is valid in every swarm.
[[nodiscard]] Result<IdentityPtr> token_identity(std::string_view hash, std::string_view agent,
                                                 std::string_view swarm);

// `path` is for error messages. With `skipped`, invalid lines are left out, and it gets the first
// error.
[[nodiscard]] Result<TokenTable> parse_tokens(std::string_view text, const std::string& path,
                                              Status* skipped = nullptr);

}  // namespace waggle::gateway::http
