#include "agent/writing/updater.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace waggle::agent_core {
namespace {

// Among agents that patch one key, each round of retries has a winner.
constexpr int kUpdateAttempts = 200;

bool expects_unchanged(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect);
}

// Describes the write so that it can be rebuilt. A function of the application is not called again.
WriteOptions options_for(const UpdateCommand& command, const std::vector<Entry>& entries) {
  WriteOptions options{.derived = !command.shows_value};
  const auto put_in = [](const Entry& entry) { return std::get_if<PutOp>(&op_at_path(entry.op)); };
  if (command.appends) options.kind = MutationKind::kAppend;
  if (std::ranges::none_of(entries, put_in)) return options;
  options.kind = MutationKind::kComputed;
  if (entries.size() != 1 || (command.patch.empty() && !command.retry)) return options;
  const Entry& entry = entries.front();
  options.remake = std::make_shared<Remake::element_type>(command.make);
  if (put_in(entry)->content != ContentType::kSealed) options.intent.patch = command.patch;
  options.intent.follows_view =
      command.retry || std::holds_alternative<std::monostate>(entry.expect);
  options.intent.expected_unchanged = expects_unchanged(entry);
  return options;
}

}  // namespace

Updater::Updater(Step& step, const Follower& follower, const View& view, ReceivedVersions& received,
                 Outbox& outbox, WriteClient& writes)
    : step_(step),
      follower_(follower),
      view_(view),
      received_(received),
      outbox_(outbox),
      writes_(writes) {
  // A refusal that is retried must not reach the other filters.
  step_.add_first_filter(*this);
}

void Updater::update(const UpdateCommand& command) {
  if (Status written = write({command}); !written)
    step_.fail(command.request, std::move(written.error()));
}

// An update also builds on conditional writes that are still pending. If one of them is refused,
// the update must not commit as it is.
Status Updater::write(Attempt attempt) {
  const UpdateCommand& command = attempt.command;
  const Key key = command.key;
  if (Status held = follower_.check_held(key); !held) return held;
  std::vector<const Pending*> before = outbox_.hoped_for(key);
  std::erase_if(before, [](const Pending* one) { return one->answered && !one->committed; });
  if (command.shows_value) received_.note_read(key);
  Result<std::vector<Entry>> entries = command.make(view_.with(key, before).get());
  if (!entries) return std::unexpected(std::move(entries.error()));
  WriteOptions options = options_for(command, *entries);
  options.call = attempt.call;
  const bool speculative = !std::ranges::all_of(before, &Pending::in_view);
  for (Entry& entry : *entries) {
    const bool depends = speculative && entry.key == key && !is_edit(entry.op) &&
                         !is_one_of<ExpectVersion, ExpectMine>(entry.expect);
    if (!depends) continue;
    const Mutation& last = before.back()->mutation;
    if (last.incarnation != outbox_.incarnation())
      return failed(Code::kUnavailable,
                    "this update depends on a pending write from an earlier process; retry when "
                    "that write is settled");
    entry.expect = ExpectMine{last.seq};
    options.intent.condition_replaced = true;
  }

  const bool guarded = entries->size() == 1 && expects_unchanged(entries->front());
  const bool retries = guarded && command.retry && command.request;
  if (retries) options.basis = chain_basis(key);
  // A condition that the application has asked for refers to what it last received.
  if (guarded && !command.retry)
    if (const Basis basis = received_.received_basis(entries->front()); basis.behind)
      options.basis = basis;
  const Result<const Pending*> added =
      writes_.add({command.request, *std::move(entries), {}, command.fence}, options);
  if (!added) return std::unexpected(added.error());
  if (!retries) return {};
  attempt.incarnation = (*added)->mutation.incarnation;
  attempt.seq = (*added)->mutation.seq;
  attempt.call = (*added)->call;
  chained_.insert_or_assign(command.request, key);
  chains_[key].push_back(std::move(attempt));
  return {};
}

// Null if the write has been renumbered.
Pending* Updater::write_of(const Attempt& attempt) const {
  return outbox_.find(attempt.incarnation, attempt.seq);
}

std::optional<Basis> Updater::chain_basis(const Key& key) const {
  const auto chain = chains_.find(key);
  const Pending* const first = chain != chains_.end() ? write_of(chain->second.front()) : nullptr;
  if (first == nullptr || !first->has_context) return std::nullopt;
  const Mutation& mutation = first->mutation;
  const Entry& entry = mutation.entries.front();
  return Basis{{mutation.context.epoch, revision_seen(mutation, entry)}, entry.saw_absent, true};
}

// Any other pending write to the key was made later than the refused one, and must stay later.
// So must a write that waits for a claim request, which may in turn wait for the refused one.
bool Updater::can_retry(const Key& key, const Chain& chain) const {
  const auto is_other_write = [&](const Pending& write) {
    if (write.awaits_claim) return true;
    return !write.intent.superseded && !chained_.contains(write.request) &&
           std::ranges::count(write.mutation.entries, key, &Entry::key) > 0;
  };
  return chain.front().number < kUpdateAttempts &&
         std::ranges::all_of(
             chain, [this](const Attempt& one) { return write_of(one); }) &&
         outbox_.last_unanswered(is_other_write) == nullptr;
}

bool Updater::filter(Delivery& delivery) {
  const auto* settled = get_if<WriteSettled>(&delivery);
  const auto chained = settled != nullptr ? chained_.find(settled->request) : chained_.end();
  if (chained == chained_.end()) return true;
  const Key key = chained->second;
  Chain& chain = chains_.at(key);
  const bool retry = settled->outcome.conflict == ConflictKind::kVersionMismatch &&
                     chain.front().command.request == settled->request && can_retry(key, chain);
  if (!retry) {
    chained_.erase(chained);
    const auto attempt = std::ranges::find(chain, settled->request,
                                           [](const Attempt& one) { return one.command.request; });
    if (attempt != chain.end()) chain.erase(attempt);
    if (chain.empty()) chains_.erase(key);
    return true;
  }
  Chain again = std::move(chains_.extract(key).mapped());
  for (Attempt& attempt : again) {
    chained_.erase(attempt.command.request);
    Pending& refused = *write_of(attempt);
    refused.intent.superseded = true;
    if (!refused.answered) outbox_.store_again(refused, step_.rows());
    attempt.command.fence = refused.mutation.fence;
  }
  for (Attempt& attempt : again) {
    step_.count("updates_retried");
    ++attempt.number;
    WriteSettled refused{attempt.command.request, attempt.incarnation, attempt.seq, {}};
    Status written = write(std::move(attempt));
    if (written) continue;
    refused.outcome = settled->outcome;
    refused.outcome.code = written.error().code;
    refused.outcome.text = std::move(written.error().text);
    step_.deliver(std::move(refused));
  }
  return false;
}

}  // namespace waggle::agent_core
