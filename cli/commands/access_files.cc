#include "cli/commands/access_files.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "cli/config/access_file.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "cluster/node.h"

namespace waggle::cli {

AccessFiles::AccessFiles(const Config& config)
    : config_(config),
      keys_({config.authorized_keys_file()}),
      rules_({config.access_rules}),
      tokens_({config.http.tokens}),
      tls_({config.http.tls_cert, config.http.tls_key}) {}

bool AccessFiles::has_http_file(const std::string& path) const {
  return !config_.http.listen.empty() && !path.empty();
}

bool AccessFiles::empty() const {
  return config_.serve_key.empty() && config_.access_rules.empty() &&
         !has_http_file(config_.http.tokens) && !has_http_file(config_.http.tls_cert);
}

std::vector<std::string> AccessFiles::reload(const Holders& holders, Which which) {
  // Returns true if the files were due and have been loaded.
  const auto load = [&](WatchedFiles& files, const std::function<Status()>& read,
                        bool due = false) {
    if (which == Which::kChanged && !due && !files.poll()) return false;
    const Status loaded = files.load(read);
    const std::string error = loaded ? "" : loaded.error().text;
    const bool is_new = std::exchange(logged_errors_[&files], error) != error;
    if (!loaded && (is_new || which == Which::kAll))
      log_error("a file cannot be reloaded in full: " + error);
    return loaded.has_value();
  };
  const auto load_tls = [&]() -> Status {
    auto tls = gateway::http::load_tls(config_.http.tls_cert, config_.http.tls_key);
    if (!tls) return to_status(tls);
    holders.http->set_tls(*std::move(tls));
    return {};
  };
  std::vector<std::string> news;
  bool new_keys = false;  // an invalid line does not keep the others from applying
  const auto load_keys = [&] {
    new_keys = true;
    return holders.server.reload();
  };
  if (!config_.serve_key.empty() && load(keys_, load_keys))
    news.push_back(counted(holders.server.authorized(), "key") + " authorized");
  if (!config_.access_rules.empty() && load(rules_, [&] { return load_rules(holders); }))
    news.emplace_back("access rules reloaded");
  // Revoking a key also revokes tokens.
  if (has_http_file(config_.http.tokens) &&
      load(tokens_, [&] { return load_tokens(holders); }, new_keys))
    news.emplace_back("HTTP credentials reloaded");
  if (has_http_file(config_.http.tls_cert) && load(tls_, load_tls))
    news.emplace_back("TLS certificate reloaded");
  return news;
}

Status AccessFiles::load_rules(const Holders& holders) const {
  Hash128 digest;
  const Result<AccessRulesPtr> rules =
      read_access_file(config_.access_rules, config_.policies, &digest);
  if (!rules) return to_status(rules);
  if (holders.http != nullptr) holders.http->set_rules(*rules);
  Status applied = holders.server.set_access(*rules);
  holders.stamps.set_rules(*rules);
  if (auto* node = dynamic_cast<cluster::Node*>(&holders.server)) node->set_rules_digest(digest);
  return applied;
}

// If one of the two files is broken, the other's revocations still apply to its last contents.
Status AccessFiles::load_tokens(const Holders& holders) const {
  TokenFiles files = holders.http->token_files();
  const Status tokens_read = files.read_tokens(config_);
  const Status keys_read = files.read_revocations(config_);
  const gateway::http::TokenTable valid = files.valid_tokens();
  const std::vector<IdentityPtr> ended = holders.tokens.replace(valid);
  holders.http->set_tokens(std::move(files), valid);
  if (Status revoked = holders.server.revoke(ended); !revoked) return revoked;
  return tokens_read && !keys_.failing() ? keys_read : tokens_read;
}

StatusCounters AccessFiles::counters() const {
  if (empty()) return {};
  const std::array all{&keys_, &rules_, &tokens_, &tls_};
  return {{kAccessFilesFailing, std::ranges::count_if(all, &WatchedFiles::failing)}};
}

}  // namespace waggle::cli
