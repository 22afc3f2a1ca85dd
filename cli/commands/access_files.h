#pragma once

// Keeps `waggle serve` in step with its authorized keys, access rules, tokens and TLS files. Each
// is loaded on its own, so a mistake in one does not delay a revocation in another. An invalid line
// among keys or tokens grants nothing. Otherwise a file that cannot be loaded keeps its last
// contents.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/commands/serve_http.h"
#include "gateway/http/auth/valid_tokens.h"
#include "runtime/io/watched_files.h"
#include "runtime/monitoring/health_checks.h"
#include "runtime/server/server.h"

namespace waggle::cli {

class AccessFiles {
 public:
  // What holds the files' contents.
  struct Holders {
    Server& server;
    HttpService* http;  // may be null
    gateway::http::ValidTokens& tokens;
    gateway::http::CopyStamps& stamps;
  };
  enum class Which : std::uint8_t { kChanged, kAll };

  // Construct it before the files are first read. Borrows `config`.
  explicit AccessFiles(const Config& config);

  [[nodiscard]] bool empty() const;
  // Logs failures, and returns a phrase for each success. Call it with kChanged every
  // WatchedFiles::kPollInterval, always on one thread.
  [[nodiscard]] std::vector<std::string> reload(const Holders& holders, Which which);
  // For the health check. Thread-safe.
  [[nodiscard]] StatusCounters counters() const;

 private:
  [[nodiscard]] bool has_http_file(const std::string& path) const;
  [[nodiscard]] Status load_rules(const Holders& holders) const;
  [[nodiscard]] Status load_tokens(const Holders& holders) const;

  const Config& config_;
  WatchedFiles keys_;
  WatchedFiles rules_;
  WatchedFiles tokens_;
  WatchedFiles tls_;
  std::map<const WatchedFiles*, std::string> logged_errors_;
};

}  // namespace waggle::cli
