#include "agent/rounds/round_responder.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "protocol/rounds/round_time.h"
#include "protocol/writes/shape.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kAnswersPerRound = 3;
constexpr std::size_t kKeptReplyBytes = 4 * limits::kOfferBytes;
// Long after the end of any round.
constexpr Millis kRepliesKeptFor{2 * kRoundMillisMax};
// The shortest time between two calls of the handler for a round that waits for offers.
constexpr Millis kAskAgainAfter{250};
// An answer costs as much as all of its offers, so changes to a large one are sent less often.
constexpr std::size_t kOffersAnsweredPerMilli = 200;

bool fits_one_message(const std::vector<Answer>& offers) {
  std::size_t bytes = 0;
  for (const Answer& one : offers) bytes += one.offer.bytes();
  return offers.size() <= limits::kMessageOffers && bytes <= limits::kMessageOfferBytes;
}

Status check_answer(const std::vector<Answer>& offers) {
  std::size_t bytes = 0;
  for (const Answer& one : offers) bytes += one.key.value().size() + one.offer.bytes();
  if (offers.size() <= limits::kOffersPerAgent && bytes <= limits::kOfferBytes) return {};
  return failed(Code::kRejected,
                fmt::format("{} offers of {} bytes exceed the limit of {} offers and {} bytes; "
                            "sync fewer keys per round",
                            offers.size(), bytes, limits::kOffersPerAgent, limits::kOfferBytes));
}

// What check_offer() does not cover.
Status check_origin(const OfferCommand& offer, const AgentOptions& options) {
  // The program would offer the same count again through its next membership.
  if (offer.hints.total == TotalKind::kSinceStart && options.remote_application && !options.run &&
      !options.resumes.first)
    return failed(Code::kRejected,
                  "a total since_start needs a membership that was opened with `run`, so that a "
                  "later one can continue the count; or use incr");
  if (offer.base.value_or(Revision()).value() <= limits::kNumberMax) return {};
  return failed(Code::kRejected, fmt::format("the base {} of the offer for '{}' is not a version",
                                             offer.base->value(), offer.key.value()));
}

Status check_reported(const OfferCommand& offer, const AgentOptions& options) {
  if (!offer.invalid.empty()) return failed(Code::kRejected, offer.invalid);
  const Status valid = offer.value ? check_offer(offer.key, *offer.value, offer.hints) : Status();
  if (valid) return check_origin(offer, options);
  return failed(Code::kRejected, fmt::format("offer for '{}': {}",
                                             beginning_of(offer.key.value(), limits::kKeyBytes),
                                             valid.error().text));
}

bool asks_for(const StateRequest& request, const Key& key) {
  if (request.all) return matches_any(request.patterns, key);
  return std::ranges::binary_search(request.keys, key, {}, &AskedKey::key);
}

const Answer* find_answer(const std::vector<Answer>& sorted, const Key& key) {
  const auto found = std::ranges::lower_bound(sorted, key, {}, &Answer::key);
  return found != sorted.end() && found->key == key ? &*found : nullptr;
}

}  // namespace

void RoundResponder::AskedRound::note_sent(SentAnswerPtr answer) {
  if (std::ranges::find(sent, answer->digest, &SentAnswer::digest) != sent.end()) return;
  if (sent.size() == kAnswersPerRound) sent.erase(sent.begin() + 1);
  sent.push_back(std::move(answer));
}

std::size_t RoundResponder::AskedRound::bytes() const {
  std::size_t total = reply_bytes;
  for (const SentAnswerPtr& answer : sent) total += answer->bytes;
  return total;
}

void RoundResponder::offer(const OfferCommand& command) {
  if (Status changed = change_offer(command); !changed)
    return step_.fail(command.request, std::move(changed.error()));
  for (WaitingRound& round : waiting_)
    round.outdated = round.outdated || asks_for(round.request, command.key);
  step_.deliver(WriteQueued{command.request, {}, {}});
}

