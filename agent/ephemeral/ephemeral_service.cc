#include "agent/ephemeral/ephemeral_service.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "protocol/writes/shape.h"

namespace waggle::agent_core {
namespace {

constexpr std::int64_t kEphemeralResendMillis = 1'000;

}  // namespace

bool EphemeralService::on_command(const Command& command) {
  const auto* ephemeral = get_if<EphemeralCommand>(&command);
  if (ephemeral == nullptr) return false;
  if (Status written = write(*ephemeral); !written)
    step_.fail(ephemeral->request, std::move(written.error()));
  return true;
}

Status EphemeralService::write(const EphemeralCommand& command) {
  if (Status allowed = link_.check_can_write(); !allowed) return allowed;
  if (Status valid = check_key(command.key.value()); !valid) return valid;
  if (Status valid = check_metadata(command.metadata); !valid) return valid;
  if (command.value) {
    if (Status valid = check_value(Value{*command.value}); !valid) return valid;
    if (command.value->bytes.size() > limits::kEphemeralValueBytes)
      return failed(Code::kRejected,
                    fmt::format("the value has {} bytes; an ephemeral value may have at most {}",
                                command.value->bytes.size(), limits::kEphemeralValueBytes));
  }
  return copy_.write(command, step_.clocks());
}

void EphemeralService::finish() {
  if (!link_.attached()) return;
  if (copy_.behind() && fetch_timeout_ == Instant::never()) {
    step_.count("ephemeral_states");
    // A repeated request keeps its id, so either reply will do.
    if (!fetch_request_) fetch_request_ = step_.random().id<RequestId>();
    fetch_timeout_ = step_.in_about(kEphemeralResendMillis);
    link_.send(make_message(EphemeralRequest{link_.session(), fetch_request_}));
  }
  if (std::optional<EphemeralWrite> write = copy_.next(step_.now())) send(*std::move(write));
}

void EphemeralService::send(EphemeralWrite write) {
  write.session = link_.session();
  resend_at_ = step_.in_about(kEphemeralResendMillis);
  link_.send(make_message(std::move(write)));
}

bool EphemeralService::on_message(const Message& message) {
  if (const auto* result = get_if<EphemeralResult>(&message)) {
    handle(*result);
  } else if (const auto* state = get_if<EphemeralState>(&message)) {
    handle(*state);
  } else {
    return false;
  }
  return true;
}

void EphemeralService::handle(const EphemeralResult& result) {
  for (EphemeralSettled& settled : copy_.on_result(result)) {
    if (settled.code != Code::kCommitted) step_.count("ephemeral_writes_refused");
    step_.deliver(std::move(settled));
  }
  // The result may belong to an earlier write.
  resend_at_ = copy_.on_its_way() != nullptr ? step_.in(kEphemeralResendMillis) : Instant::never();
}

void EphemeralService::handle(const EphemeralState& state) {
  if (state.request != fetch_request_) return;
  std::vector<Change> changed;
  copy_.on_state(state, fetch_request_, changed);
  if (!copy_.behind() || state.last) {
    fetch_timeout_ = Instant::never();
    fetch_request_ = {};
  }
  report(std::move(changed));
}

void EphemeralService::handle_update(const MessagePtr& message) {
  const auto& update = get_as<EphemeralUpdate>(*message);
  if (!link_.accept_broadcast(update.start, update.broadcast)) return;
  std::vector<Change> changed;
  copy_.on_update(message, changed);
  report(std::move(changed));
}

void EphemeralService::report(std::vector<Change> changed) {
  if (!changed.empty()) step_.deliver(EphemeralChanged{copy_.at(), std::move(changed)});
}

void EphemeralService::on_attached(const Attached& attached) {
  if (step_.options().partial) return;
  std::vector<Change> changed;
  copy_.attached(link_.welcome().start, attached.ephemeral, changed);
  report(std::move(changed));
}

void EphemeralService::on_session_lost() {
  copy_.lose_link();
  fetch_request_ = {};
  fetch_timeout_ = Instant::never();
  resend_at_ = Instant::never();
}

void EphemeralService::on_ended(const Error& error) {
  for (const RequestId request : copy_.end()) step_.fail(request, error);
}

void EphemeralService::on_rate_limited(RequestId request, Instant retry_at) {
  if (request && request == fetch_request_ && fetch_timeout_ != Instant::never())
    fetch_timeout_ = retry_at;
  if (!request && copy_.on_its_way() != nullptr) resend_at_ = retry_at;
}

Instant EphemeralService::next_wake() const {
  return std::min(fetch_timeout_, resend_at_);
}

void EphemeralService::tick() {
  if (!link_.attached()) return;
  fetch_timeout_ = step_.after_transfers(fetch_timeout_);
  // finish() repeats the request if keys are still missing.
  if (step_.now() >= fetch_timeout_) fetch_timeout_ = Instant::never();
  if (step_.now() < resend_at_) return;
  resend_at_ = Instant::never();
  if (const EphemeralWrite* write = copy_.on_its_way()) send(*write);
}

}  // namespace waggle::agent_core
