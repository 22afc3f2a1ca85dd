// Turns refused writes and unsuccessful rounds into failures, and back.

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <waggle/consensus.h>
#include <waggle/realtime.h>
#include <waggle/types.h>

#include "bindings/cpp/conversion/convert.h"

namespace waggle {
namespace {

StatusCode status_of_round(SyncOutcome outcome) {
  switch (outcome) {
    case SyncOutcome::kNoAgents:
      return StatusCode::kUnavailable;
    case SyncOutcome::kTimeout:
    case SyncOutcome::kPartial:
      return StatusCode::kTimeout;
    case SyncOutcome::kParked:
      return StatusCode::kParked;
    case SyncOutcome::kRejected:
      return StatusCode::kRejected;
    default:
      return StatusCode::kConflict;
  }
}

template <typename T>
Expected<T> answer_in(Expected<T> result, std::shared_ptr<const T> Failure::* refusal) {
  if (!result && result.error().*refusal) return *(result.error().*refusal);
  return result;
}

}  // namespace

Expected<WriteResult> unchecked(Expected<WriteResult> write) {
  return answer_in(std::move(write), &Failure::write);
}
Expected<SyncResult> unchecked(Expected<SyncResult> round) {
  return answer_in(std::move(round), &Failure::round);
}
Expected<ProposalView> unchecked(Expected<ProposalView> proposal) {
  return answer_in(std::move(proposal), &Failure::proposal);
}
Expected<realtime::Answer> unchecked(Expected<realtime::Answer> update) {
  return answer_in(std::move(update), &Failure::update);
}

Expected<WriteResult> checked(Expected<WriteResult> write) {
  if (!write || write->ok()) return write;
  return std::unexpected(Failure{write->code, write->text.empty() ? write->conflict : write->text,
                                 std::make_shared<WriteResult>(*write)});
}

Expected<SyncResult> checked(Expected<SyncResult> round) {
  if (!round || round->settled()) return round;
  std::string text = fmt::format("the round's outcome is {}", name_of(round->outcome));
  if (!round->text.empty()) text += "; " + round->text;
  if (!round->missing.empty())
    text += fmt::format("; no answer from {}", fmt::join(round->missing, ", "));
  if (round->more_missing > 0) text += fmt::format(" and {} more", round->more_missing);
  for (const KeySync& key : round->keys) {
    if (key.outcome != round->outcome) continue;
    text += fmt::format("; key '{}'", key.key);
    if (!key.unused.empty()) text += ": " + key.unused.front().text;
    break;
  }
  return std::unexpected(Failure{.code = status_of_round(round->outcome),
                                 .text = text,
                                 .round = std::make_shared<SyncResult>(*std::move(round))});
}

}  // namespace waggle
