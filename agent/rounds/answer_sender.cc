#include "agent/rounds/answer_sender.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace waggle::agent_core {
namespace {

// The coordinator handles a part in one step, so parts are small.
constexpr std::size_t kPartEntries = 256;
constexpr std::size_t kPartBytes = limits::kChunkBytes;
constexpr std::size_t kRememberedBytes = 4 * limits::kOfferBytes;
constexpr Millis kRememberedFor{3'600'000};

std::uint64_t scope_of_request(const StateRequest& request) {
  if (request.all) return scope_of(true, request.patterns);
  std::vector<Key> keys;
  for (const AskedKey& asked : request.keys) keys.push_back(asked.key);
  return scope_of(false, keys);
}

// Cuts the differences between two answers into messages.
class DeltaParts {
 public:
  void add(const Answer& changed) {
    next(changed.key.value().size() + changed.offer.bytes()).answers.push_back(changed);
  }
  void remove(const Key& key) { next(key.value().size()).delta->removed.push_back(key); }
  [[nodiscard]] std::vector<StateResponse> take() {
    if (parts_.empty()) (void)next(0);
    parts_.back().delta->last = true;
    return std::move(parts_);
  }

 private:
  StateResponse& next(std::size_t bytes) {
    if (parts_.empty() || entries_ == kPartEntries || bytes_ >= kPartBytes) {
      AnswerDelta& delta = parts_.emplace_back().delta.emplace();
      delta.part = static_cast<std::uint32_t>(parts_.size() - 1);
      delta.last = false;
      entries_ = bytes_ = 0;
    }
    ++entries_;
    bytes_ += bytes;
    return parts_.back();
  }

  std::vector<StateResponse> parts_;
  std::size_t entries_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace

std::size_t memory_of(const std::vector<Answer>& answers) {
  std::size_t bytes = answers.size() * sizeof(Answer);
  for (const Answer& answer : answers) bytes += answer.key.value().size() + answer.offer.bytes();
  return bytes;
}

SentAnswerPtr AnswerSender::previous(const StateRequest& request) {
  if (std::exchange(session_, link_.session()) != link_.session()) sent_.clear();
  const auto found = std::ranges::find(sent_, scope_of_request(request), &SentAnswer::scope);
  return found != sent_.end() ? *found : nullptr;
}

SentAnswerPtr AnswerSender::send(const StateRequest& request, StateResponse whole,
                                 SendOrder order) {
  std::vector<Answer>& entries = whole.answers;
  SentAnswerPtr base = previous(request);
  if (!base || request.full) base = std::make_shared<const SentAnswer>();
  Hash128 digest = base->digest;
  DeltaParts parts;
  auto old = base->entries.begin();
  const auto remove_old = [&] {
    digest -= answer_hash(*old);
    parts.remove(old++->key);
  };
  for (const Answer& entry : entries) {
    while (old != base->entries.end() && old->key < entry.key) remove_old();
    if (old != base->entries.end() && old->key == entry.key) {
      const Answer& before = *old++;
      if (before.kind == entry.kind && before.offer == entry.offer) continue;
      digest -= answer_hash(before);
    }
    digest += answer_hash(entry);
    parts.add(entry);
  }
  while (old != base->entries.end()) remove_old();

  const std::size_t bytes = memory_of(entries);
  auto answer = std::make_shared<const SentAnswer>(scope_of_request(request), std::move(entries),
                                                   digest, bytes);
  for (StateResponse& part : parts.take()) {
    part.session = link_.session();
    part.round = request.round;
    part.rest = whole.rest;
    part.incomplete = whole.incomplete;
    part.delta->scope = answer->scope;
    part.delta->base = base->digest;
    part.delta->digest = digest;
    link_.send(make_message(std::move(part)), order);
  }
  remember(answer);
  return answer;
}

void AnswerSender::forget_unused(Instant now) {
  unused_since_ = std::min(unused_since_, now);
  if (now - unused_since_ > kRememberedFor) sent_.clear();
}

void AnswerSender::remember(const SentAnswerPtr& answer) {
  unused_since_ = Instant::never();
  std::erase_if(sent_, [&](const SentAnswerPtr& one) { return one->scope == answer->scope; });
  if (answer->entries.empty()) return;
  sent_.push_back(answer);
  std::size_t bytes = 0;
  for (const SentAnswerPtr& one : sent_) bytes += one->bytes;
  for (; sent_.size() > limits::kAnswerScopes || bytes > kRememberedBytes; sent_.pop_front())
    bytes -= sent_.front()->bytes;
}

}  // namespace waggle::agent_core
