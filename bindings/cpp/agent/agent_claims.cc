// A SwarmAgent's claims.

#include <atomic>
#include <utility>

#include <fmt/format.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "ops/builders.h"
#include "protocol/calls/claims.h"
#include "protocol/sessions/actor.h"

namespace waggle {

CallerId this_thread_caller() {
  static std::atomic<std::uint64_t> threads{0};
  thread_local const CallerId caller(++threads);
  return caller;
}

std::string this_thread_name() {
  return fmt::format("~thread-{}", this_thread_caller().value());
}

namespace {

ClaimCommand take_command(const ClaimOptions& options) {
  ClaimCommand command;
  command.ttl_millis = options.ttl.count();
  command.wait_millis = options.wait.count();
  command.renews = options.renew;
  command.keeps_place = options.keep_place;
  command.count = options.batch;
  command.can = options.can;
  command.caller = options.caller.empty() ? this_thread_name() : options.caller;
  return command;
}

}  // namespace

Expected<HeldClaim> SwarmAgent::Parts::claim(ClaimCommand command, std::string_view pattern,
                                             std::optional<std::string> checkpoint,
                                             std::string_view what, const std::stop_token& stop) {
  if (const Status named = command.paths.empty() ? set_claimed_name(command, pattern) : Status();
      !named)
    return failure_of(named);
  if (checkpoint) command.checkpoint = Register{ContentType::kText, *std::move(checkpoint)};
  command.timeout = claim_timeout;
  const auto done = ask_for<ClaimDone>(std::move(command), what, stop);
  if (!done) return std::unexpected(done.error());
  if (done->result.held_back) return failure(StatusCode::kOverloaded, done->result.text);
  Expected<HeldClaim> held = to_result(done->result);
  if (held) held->repeated = done->repeated;
  return held;
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the signature is public
Expected<HeldClaim> SwarmAgent::claim(std::string_view pattern, ClaimOptions options) {
  return parts_->claim(take_command(options), pattern, {}, "claim()", options.stop);
}

Expected<HeldClaim> SwarmAgent::claim_paths(const std::vector<std::string>& paths,
                                            const ClaimOptions& options) {
  ClaimCommand command = take_command(options);
  if (const Status named = set_claimed_paths(command, paths); !named) return failure_of(named);
  return parts_->claim(command, command.pattern, {}, "claim_paths()", options.stop);
}

RunningTasks& SwarmAgent::running_tasks() {
  return parts_->desk->running_tasks();
}

Expected<HeldClaim> SwarmAgent::renew_claim(std::string_view pattern,
                                            std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kRenew;
  return parts_->claim(std::move(command), pattern, std::move(checkpoint), "renew_claim()");
}

Expected<void> SwarmAgent::release_claim(std::string_view pattern,
                                         std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kRelease;
  return without_value(
      parts_->claim(std::move(command), pattern, std::move(checkpoint), "release_claim()"));
}

Expected<void> SwarmAgent::hand_over_claim(std::string_view pattern, std::string_view to,
                                           std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kHandover;
  command.to = AgentId(to);
  return without_value(
      parts_->claim(std::move(command), pattern, std::move(checkpoint), "hand_over_claim()"));
}

Expected<ClaimState> SwarmAgent::claim_state(std::string_view pattern) {
  ReadCommand command;
  ClaimRequest named;
  const std::string name = set_claimed_name(named, pattern) ? named.pattern : std::string(pattern);
  command.keys = {claim_key(name)};
  if (is_path_claim(name)) command.keys.push_back(claim_key(other_spelling(name)));
  const auto done = parts_->ask_for<ReadDone>(std::move(command), kOwnTime, "claim_state()");
  if (!done) return std::unexpected(done.error());
  ClaimState state;
  std::optional<Claim> claim;
  for (const Change& change : done->changes) {
    if (claim || !change.record || !change.record->live()) continue;
    state.checkpoint = to_text_of(checkpoint_of(change.record.get()));
    claim = claim_of(change.key, *change.record);
  }
  if (!claim) return state;
  state.held = true;
  state.holder = shown_name(claim->holder.agent);
  state.label = claim->label;
  state.token = claim->token.value();
  return state;
}

}  // namespace waggle
