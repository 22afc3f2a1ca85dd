#include "gateway/http/auth/tokens.h"

#include <array>

#include <fmt/format.h>
#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/ids.h"
#include "base/text.h"
#include "protocol/sessions/token_identity.h"
#include "runtime/io/keys/key_file.h"

namespace waggle::gateway::http {
namespace {

constexpr std::string_view kHashPrefix = "sha256:";
constexpr std::size_t kTokenIdDigits = 16;

Status add_token_line(std::string_view line, TokenTable& table) {
  const std::string_view hash = next_word(line);
  if (hash.empty() || hash.starts_with('#')) return {};
  const std::string_view agent = next_word(line);
  const std::string_view swarm = next_word(line);
  const Result<IdentityPtr> who = token_identity(hash, agent, swarm);
  if (!who) return std::unexpected(who.error());
  if (!next_word(line).empty()) return failed(Code::kRejected, "unexpected text after the swarm");
  if (!table.emplace(hash, *who).second) return failed(Code::kRejected, "duplicate token");
  return {};
}

}  // namespace

std::string generate_token() {
  std::array<std::uint8_t, 32> secret{};
  const int generated = RAND_bytes(secret.data(), secret.size());
  WAGGLE_CHECK(generated == 1, "no source of random numbers");
  return "waggle_" + to_base64_word(secret);
}

std::string token_hash(std::string_view token) {
  std::array<std::uint8_t, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const std::uint8_t*>(token.data()), token.size(), digest.data());
  return std::string(kHashPrefix) + hex_of(digest);
}

Result<IdentityPtr> token_identity(std::string_view hash, std::string_view agent,
                                   std::string_view swarm) {
  // The text is not quoted in the error, because it may be a pasted secret.
  if (!hash.starts_with(kHashPrefix) ||
      hash.size() != kHashPrefix.size() + 2 * SHA256_DIGEST_LENGTH ||
      hash.find_first_not_of("0123456789abcdef", kHashPrefix.size()) != std::string_view::npos)
    return failed(Code::kRejected,
                  "expected 'sha256:HEX AGENT [SWARM]', as written by `waggle token new`");
  Status valid = check_agent_id(agent);
  if (valid && !swarm.empty()) valid = check_swarm_id(swarm);
  if (!valid) return std::unexpected(valid.error());
  const Identity who{
      fmt::format("{}{}", kTokenIdentityPrefix, hash.substr(kHashPrefix.size(), kTokenIdDigits)),
      AgentId(std::string(agent)), SwarmId(std::string(swarm))};
  if (is_reserved_agent(who.agent))
    return failed(Code::kRejected, "agent ids that begin with '~' are reserved");
  return std::make_shared<const Identity>(who);
}

Result<TokenTable> parse_tokens(std::string_view text, const std::string& path, Status* skipped) {
  TokenTable table;
  const auto add = [&](std::string_view line) { return add_token_line(line, table); };
  if (Status read = add_lines(text, path, add, skipped); !read)
    return std::unexpected(read.error());
  return table;
}

}  // namespace waggle::gateway::http