Status RoundResponder::change_offer(const OfferCommand& command) {
  if (link_.ended()) return std::unexpected(link_.ended_error());
  if (step_.options().role != Role::kMember)
    return failed(Code::kDenied, "only a member can offer a value");
  if (Status valid = check_key(command.key.value()); !valid) return valid;
  if (!command.value) {
    offers_.withdraw(command.key);
    return {};
  }
  if (Status valid = check_offer(command.key, *command.value, command.hints); !valid) return valid;
  if (Status valid = check_origin(command, step_.options()); !valid) return valid;
  Offer offer{*command.value, {}, {}, command.hints};
  if (!command.resume.empty()) {
    const Status valid = bases_.resume_offer(command.resume, offer);
    return valid ? offers_.add(command.key, std::move(offer)) : valid;
  }
  bases_.assign(command, offer);
  if (Status added = offers_.add(command.key, std::move(offer)); !added) return added;
  bases_.save_offer(command.key, offers_.find(command.key)->offer);
  return {};
}

void RoundResponder::on_resume(const ResumeCommand& command) {
  for (const ResumeEntry& entry : command.entries)
    if (entry.kind == ResumeEntry::Kind::kReport) bases_.resume_reports(entry);
  if (offers_.resuming()) return;
  for (auto& [request, ends] : std::exchange(postponed_, {})) {
    request.remaining_millis = (ends - step_.now()).count;
    if (request.remaining_millis > 0) handle(request);
  }
}

// The offers that were made before must not undo what the write has taken in.
void RoundResponder::on_write_rebased(const Key& key, const OwnThrough& write) {
  bases_.exclude_from_report(key, write);
  if (auto* held = offers_.find(key)) {
    OfferBases::exclude(write, held->offer.basis);
    bases_.save_offer(key, held->offer);
  }
  for (AskedRound& asked : asked_) {
    if (!asked.reply) continue;
    const auto answer = std::ranges::lower_bound(*asked.reply, key, {}, &Answer::key);
    if (answer != asked.reply->end() && answer->key == key)
      OfferBases::exclude(write, answer->offer.basis);
  }
}

void RoundResponder::on_welcome(const Welcome& welcome) {
  const Epoch before = std::exchange(epoch_, welcome.epoch);
  if (before && before != epoch_) go_back(link_.end_of(before));
  delayed_.clear();  // the coordinator asks again
  std::erase_if(waiting_, [&](const WaitingRound& round) {
    return round.request.start != welcome.start || round.request.epoch != welcome.epoch;
  });
}

void RoundResponder::go_back(Revision end) {
  bases_.go_back(end);
  for (auto& [key, held] : offers_.all())
    OfferBases::go_back(end, held.offer.based_on, held.offer.basis);
  // The coordinator may have lost their outcomes.
  offers_.end_overwritten();
}

Instant RoundResponder::next_wake() const {
  Instant wake = Instant::never();
  for (const WaitingRound& round : waiting_)
    if (round.outdated && link_.welcomed()) wake = std::min(wake, round.next_answer);
  return wake;
}

// Needs no wake-up of its own, since the heartbeats cause ticks.
void RoundResponder::tick() {
  while (!asked_.empty() && step_.now() - asked_.front().asked_at > kRepliesKeptFor)
    asked_.pop_front();
  sender_.forget_unused(step_.now());
}

// A round that waits gets a new answer when the offers for its keys have changed.
void RoundResponder::finish() {
  std::erase_if(waiting_, [this](const WaitingRound& round) { return step_.now() >= round.ends; });
  std::vector<StateRequest> due;
  for (WaitingRound& round : waiting_) {
    if (!round.outdated || step_.now() < round.next_answer || !link_.welcomed()) continue;
    round.outdated = false;
    due.push_back(round.request);
    due.back().remaining_millis = (round.ends - step_.now()).count;
  }
  for (const StateRequest& request : due) respond_again(request, /*may_delay=*/true);
  std::erase_if(delayed_, [this](const DelayedAnswer& answer) {
    if (!link_.welcomed() || submitter_.awaits_outcome(answer.key, answer.call)) return false;
    respond_again(answer.request, /*may_delay=*/false);
    return true;
  });
}

