#include "bindings/cpp/client_pool.h"

#include "bindings/cpp/tasks/task_scope.h"
#include "client/inherited_attempt.h"
#include "ops/config/client_settings.h"

namespace waggle {
namespace {

constexpr std::size_t kIdleClientsOfSwarm = 8;

}  // namespace

Result<std::vector<std::string>> group_keys_or_default(const std::vector<std::string>& files) {
  if (!files.empty()) return files;
  return cli::load_client_settings().transform(
      [](const cli::ClientSettings& settings) { return settings.group_keys; });
}

cli::ClientOptions ClientPool::options_for(const std::string& swarm) const {
  cli::ClientOptions options = options_;
  options.swarm = swarm;
  return options;
}

void ClientPool::close_idle() {
  const MutexLock lock(mutex_);
  swarms_.clear();
}

Result<std::unique_ptr<RequestClient>> ClientPool::take(const std::string& swarm) {
  Result<std::unique_ptr<RequestClient>> client;
  Cursor known;
  {
    const MutexLock lock(mutex_);
    if (const auto found = swarms_.find(swarm); found != swarms_.end()) {
      known = found->second.known;
      if (auto& idle = found->second.idle; !idle.empty()) {
        client = std::move(idle.back());
        idle.pop_back();
      }
    }
  }
  if (!*client) client = cli::connect_client(options_for(swarm));
  if (!client) return client;
  (*client)->learn(known);
  (*client)->work_for(current_attempt(swarm, inherited_attempt()));
  return client;
}

void ClientPool::give_back(const std::string& swarm, std::unique_ptr<RequestClient> client,
                           bool reusable) {
  client->write_under({});
  client->stop_when([] { return false; });
  const MutexLock lock(mutex_);
  auto& [idle, known] = swarms_[swarm];
  const Cursor& told = client->known();
  if (told.epoch != known.epoch || told.revision > known.revision) known = told;
  if (reusable && idle.size() < kIdleClientsOfSwarm) idle.push_back(std::move(client));
}

}  // namespace waggle
