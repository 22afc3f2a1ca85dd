#include "coordinator/offers/answer_intake.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/limits.h"
#include "coordinator/limits.h"

namespace waggle::coord {

AnswerIntake::Taken AnswerIntake::take(const Session& session, const StateResponse& response,
                                       std::uint64_t scope, const Screen& screen) {
  if (!response.delta) return take_whole(response, screen);
  const AnswerDelta& delta = *response.delta;
  Member& member = members_[session.id];
  std::optional<Assembly> assembly = std::exchange(member.assembly, std::nullopt);
  if (delta.part == 0) {
    std::optional<Retained> base = take_base(member, session, delta);
    if (!base) return {Progress::kMismatch};
    const bool unchanged = delta.last && response.answers.empty() && delta.removed.empty() &&
                           delta.digest == delta.base;
    if (unchanged && base->all_admitted && base->screened_scope == scope) {
      retain(member, *base);
      return {Progress::kComplete, base->list};
    }
    member.round = response.round;
    assembly = Assembly{.base = *std::move(base), .scope = scope};
    assembly->list.digest = delta.base;
    assembly->list.entries.reserve(
        std::max(assembly->base.list->entries.size(), response.answers.size()));
  }
  if (!assembly || member.round != response.round || assembly->parts++ != delta.part)
    return {Progress::kMismatch};
  if (!response.answers.empty() && !make_room()) return {Progress::kNoRoom};
  if (!add_part(*assembly, response, screen)) return {Progress::kMismatch};
  if (!delta.last) {
    member.assembly = std::move(assembly);
    has_assemblies_ = true;
    return {Progress::kIncomplete};
  }
  if (assembly->list.digest != delta.digest) return {Progress::kMismatch};
  auto list = std::make_shared<const AnswerList>(std::move(assembly->list));
  // The round may have ended between two parts.
  retain(member, {delta.scope, list, session.rights, assembly->scope == scope ? scope : 0,
                  assembly->all_admitted});
  return without_exceptions(std::move(list), std::move(assembly->exceptions));
}

AnswerIntake::Taken AnswerIntake::take_whole(const StateResponse& response, const Screen& screen) {
  if (!response.answers.empty() && !make_room()) return {Progress::kNoRoom};
  std::vector<const Answer*> sorted;
  for (const Answer& answer : response.answers) sorted.push_back(&answer);
  if (sorted.size() > 1) std::ranges::stable_sort(sorted, {}, &Answer::key);
  Assembly assembly;
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    const Answer& answer = *sorted[i];
    // Of two entries for one key, the later one counts.
    if (i + 1 < sorted.size() && sorted[i + 1]->key == answer.key) continue;
    append(assembly, {pool_.share(answer.key), pool_.copy(answer)}, screen);
  }
  return without_exceptions(std::make_shared<const AnswerList>(std::move(assembly.list)),
                            std::move(assembly.exceptions));
}

std::optional<AnswerIntake::Retained> AnswerIntake::take_base(Member& member,
                                                              const Session& session,
                                                              const AnswerDelta& delta) {
  std::optional<Retained> base;
  const auto found = std::ranges::find(member.retained, delta.scope, &Retained::agent_scope);
  if (found != member.retained.end()) {
    base = std::move(*found);
    member.retained.erase(found);
  }
  if (delta.base == Hash128{})
    return Retained{delta.scope, std::make_shared<const AnswerList>(), session.rights};
  if (!base || base->list->digest != delta.base || base->rights != session.rights)
    return std::nullopt;
  return base;
}

