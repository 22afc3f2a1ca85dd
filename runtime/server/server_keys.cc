#include "runtime/server/server_keys.h"

#include <utility>

#include <fmt/format.h>

#include "runtime/io/system_clock.h"

namespace waggle {

void log_local_action(const AccessLogger& log, const char* what, std::string on, std::string why) {
  if (!log) return;
  AccessNote note;
  note.wall_millis = SystemClock().now().wall_millis;
  note.refused = false;
  note.from = "local";
  note.what = what;
  note.on = std::move(on);
  note.why = std::move(why);
  log(note);
}

Result<std::shared_ptr<ServerKeys>> ServerKeys::open(const std::string& key_file,
                                                     std::string authorized_file,
                                                     AccessLogger log) {
  auto keys = std::make_shared<ServerKeys>();
  if (key_file.empty()) return keys;
  Result<SecretKeyPtr> secret = read_secret_key(key_file);
  if (!secret) return std::unexpected(std::move(secret.error()));
  keys->secret_ = std::move(*secret);
  keys->authorized_file_ = std::move(authorized_file);
  keys->log_ = std::move(log);
  if (const auto loaded = keys->load(nullptr); !loaded) return std::unexpected(loaded.error());
  return keys;
}

std::string ServerKeys::fingerprint() const {
  return secret_ ? secret_->pub().fingerprint() : std::string();
}

// A missing file admits nobody new. It revokes nobody either, as it may be about to be replaced.
Result<std::vector<IdentityPtr>> ServerKeys::load(Status* skipped) {
  const Result<std::vector<AuthorizedKey>> keys = read_authorized_keys(authorized_file_, skipped);
  if (keys) return admission_.replace(*keys);
  if (keys.error().code != Code::kNotFound) return std::unexpected(keys.error());
  if (admission_.size() == 0) return std::vector<IdentityPtr>();
  return failed(
      Code::kNotFound,
      fmt::format(
          "the authorized keys file '{}' is missing; to deny all keys, leave an empty file there",
          authorized_file_));
}

Status ServerKeys::reload(const std::function<Status(const std::vector<IdentityPtr>&)>& revoke) {
  if (!secret_)
    return failed(Code::kRejected, "there are no keys to reload: authentication is not enabled");
  MutexLock lock(reloading_);
  Status skipped;
  const Result<std::vector<IdentityPtr>> revoked = load(&skipped);
  if (!revoked) return to_status(revoked);
  std::string names;
  for (const IdentityPtr& who : *revoked)
    names += (names.empty() ? "; revoked: " : ", ") + who->key;
  log_local_action(log_, "keys", authorized_file_,
                   fmt::format("{} authorized{}", admission_.size(), names));
  lock.unlock();
  const Status ended = revoke(*revoked);
  return ended ? skipped : ended;
}

std::unique_ptr<ZapHandler> ServerKeys::guard(const ZmqContext& context) const {
  if (!secret_) return nullptr;
  return std::make_unique<ZapHandler>(
      context, admission_, [this](const ZapHandler::Refusal& refusal) { log_refusal(refusal); });
}

void ServerKeys::log_refusal(const ZapHandler::Refusal& refusal) const {
  if (!log_) return;
  AccessNote note;
  note.wall_millis = SystemClock().now().wall_millis;
  note.from = refusal.address;
  note.what = "connect";
  note.on = refusal.domain;
  note.why = refusal.why;
  if (refusal.who != nullptr) {
    note.agent = refusal.who->agent.value();
    note.key = refusal.who->key;
  } else if (!refusal.user_id.empty()) {
    // Lets an operator recognize repeated attempts with one unknown key.
    note.why += fmt::format(" (connects as {})", refusal.user_id.substr(0, 16));
  }
  log_(note);
}

}  // namespace waggle
