#include "coordinator/rounds/round_journal.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/text.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kJournalRounds = 50;
constexpr std::size_t kJournalKeys = 16;
constexpr std::size_t kJournalKeysWithoutOffers = 4;
constexpr std::size_t kJournalGroups = 8;
constexpr std::size_t kOfferExcerptBytes = 200;

std::string offer_excerpt(const Register& value) {
  if (value.content == ContentType::kSealed) return "(sealed)";
  std::string excerpt = beginning_of(value.bytes, kOfferExcerptBytes);
  return is_utf8(excerpt) ? excerpt : fmt::format("({} bytes)", value.bytes.size());
}

std::vector<AnswerGroup> group_answers(const Round& round, const KeyReport& report) {
  std::map<std::pair<AnswerKind, std::string_view>, AnswerGroup> by_answer;
  for (std::size_t i = 0; i < round.asking.roster.size(); ++i) {
    const AgentId& member = round.asking.roster[i];
    if (!round.asking.answers[i].list || !round.asks(member, report.key)) continue;
    const ListedAnswer* const entry = round.asking.answers[i].list->find(report.key);
    const AnswerKind kind = entry != nullptr ? entry->answer->kind : round.asking.answers[i].rest;
    const Offer* const offer = kind == AnswerKind::kOffer ? &entry->answer->offer : nullptr;
    AnswerGroup& group =
        by_answer[{kind, offer != nullptr ? offer->value.bytes : std::string_view()}];
    group.kind = kind;
    group.agents.add(member);
    if (offer == nullptr) continue;
    if (!group.excerpt) group.excerpt = offer_excerpt(offer->value);
    group.latest = std::max(group.latest, round.offer_of(*entry).stamp());
    group.won = group.won || member == report.winner;
  }
  std::vector<AnswerGroup> groups;
  for (auto& [answer, group] : by_answer) groups.push_back(std::move(group));
  std::ranges::sort(groups, std::greater(), [](const AnswerGroup& group) {
    return std::pair(group.won, group.agents.count);
  });
  return groups;
}

}  // namespace

void note_answers(Round& round, const Settlement& settlement, const KeyReport& report) {
  const std::size_t room = report.offers > 0 ? kJournalKeys : kJournalKeysWithoutOffers;
  if (round.result.key_answers.size() >= room) return;
  KeyAnswers& noted = round.result.key_answers.emplace_back();
  noted.report = report;
  noted.report.preview.reset();
  const auto weighed = std::ranges::find(settlement.weighed, report.key, &Settlement::Weighed::key);
  if (weighed != settlement.weighed.end()) noted.rule = weighed->rule;
  for (AnswerGroup& group : group_answers(round, report)) {
    if (noted.groups.size() < kJournalGroups) {
      noted.groups.push_back(std::move(group));
    } else {
      ++noted.omitted_groups;
    }
  }
}

void RoundJournal::record(Round& round, const SyncReport& report, std::int64_t wall_millis) {
  if (!round.id) return;
  rounds_.push_front({.id = round.id,
                      .outcome = report.outcome,
                      .text = report.text,
                      .wall_millis = wall_millis,
                      .elapsed_millis = report.elapsed_millis,
                      .scheduled = round.request.schedule.has_value(),
                      .dry_run = round.request.dry_run,
                      .expected = report.expected,
                      .key_count = std::max(round.result.reports.size() + round.result.unlisted,
                                            round.result.key_answers.size()),
                      .keys = std::exchange(round.result.key_answers, {})});
  FinishedRound& finished = rounds_.front();
  for (const AgentId& agent : report.missing) finished.missing.add(agent);
  const std::vector<Key>& asked = round.request.all ? round.request.patterns : round.request.wanted;
  finished.scope = round.asking.scope;
  finished.first_asked.assign(asked.data(), asked.data() + std::min(asked.size(), kJournalKeys));
  finished.lacked_offers = round.lacks_offers();
  finished.timed_out =
      finished.lacked_offers ||
      (!report.missing.empty() &&
       report.elapsed_millis >= (round.request.deadline - round.request.started).count);
  for (const KeyAnswers& key : finished.keys) keys_.insert(key.report.key);
  if (rounds_.size() <= kJournalRounds) return;
  for (const KeyAnswers& key : rounds_.back().keys) keys_.erase(keys_.find(key.report.key));
  rounds_.pop_back();
}

void RoundJournal::on_commit(const Commit& commit) {
  if (keys_.empty()) return;
  for (const Change& change : commit.changes)
    if (!change.record->live() && keys_.contains(change.key)) forget_offers(change.key);
}

void RoundJournal::on_clear() {
  rounds_.clear();
  keys_.clear();
}

void RoundJournal::forget_offers(const Key& key) {
  for (FinishedRound& round : rounds_)
    for (KeyAnswers& noted : round.keys) {
      if (noted.report.key != key) continue;
      noted.report.unused_offers.clear();  // their explanations can quote the value
      noted.report.text.clear();
      for (AnswerGroup& group : noted.groups) group.excerpt.reset();
    }
}

}  // namespace waggle::coord