void RoundResponder::respond_again(const StateRequest& request, bool may_delay) {
  AskedRound* const asked = find_round(request.round);
  if (asked != nullptr ? asked->reply.has_value() : !step_.options().asks_application)
    respond(request, asked, may_delay);
}

// The coordinator polls the members that have no offer. Rounds on the same keys run one at a time.
void RoundResponder::note_answered(const StateRequest& request, std::size_t offers) {
  std::erase_if(waiting_, [&](const WaitingRound& round) {
    return round.request.patterns == request.patterns &&
           std::ranges::equal(round.request.keys, request.keys, {}, &AskedKey::key, &AskedKey::key);
  });
  if (!request.waits || offers == 0) return;
  if (waiting_.size() == limits::kOpenRounds) waiting_.pop_front();
  waiting_.push_back({request, step_.in(request.remaining_millis),
                      step_.in(static_cast<std::int64_t>(offers / kOffersAnsweredPerMilli))});
  waiting_.back().request.full = false;
}

void RoundResponder::handle(const StateRequest& request) {
  const AgentOptions& options = step_.options();
  if (!link_.welcomed() || request.swarm != options.swarm ||
      request.start != link_.welcome().start || request.epoch != link_.epoch() ||
      options.role != Role::kMember)
    return step_.count("ignored_state_request");
  offers_.observe(request.hlc);
  if (offers_.resuming()) {
    if (postponed_.size() == limits::kOpenRounds) postponed_.pop_front();
    postponed_.emplace_back(request, step_.in(request.remaining_millis));
    return;
  }
  if (!options.asks_application) return respond(request, nullptr);
  if (AskedRound* const known = find_round(request.round)) {
    const bool polled = request.waits && !request.full && known->replied_at != Instant::never();
    if (polled && step_.now() >= known->replied_at + kAskAgainAfter)
      ask_application(*known, request);
    if (known->reply) respond(request, known);
    report_failure(*known);
    return;
  }
  if (asked_.size() == limits::kOpenRounds) asked_.pop_front();
  asked_.push_back({.request = request, .asked_at = step_.now()});
  ask_application(asked_.back(), request);
}

void RoundResponder::report_failure(const AskedRound& asked) {
  if (asked.failure_reported && !asked.reply && asked.replied_at != Instant::never())
    send_failure(asked.request.round);
}

void RoundResponder::send_failure(RoundId round) {
  if (!link_.welcomed()) return;
  StateResponse response{link_.session(), round, AnswerKind::kBehind, {}};
  response.handler_failed = true;
  link_.send(make_message(std::move(response)));
}

void RoundResponder::ask_application(AskedRound& asked, const StateRequest& request) {
  asked.replied_at = Instant::never();
  asked.call = step_.next_call();
  StateRequested requested{request.round, request.patterns, request.remaining_millis};
  for (const AskedKey& one : request.keys) requested.keys.push_back(one.key);
  if (requested.keys.empty()) requested.keys.emplace_back("*");
  step_.deliver(std::move(requested));
}

RoundResponder::AskedRound* RoundResponder::find_round(RoundId round) {
  for (AskedRound& asked : asked_)
    if (asked.request.round == round) return &asked;
  return nullptr;
}

