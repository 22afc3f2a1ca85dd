#include "coordinator/admission/rejoin_period.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "protocol/decision_keys.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"
#include "protocol/packed_mutations.h"

namespace waggle::coord {
namespace {

bool changes_a_proposal(const Mutation& mutation) {
  return std::ranges::any_of(mutation.entries, [](const Entry& entry) {
    return entry.key.value().starts_with(kProposalKeys);
  });
}

std::string rejoin_text(Millis wait) {
  return fmt::format(
      "the coordinator has just started or taken over, and members are still reconnecting; retry "
      "in {} ms",
      wait.count);
}

}  // namespace

bool admit_while_rejoining(StepContext& step, const Session& session, const Message& message,
                           Admitted& admitted) {
  if (!step.is_rejoining(session.swarm)) return true;
  const Millis wait = step.rejoin_ends() - step.now();
  if (const auto* round = get_if<SyncRequest>(&message)) {
    step.send(session.peer, make_message(ErrorReply{session.id, round->request, Code::kOverloaded,
                                                    rejoin_text(wait), wait.count}));
    return false;
  }
  if (const auto* submit = get_if<Submit>(&message)) {
    const Result<std::vector<Mutation>> mutations = unpack_mutations(*submit);
    if (!mutations) {
      step.count("malformed_frames");
      return false;
    }
    const auto first = std::ranges::find_if(*mutations, changes_a_proposal);
    const auto before = static_cast<std::uint64_t>(first - mutations->begin());
    if (first == mutations->end() || before >= admitted.writes) return true;
    admitted = {before, {}};
    admitted.refused.code = Code::kOverloaded;
    admitted.refused.reason = Reason::kRateLimit;
    admitted.refused.retry_millis = wait.count;
    admitted.refused.text = rejoin_text(wait);
  }
  return true;
}

}  // namespace waggle::coord
