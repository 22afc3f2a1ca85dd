// A guard that holds a claim for a scope.

#include <exception>
#include <utility>

#include <waggle/scoped.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "protocol/keys/work_keys.h"

namespace waggle {

struct ScopedClaim::Parts {
  std::weak_ptr<AgentDesk> desk;
  HeldClaim claim;
  std::stop_token ended;
  std::chrono::milliseconds drain_timeout;
  Millis claim_timeout;
  int exceptions = std::uncaught_exceptions();
  ForkCheck fork{};
};

Expected<ScopedClaim> SwarmAgent::hold(std::string_view pattern, const ClaimOptions& options) {
  if (is_task_key(pattern))
    return failure(StatusCode::kRejected, "hold() does not take tasks; use TaskBoard::run_next()");
  return claim(pattern, options).transform([this](HeldClaim&& held) {
    std::stop_token ended = parts_->desk->claims().add_guard(held.pattern, FenceToken(held.token));
    ScopedClaim guard;
    guard.parts_ = std::make_unique<ScopedClaim::Parts>(
        ScopedClaim::Parts{parts_->desk, std::move(held), std::move(ended), parts_->drain_timeout,
                           parts_->claim_timeout});
    return guard;
  });
}

ScopedClaim::ScopedClaim() = default;
ScopedClaim::ScopedClaim(ScopedClaim&& other) noexcept = default;
ScopedClaim& ScopedClaim::operator=(ScopedClaim&& other) noexcept {
  ScopedClaim(std::move(other)).parts_.swap(parts_);
  return *this;
}

// NOLINTNEXTLINE(bugprone-exception-escape): the variants that it visits are never valueless
ScopedClaim::~ScopedClaim() {
  if (parts_ && parts_->fork.inherited()) return;
  const std::shared_ptr<AgentDesk> desk = parts_ ? parts_->desk.lock() : nullptr;
  if (!desk || !desk->claims().remove_guard(claim().pattern, parts_->ended)) return;
  ClaimCommand command = release_command(claim().pattern, FenceToken(token()));
  if (!held()) {
    desk->release_lost(command);
    return;
  }
  command.keeps_checkpoint = std::uncaught_exceptions() > parts_->exceptions;
  desk->release(command, deadline_after(parts_->drain_timeout));
}

const HeldClaim& ScopedClaim::claim() const {
  static const HeldClaim kNone{};
  return parts_ ? parts_->claim : kNone;
}
std::uint64_t ScopedClaim::token() const {
  return claim().token;
}
bool ScopedClaim::held() const {
  return parts_ && !parts_->ended.stop_requested();
}
std::stop_token ScopedClaim::stop_token() const {
  return parts_ ? parts_->ended : std::stop_token();
}

Expected<void> ScopedClaim::release(std::optional<std::string> checkpoint) {
  if (Expected<void> may = may_block("release()"); !may) return may;
  const std::shared_ptr<AgentDesk> desk = held() ? parts_->desk.lock() : nullptr;
  if (!desk) {
    *this = {};
    return failure(StatusCode::kDenied, "the claim has already ended");
  }
  const ClaimCommand fallback = release_command(claim().pattern, FenceToken(token()));
  const bool last = desk->claims().remove_guard(claim().pattern, parts_->ended);
  ClaimCommand command = fallback;
  command.timeout = parts_->claim_timeout;
  parts_.reset();
  if (!last && !checkpoint) return {};
  command.keeps_checkpoint = false;
  if (!last) command.verb = ClaimVerb::kRenew;
  if (checkpoint) command.checkpoint = Register{ContentType::kText, *std::move(checkpoint)};
  const std::chrono::milliseconds time = longest_answer_time(command);
  const Expected<Delivery> answer =
      desk->ask(std::move(command), deadline_after(time), "release()");
  Expected<void> released =
      answer ? without_value(to_result(get_as<ClaimDone>(*answer).result)) : without_value(answer);
  // If only the checkpoint was refused, the agent would otherwise renew the claim for ever.
  if (!released && last) desk->release(fallback);
  return released;
}

}  // namespace waggle