void RoundResponder::reply(const StateReplyCommand& command) {
  AskedRound* const asked = find_round(command.round);
  if (asked == nullptr || asked->replied_at != Instant::never()) return;
  asked->replied_at = step_.now();
  std::vector<const OfferCommand*> valid;
  std::optional<Error> problem;
  if (!command.offers) problem = command.offers.error();
  for (const OfferCommand& offer :
       command.offers ? std::span(*command.offers) : std::span<const OfferCommand>()) {
    if (!offer.key.empty() && !asks_for(asked->request, offer.key)) continue;
    if (Status checked = check_reported(offer, step_.options()); checked)
      valid.push_back(&offer);
    else if (!problem)
      problem = std::move(checked.error());
  }
  if (problem && valid.empty()) {
    if (!std::exchange(asked->failure_reported, true))
      step_.deliver(Alarm{"the state-request handler failed: " + problem->text});
    return report_failure(*asked);
  }
  if (!std::exchange(asked->incomplete, problem.has_value()) && problem)
    step_.deliver(Alarm{"an offer of the state-request handler was left out: " + problem->text});
  // After an empty first answer, the coordinator knows that the round has waited for this one.
  if (asked->failure_reported && !asked->reply && asked->request.waits && link_.welcomed())
    link_.send(
        make_message(StateResponse{link_.session(), command.round, AnswerKind::kBehind, {}}));
  asked->reply = make_reply(*asked, std::move(valid));
  asked->settled.assign(asked->reply->size(), false);
  asked->accepted = 0;
  asked->reply_bytes = memory_of(*asked->reply);
  handle(asked->request);
  forget_old_replies();
}

std::vector<Answer> RoundResponder::make_reply(const AskedRound& asked,
                                               std::vector<const OfferCommand*> offers) {
  const StateRequest& request = asked.request;
  std::erase_if(offers, [](const OfferCommand* one) { return !one->value; });
  std::ranges::stable_sort(offers, {}, &OfferCommand::key);
  const SentAnswerPtr previous = sender_.previous(request);
  std::vector<Answer> reply;
  reply.reserve(offers.size());
  for (const OfferCommand* one : offers) {
    if (!reply.empty() && reply.back().key == one->key) reply.pop_back();  // the later one counts
    const RecordPtr held = follower_.replica().find(one->key);
    Offer offer{*one->value, {}, {}, one->hints};
    const ValueType type = held && held->live() ? type_of(*held->value)
                                                : one->hints.crdt.value_or(ValueType::kRegister);
    if (type == ValueType::kRegister) {
      bases_.assign_report(*one, request, offer);
      if (offer.basis.since == request.hlc && !request.dry_run) offers_.note_report(one->key);
    } else {
      if (type == ValueType::kMap) offer.basis.since = bases_.changed_at(*one, request);
      // A join ignores the base version, so another agent's change does not make this offer new.
      const Answer* const before = previous ? find_answer(previous->entries, one->key) : nullptr;
      offer.based_on = before != nullptr && before->offer.value == offer.value
                           ? before->offer.based_on
                           : std::min(held ? held->version : Revision{}, request.head);
    }
    if (const auto* standing = offers_.find(one->key);
        standing != nullptr && standing->call < asked.call &&
        standing->state == StandingOffers::State::kStanding)
      offer.serial = standing->offer.id();
    reply.push_back({one->key, AnswerKind::kOffer, std::move(offer)});
  }
  return reply;
}

void RoundResponder::forget_old_replies() {
  std::size_t bytes = 0;
  for (const AskedRound& asked : asked_) bytes += asked.bytes();
  for (auto oldest = asked_.begin(); bytes > kKeptReplyBytes && bytes > oldest->bytes();) {
    bytes -= oldest->bytes();
    oldest = oldest->bytes() > 0 ? asked_.erase(oldest) : std::next(oldest);
  }
}

// The application's reply takes precedence over an offer made in advance.
RoundResponder::OfferList RoundResponder::standing_for(const StateRequest& request,
                                                       const AskedRound* asked) {
  OfferList standing;
  const auto add = [&](const Key& key, StandingOffers::Held* held) {
    if (held != nullptr && held->state == StandingOffers::State::kStanding &&
        (asked == nullptr || find_answer(*asked->reply, key) == nullptr))
      standing.emplace_back(&key, held);
  };
  for (const AskedKey& one : request.keys) add(one.key, offers_.find(one.key));
  if (request.all)
    for (auto& [key, held] : offers_.all())
      if (asks_for(request, key)) add(key, &held);
  return standing;
}

