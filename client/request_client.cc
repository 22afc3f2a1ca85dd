#include "client/request_client.h"

#include <utility>

#include <fmt/format.h>

#include "client/message_port.h"
#include "client/request_client_parts.h"
#include "protocol/sessions/actor.h"
#include "protocol/writes/shape.h"
#include "runtime/io/local_names.h"

namespace waggle {

Hello RequestClient::Parts::hello(const AgentId& acts_for, Writes writes) {
  Hello hello;
  hello.swarm = swarm;
  hello.agent =
      AgentId(fmt::format("{}-{}{}", kClientPrefix, to_hex(random.next()), to_hex(random.next())));
  if (auto named = named_client(random.next(), acts_for))
    hello.agent = *std::move(named);
  else if (!is_reserved_agent(acts_for))
    hello.acts_for = acts_for;
  hello.role = Role::kClient;
  if (writes == Writes::kOwn) {
    hello.user = local_user();
    hello.device = local_device();
  }
  hello.incarnations = {incarnation};
  return hello;
}

Result<std::unique_ptr<RequestClient>> RequestClient::dial(
    const std::string& coordinator, const SwarmId& swarm, std::int64_t timeout_millis,
    const LinkKeysPtr& keys, const AgentId& acts_for, TransferOptions transfers) {
  Result<std::unique_ptr<MessagePort>> port = dial_port(coordinator, keys);
  if (!port) return std::unexpected(std::move(port.error()));
  return join(std::move(*port), swarm, timeout_millis, acts_for, std::move(transfers),
              Writes::kOwn);
}

Result<std::unique_ptr<RequestClient>> RequestClient::over(std::unique_ptr<LocalPort> port,
                                                           const SwarmId& swarm,
                                                           std::int64_t timeout_millis) {
  return join(port_over(std::move(port)), swarm, timeout_millis, {}, {}, Writes::kOwn);
}

Result<std::unique_ptr<RequestClient>> RequestClient::over(std::unique_ptr<MessagePort> port,
                                                           const SwarmId& swarm,
                                                           std::int64_t timeout_millis,
                                                           const AgentId& acts_for,
                                                           TransferOptions transfers) {
  return join(std::move(port), swarm, timeout_millis, acts_for, std::move(transfers),
              Writes::kOfRemoteCaller);
}

Result<std::unique_ptr<RequestClient>> RequestClient::join(
    std::unique_ptr<MessagePort> port, const SwarmId& swarm, std::int64_t timeout_millis,
    const AgentId& acts_for, TransferOptions transfers, Writes writes) {
  if (Status shape = check_swarm_id(swarm.value()); !shape)
    return std::unexpected(std::move(shape.error()));
  auto parts = std::make_unique<Parts>(std::move(port), swarm, acts_for, writes);
  parts->talk.follow_transfers(std::move(transfers), Millis{timeout_millis});
  const Instant began = monotonic_now();
  if (Status joined = parts->talk.join(Conversation::in(timeout_millis)); !joined)
    return std::unexpected(std::move(joined.error()));
  // Safety: what this client has seen is as old as its first welcome and what it was told in
  // answers. A later welcome may know of this client's own write, so a repetition that took its
  // head would look like a new write.
  parts->known = {parts->talk.welcome().epoch, parts->talk.welcome().head};
  if (!parts->talk.measures_silence()) parts->joining_millis = (monotonic_now() - began).count;
  return std::unique_ptr<RequestClient>(new RequestClient(std::move(parts)));
}

RequestClient::RequestClient(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
RequestClient::~RequestClient() = default;

const Welcome& RequestClient::welcome() const {
  return parts_->talk.welcome();
}
const Cursor& RequestClient::known() const {
  return parts_->known;
}
void RequestClient::learn(const Cursor& known) {
  parts_->learn(known);
}
std::int64_t RequestClient::left_of(std::int64_t timeout_millis) const {
  return parts_->left_of(timeout_millis);
}

void RequestClient::stop_when(std::function<bool()> stop, int fd) {
  parts_->talk.stop_when(std::move(stop), fd);
}

TaskAttempt RequestClient::work_for(TaskAttempt attempt) {
  return std::exchange(parts_->task_attempt, std::move(attempt));
}

void RequestClient::write_under(FenceToken fence) {
  parts_->fence = fence;
}

void RequestClient::sign_as(AgentId writer, SecretKeyPtr key) {
  parts_->signer = std::move(writer);
  parts_->signing_key = std::move(key);
}

bool RequestClient::signs(const Key& key) const {
  // Without a welcome, as for a swarm that does not exist yet, the policies are unknown.
  const auto covers = [&](const std::string& prefix) { return key.value().starts_with(prefix); };
  return parts_->signing_key &&
         (!welcome().session || std::ranges::any_of(welcome().signed_prefixes, covers));
}

void RequestClient::seal_with(GroupKeysPtr keys) {
  parts_->sealing = Sealing(parts_->swarm, std::move(keys));
}

const Sealing& RequestClient::sealing() const {
  return parts_->sealing;
}

}  // namespace waggle
