
#include <functional>
#include <set>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "gateway/http/auth/revocations.h"
#include "gateway/http/auth/tokens.h"
#include "runtime/io/keys/key_file.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

constexpr mode_t kTokenFileMode = 0600;

Json token_json(const Identity& who) {
  return Json::object({{"id", who.key},
                       {"agent", who.agent.value()},
                       {"swarm", who.swarm.empty() ? Json() : Json(who.swarm.value())}});
}

// The tokens that were not revoked together with their agent's key.
Result<gateway::http::TokenTable> valid_tokens(gateway::http::TokenTable tokens,
                                               std::string_view token_file, const Config& config) {
  if (config.authorized_keys_file().empty()) return tokens;
  const Result<KeyFileText> keys = read_key_file(config.authorized_keys_file());
  if (!keys && keys.error().code == Code::kNotFound && config.authorized_keys.empty())
    return tokens;
  if (!keys) return std::unexpected(keys.error());
  gateway::http::remove_revoked(tokens, token_file, keys->text);
  return tokens;
}

Result<Report> list_tokens(const Config& config) {
  const std::string& path = config.http.tokens;
  const Result<KeyFileText> file = read_key_file(path);
  if (!file) return std::unexpected(file.error());
  if (const Status own = check_own(file->mode, path); !own) return std::unexpected(own.error());
  const auto tokens = gateway::http::parse_tokens(file->text, path);
  if (!tokens) return std::unexpected(tokens.error());
  const auto valid = valid_tokens(*tokens, file->text, config);
  if (!valid) return std::unexpected(valid.error());
  Json::Array items;
  TableRows rows = {{"ID", "AGENT", "SWARM", "REVOKED"}};
  for (const auto& [hash, who] : *tokens) {
    const bool revoked = !valid->contains(hash);
    items.push_back(token_json(*who).set("revoked", revoked));
    rows.push_back({who->key, who->agent.value(), who->swarm.empty() ? "*" : who->swarm.value(),
                    revoked ? "with its key" : "-"});
  }
  return Report{Json::object({{"tokens", items}}), table(rows)};
}

Result<Report> append_token(const CommandLine& line, std::string& text) {
  const std::string token = gateway::http::generate_token();
  const std::string hash = gateway::http::token_hash(token);
  const std::string agent = line.arguments.text("agent");
  const std::string swarm = line.swarm.value_or("");
  const auto who = gateway::http::token_identity(hash, agent, swarm);
  if (!who) return std::unexpected(who.error());
  if (const Status own = check_not_instance((*who)->agent, "token"); !own)
    return std::unexpected(own.error());
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  text += gateway::http::issue_line(SystemClock().now().wall_millis, (*who)->key);
  text += fmt::format("{} {}{}{}\n", hash, agent, swarm.empty() ? "" : " ", swarm);
  return Report{token_json(**who).set("token", token), token + '\n'};
}

// Also removes the tokens' issue times. Keeps all other lines, including comments.
Result<Report> remove_tokens(const std::string& name, const gateway::http::TokenTable& tokens,
                             std::string& text) {
  std::set<std::string, std::less<>> ids;
  for (const auto& [hash, who] : tokens)
    if (who->key == name || who->agent.value() == name) ids.insert(who->key);
  std::string kept;
  std::uint64_t revoked = 0;
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view line = next_line(rest);
    std::string_view words = line;
    const auto found = tokens.find(std::string(next_word(words)));
    if (found != tokens.end() && ids.contains(found->second->key)) {
      ++revoked;
    } else if (!ids.contains(gateway::http::issued_token(line))) {
      kept += fmt::format("{}\n", line);
    }
  }
  if (revoked == 0)
    return failed(Code::kNotFound, "no token has that id or agent; see `waggle token ls`");
  text = kept;
  return Report{Json::object({{"revoked", revoked}}),
                fmt::format("revoked {}\n", counted(revoked, "token"))};
}

Result<Report> edit_tokens(const CommandLine& line, const std::string& path, bool adds) {
  const auto lock = lock_key_file(path);
  if (!lock) return std::unexpected(lock.error());
  Result<KeyFileText> file = read_key_file(path);
  if (adds && !file && file.error().code == Code::kNotFound) file = KeyFileText{};
  if (!file) return std::unexpected(file.error());
  Status skipped;  // a mistake on another line must not delay a revocation
  const auto tokens = gateway::http::parse_tokens(file->text, path, adds ? nullptr : &skipped);
  if (!tokens) return std::unexpected(tokens.error());
  auto output = adds ? append_token(line, file->text)
                     : remove_tokens(line.arguments.text("name"), *tokens, file->text);
  if (!output) return std::unexpected(skipped ? output.error() : skipped.error());
  if (const Status saved = replace_key_file(path, file->text, kTokenFileMode); !saved)
    return std::unexpected(saved.error());
  if (!skipped) say("the file still has an invalid line: " + skipped.error().text);
  return output;
}

enum class TokenVerb : std::uint8_t { kNew, kList, kRevoke };

int run_token_command(const CommandLine& line, const Config& config, TokenVerb verb) {
  const std::string& path = config.http.tokens;
  if (path.empty())
    return fail_usage("no token file; add --tokens FILE or set http.tokens", line.json);
  return print_report(verb == TokenVerb::kList ? list_tokens(config)
                                               : edit_tokens(line, path, verb == TokenVerb::kNew),
                      line.json);
}

}  // namespace

int token_new(const CommandLine& line, const Config& config) {
  return run_token_command(line, config, TokenVerb::kNew);
}

int token_list(const CommandLine& line, const Config& config) {
  return run_token_command(line, config, TokenVerb::kList);
}

int token_revoke(const CommandLine& line, const Config& config) {
  return run_token_command(line, config, TokenVerb::kRevoke);
}

}  // namespace waggle::cli