// Sending the writes first is not enough: they may be postponed, and would then undo the offer.
bool RoundResponder::delay(const StateRequest& request, const OfferList& standing) {
  const OfferList::value_type* last = nullptr;
  for (const auto& one : standing)
    if ((last == nullptr || one.second->call > last->second->call) &&
        submitter_.awaits_outcome(*one.first, one.second->call))
      last = &one;
  if (last == nullptr) return false;
  if (std::ranges::any_of(delayed_,
                          [&](const auto& one) { return one.request.round == request.round; }))
    return true;
  if (delayed_.size() == limits::kOpenRounds) delayed_.pop_front();
  delayed_.push_back({request, *last->first, last->second->call});
  return true;
}

std::vector<Answer> RoundResponder::offers_for(const StateRequest& request,
                                               const OfferList& standing, const AskedRound* asked) {
  std::vector<Answer> offers = asked != nullptr ? *asked->reply : std::vector<Answer>();
  for (const auto& [key, held] : standing) {
    // It was made while the answer was delayed, and waits for the next round.
    if (submitter_.awaits_outcome(*key, held->call)) continue;
    held->sent_until = step_.in(request.remaining_millis);
    offers.push_back({*key, AnswerKind::kOffer, held->offer});
  }
  if (!standing.empty()) std::ranges::sort(offers, {}, &Answer::key);
  return offers;
}

void RoundResponder::respond(const StateRequest& request, AskedRound* asked, bool may_delay) {
  // Pending writes of its keys go first, so that the round sees them as commits.
  submitter_.submit();
  const OfferList standing = standing_for(request, asked);
  if (may_delay && delay(request, standing)) return follower_.sync_soon();
  std::vector<Answer> answers = offers_for(request, standing, asked);
  // Sending only a part would let the round report success.
  if (const Status fits = check_answer(answers); !fits) {
    step_.deliver(Alarm{"could not answer a sync round: " + fits.error().text});
    return send_failure(request.round);
  }
  note_answered(request, answers.size());
  // Only the replies of a handler tend to repeat.
  const bool as_delta = asked != nullptr || !fits_one_message(answers);

  const auto is_written = [this](const Key& key) { return submitter_.awaits_outcome(key); };
  const bool behind_writes = std::ranges::any_of(request.keys, is_written, &AskedKey::key) ||
                             std::ranges::any_of(answers, is_written, &Answer::key);
  const SendOrder order = behind_writes ? SendOrder::kAfterWrites : SendOrder::kByKind;

  const AnswerKind rest = request.all ? follower_.compare_all(request) : AnswerKind::kSame;
  bool differs = rest == AnswerKind::kDiffers;
  std::vector<Answer> others;
  for (const AskedKey& one : request.keys) {
    const AnswerKind kind = follower_.compare(request, one);
    differs = differs || kind == AnswerKind::kDiffers;
    if (kind != rest && find_answer(answers, one.key) == nullptr)
      others.push_back({one.key, kind, {}});
  }
  if (!others.empty()) {
    std::ranges::move(others, std::back_inserter(answers));
    std::ranges::sort(answers, {}, &Answer::key);
  }
  step_.count("rounds_answered");
  StateResponse response{link_.session(), request.round, rest, std::move(answers)};
  response.incomplete = asked != nullptr && asked->incomplete;
  if (as_delta) {
    SentAnswerPtr sent = sender_.send(request, std::move(response), order);
    if (asked != nullptr) asked->note_sent(std::move(sent));
  } else {
    link_.send(make_message(std::move(response)), order);
  }
  link_.note_head(request.head);
  if (differs) return follower_.repair();
  follower_.catch_up_to(request.head);
}

