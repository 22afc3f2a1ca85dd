#pragma once

// A server's secret key and the keys that it admits. The endpoints of a cluster node share one.
// Thread-safe.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "protocol/event.h"
#include "runtime/io/sockets/zap.h"

namespace waggle {

using AccessLogger = std::function<void(const AccessNote&)>;

// Logs an action of the server's own operator. `log` may be empty.
void log_local_action(const AccessLogger& log, const char* what, std::string on, std::string why);

class ServerKeys {
 public:
  // An empty `key_file` disables authentication.
  [[nodiscard]] static Result<std::shared_ptr<ServerKeys>> open(const std::string& key_file,
                                                                std::string authorized_file,
                                                                AccessLogger log);

  // Null without authentication.
  [[nodiscard]] const SecretKeyPtr& secret() const { return secret_; }
  [[nodiscard]] std::string fingerprint() const;
  [[nodiscard]] const Admission& admission() const { return admission_; }
  // Authenticates the context's connections while the result lives. Null without authentication.
  [[nodiscard]] std::unique_ptr<ZapHandler> guard(const ZmqContext& context) const;
  // Lets the other nodes of a cluster connect to forward their clients.
  void admit_nodes() {
    if (secret_) admission_.admit_nodes(secret_->pub());
  }
  // Reads the authorized keys again, and passes the identities whose sessions must end to `revoke`.
  // An invalid line is an error, but the other lines apply.
  [[nodiscard]] Status reload(const std::function<Status(const std::vector<IdentityPtr>&)>& revoke);

 private:
  [[nodiscard]] Result<std::vector<IdentityPtr>> load(Status* skipped);
  void log_refusal(const ZapHandler::Refusal& refusal) const;

  SecretKeyPtr secret_;
  std::string authorized_file_;
  AccessLogger log_;
  Admission admission_;
  Mutex reloading_;  // so that the last read of the file wins
};

}  // namespace waggle