bool AnswerIntake::add_part(Assembly& assembly, const StateResponse& response,
                            const Screen& screen) {
  const std::vector<ListedAnswer>& base = assembly.base.list->entries;
  const auto inherit = [&] {
    ListedAnswer entry = base[assembly.next++];
    entry.admitted = entry.admitted && assembly.base.screened_scope == assembly.scope;
    append(assembly, std::move(entry), screen);
  };
  const std::vector<Key>& removed = response.delta->removed;
  auto changed = response.answers.begin();
  auto gone = removed.begin();
  while (changed != response.answers.end() || gone != removed.end()) {
    const bool removes =
        changed == response.answers.end() || (gone != removed.end() && *gone < changed->key);
    const Key& key = removes ? *gone++ : changed->key;
    while (assembly.next < base.size() && base[assembly.next].key() < key) inherit();
    const std::vector<ListedAnswer>& entries = assembly.list.entries;
    if (!entries.empty() && entries.back().key() >= key) return false;
    const ListedAnswer* const replaced =
        assembly.next < base.size() && base[assembly.next].key() == key ? &base[assembly.next++]
                                                                        : nullptr;
    if (replaced != nullptr) assembly.list.digest -= answer_hash(*replaced->answer);
    if (removes) continue;
    const Answer& answer = *changed++;
    assembly.list.digest += answer_hash(answer);
    const bool stamped = answer.kind == AnswerKind::kOffer && answer.offer.hlc == Hlc{};
    append(assembly,
           {.shared_key = replaced != nullptr ? replaced->shared_key : pool_.share(key),
            .answer = pool_.copy(answer),
            .stamped_by_round = stamped,
            .repeatable = stamped && !answer.offer.hints.timestamp},
           screen);
  }
  while (response.delta->last && assembly.next < base.size()) inherit();
  return assembly.list.entries.size() <= limits::kOffersPerAgent &&
         assembly.bytes <= limits::kOfferBytes + limits::kMessageOfferBytes;
}

void AnswerIntake::append(Assembly& assembly, ListedAnswer entry, const Screen& screen) {
  assembly.bytes += entry.key().value().size() + entry.answer->offer.bytes();
  if (!entry.admitted) {
    Screening screening = screen(*entry.answer, assembly.new_keys);
    if (screening.ignored || screening.refusal)
      assembly.exceptions.emplace(assembly.list.entries.size(), std::move(screening));
    else
      entry.admitted = screening.lasting;
  }
  assembly.all_admitted = assembly.all_admitted && entry.admitted;
  assembly.list.add(std::move(entry));
}

AnswerIntake::Taken AnswerIntake::without_exceptions(AnswerListPtr list,
                                                     std::map<std::size_t, Screening> exceptions) {
  if (exceptions.empty()) return {Progress::kComplete, std::move(list)};
  Taken taken;
  AnswerList usable;
  for (std::size_t i = 0; i < list->entries.size(); ++i) {
    const ListedAnswer& entry = list->entries[i];
    const auto exception = exceptions.find(i);
    if (exception == exceptions.end()) {
      usable.add(entry);
      continue;
    }
    Screening& screening = exception->second;
    if (screening.refusal) taken.refusals.push_back(*std::move(screening.refusal));
    if (!screening.ignored)
      usable.add({entry.shared_key, pool_.copy({entry.key(), AnswerKind::kBehind, {}})});
  }
  taken.list = std::make_shared<const AnswerList>(std::move(usable));
  return taken;
}

void AnswerIntake::retain(Member& member, Retained answer) {
  if (answer.list->entries.empty()) return;
  if (member.retained.size() == limits::kAnswerScopes)
    member.retained.erase(member.retained.begin());
  member.retained.push_back(std::move(answer));
}

// The answers of open rounds take precedence over retained ones.
bool AnswerIntake::make_room() {
  for (auto& [session, member] : members_) {
    if (!full()) break;
    member.retained.clear();
  }
  return !full();
}

bool AnswerIntake::full() const {
  return pool_.bytes() > limits::kAnswerMemoryBytes;
}

void AnswerIntake::sweep(const Sessions& sessions, const std::function<bool(RoundId)>& is_recent) {
  if (std::exchange(ended_at_sweep_, sessions.ended_count()) != sessions.ended_count())
    std::erase_if(members_, [&](const auto& one) { return sessions.by_id(one.first) == nullptr; });
  if (!std::exchange(has_assemblies_, false)) return;
  for (auto& [session, member] : members_) {
    if (member.assembly && !is_recent(member.round)) member.assembly.reset();
    if (member.assembly) has_assemblies_ = true;
  }
}

void AnswerIntake::forget_retained() {
  for (auto& [session, member] : members_) member.retained.clear();
}

}  // namespace waggle::coord