OfferResult RoundResponder::result_in(const StateUpdate& update) {
  OfferResult result{link_.session(), update.round, {}};
  const std::vector<std::uint64_t>& tags = update.settled_offers;
  if (tags.empty() || !link_.welcomed() || update.start != link_.welcome().start) return result;
  for (const Change& change : update.changes) {
    const StandingOffers::Held* const held = offers_.find(change.key);
    if (held == nullptr || !held->sent_until) continue;
    const std::uint64_t wanted = offer_tag(step_.options().agent, change.key, held->offer.id());
    const auto tag = std::ranges::lower_bound(tags, wanted);
    if (tag == tags.end()) continue;
    if (const std::uint64_t fate = (*tag - wanted) >> 1;
        fate <= std::to_underlying(OfferFate::kSuperseded))
      result.outcomes.push_back({.key = change.key,
                                 .hlc = held->offer.id(),
                                 .took = (*tag & 1) != 0,
                                 .version = update.to,
                                 .fate = static_cast<OfferFate>(fate)});
  }
  return result;
}

void RoundResponder::handle(const OfferResult& result) {
  // Refusals are reported while the round still waits.
  if (!result.merged.empty() ||
      std::ranges::count(result.outcomes, Reason::kNone, &OfferOutcome::reason) > 0)
    std::erase_if(waiting_, [&](const auto& round) { return round.request.round == result.round; });
  AskedRound* const asked = find_round(result.round);
  for (const OfferOutcome& outcome : result.outcomes) settle(result.round, asked, outcome);
  if (asked == nullptr) return;
  if (const auto sent = std::ranges::find(asked->sent, result.digest, &SentAnswer::digest);
      sent != asked->sent.end()) {
    const std::vector<Answer>& entries = (*sent)->entries;
    for (const MergedOffers& run : result.merged) {
      const std::size_t end = std::min(std::size_t{run.first} + run.count, entries.size());
      for (std::size_t i = run.first; i < end; ++i)
        settle(result.round, asked,
               {entries[i].key, {}, true, run.version, {}, {}, OfferFate::kMerged});
    }
  }
  // The round is done with this reply, so its memory can go.
  if (asked->reply && asked->accepted == asked->reply->size())
    *asked = {.request = std::move(asked->request),
              .reply = std::vector<Answer>(),
              .asked_at = asked->asked_at,
              .replied_at = asked->replied_at};
}

void RoundResponder::settle(RoundId round, AskedRound* asked, const OfferOutcome& outcome) {
  const StandingOffers::Held* const held = offers_.find(outcome.key);
  const bool pending = held != nullptr && outcome.hlc == held->offer.id();
  const Answer* const reply =
      asked != nullptr && asked->reply ? find_answer(*asked->reply, outcome.key) : nullptr;
  bool replied = false;
  if (reply != nullptr) {
    const auto position = static_cast<std::size_t>(reply - asked->reply->data());
    replied = !asked->settled[position];
    asked->settled[position] = true;
    if (replied && outcome.reason == Reason::kNone) ++asked->accepted;
  }
  // An offer that was replaced since waits for the next round.
  if (!pending && !replied) return;
  // A report has the round's timestamp, which a delta answer leaves out.
  const Hlc hlc = replied && outcome.hlc == Hlc{} ? asked->request.hlc : outcome.hlc;
  if (replied && hlc == asked->request.hlc) bases_.note_weighed(reply->offer.value, outcome);
  offers_.note_outcome(outcome);
  if (pending) {
    const bool is_withdrawn = held->state == StandingOffers::State::kWithdrawn;
    offers_.remove(outcome.key);
    if (is_withdrawn && outcome.fate == OfferFate::kSuperseded) return;
  } else if (held != nullptr && held->state != StandingOffers::State::kWithdrawn) {
    // If a later offer has replaced the report, the event would seem to be about that offer.
    if (held->offer.id() != reply->offer.serial) return;
    offers_.end(outcome.key, OfferFate::kSuperseded);
  }
  step_.deliver(OfferSettled{outcome.key, round, outcome.took, outcome.version, outcome.reason,
                             outcome.text, outcome.fate});
}

}  // namespace waggle::agent_core
