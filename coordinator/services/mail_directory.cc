#include "coordinator/services/mail_directory.h"

#include <algorithm>
#include <utility>

#include "features/mail/limits.h"
#include "protocol/actor.h"

namespace waggle::coord {
namespace {

constexpr Millis kAbsenceMax{std::int64_t{24} * 3600 * 1000};
constexpr Millis kShortAbsenceMax{600'000};
constexpr Millis kScanInterval{60'000};

Register directory_value(bool member) {
  return {ContentType::kText, member ? "member" : "known"};
}

}  // namespace

bool MailDirectory::has_left(const AgentId& agent) const {
  const auto entry = entries_.find(agent);
  return is_instance(agent) && (entry == entries_.end() || !entry->second.member) &&
         !is_connected(agent);
}

bool MailDirectory::is_present(const AgentId& agent) const {
  const auto entry = entries_.find(agent);
  const std::optional<Instant> at =
      entry == entries_.end() ? std::nullopt : entry->second.last_received;
  return (at && step_.now() - *at <= kShortAbsenceMax) || is_connected(agent);
}

std::vector<AgentId> MailDirectory::with_instances(const AgentId& agent) const {
  std::vector<AgentId> agents;
  for (auto next = entries_.lower_bound(agent);
       next != entries_.end() && next->first.value().starts_with(agent.value()); ++next)
    if (next->first == agent || owner_of_instance(next->first) == agent)
      agents.push_back(next->first);
  return agents;
}

std::vector<AgentId> MailDirectory::audience(const std::string& capability) const {
  std::vector<AgentId> agents;
  for (const auto& [agent, known] : entries_)
    if ((capability.empty() ? known.member || known.capabilities
                            : known.capabilities && known.capabilities->contains(capability)) &&
        (known.member || !has_left(agent)))
      agents.push_back(agent);
  return agents;
}

bool MailDirectory::note(const AgentId& agent, std::optional<bool> member) {
  if (entries_.size() >= limits::kMailboxes && !knows(agent)) {
    evict_idle();
    if (entries_.size() >= limits::kMailboxes && !is_connected(agent)) return false;
  }
  const auto [entry, added] = entries_.try_emplace(agent);
  Known& known = entry->second;
  known.last_used = ++uses_;
  if (added || (member && *member != known.member)) changed_.insert(agent);
  known.member = member.value_or(known.member);
  if (member) known.last_present = step_.now();
  return true;
}

bool MailDirectory::note_active(const AgentId& agent) {
  return note(agent, is_instance(agent) ? std::optional(true) : std::nullopt);
}

bool MailDirectory::note_receiver(const AgentId& agent) {
  if (!note(agent, is_reserved_agent(agent) ? std::nullopt : std::optional(true))) return false;
  entries_.at(agent).last_received = step_.now();
  return true;
}

void MailDirectory::set_capabilities(const AgentId& agent, std::set<std::string> capabilities) {
  entries_[agent].capabilities = std::move(capabilities);
}

void MailDirectory::forget(const AgentId& agent) {
  if (!knows(agent)) return;
  if (is_connected(agent)) return entries_[agent].capabilities.reset();
  entries_.erase(agent);
  if (storing_) {
    changed_.insert(agent);
  } else {
    changed_.erase(agent);
  }
}

void MailDirectory::expire_members() {
  if (step_.now() < next_scan_) return;
  next_scan_ = step_.now() + kScanInterval;
  for (auto& [agent, known] : entries_) {
    if (!known.member) continue;
    if (is_connected(agent)) known.last_present = step_.now();
    if (step_.now() - known.last_present <= (is_instance(agent) ? kShortAbsenceMax : kAbsenceMax))
      continue;
    known.member = false;
    changed_.insert(agent);
  }
}

bool MailDirectory::is_connected(const AgentId& agent) const {
  const Session* holder = step_.sessions().holder(ledger_.id(), agent);
  return holder != nullptr && holder->role == Role::kMember;
}

// A tenth at a time, so that the scan is rare.
void MailDirectory::evict_idle() {
  std::vector<std::pair<std::uint64_t, AgentId>> idle;
  for (const auto& [agent, known] : entries_)
    if (!known.capabilities && !has_mail_(agent) && !is_connected(agent))
      idle.emplace_back(known.last_used, agent);
  std::ranges::sort(idle);
  idle.resize(std::min(idle.size(), limits::kMailboxes / 10));
  for (const auto& [used, agent] : idle) forget(agent);
}

void MailDirectory::store() {
  if (!storing_ || changed_.empty() || !step_.writable()) return;
  const auto change_of = [this](const AgentId& agent) -> std::optional<Change> {
    const Key key = mailbox_key(agent);
    std::optional<Register> value;
    if (const auto entry = entries_.find(agent); entry != entries_.end())
      value = directory_value(entry->second.member);
    if (value == register_of(ledger_.find(key).get())) return std::nullopt;
    return Change{key, ledger_.system_record(std::move(value), {})};
  };
  ledger_.commit_in_chunks(std::exchange(changed_, {}), change_of);
}

void MailDirectory::restore(const AgentId& agent, const Record& record) {
  storing_ = restored_ = true;
  entries_[agent].member = register_of(&record) == directory_value(true);
  entries_[agent].last_present = step_.now();
}

void MailDirectory::on_clear() {
  storing_ = false;
  changed_.clear();
  std::erase_if(entries_, [this](const auto& entry) { return !is_connected(entry.first); });
  for (auto& [agent, known] : entries_) {
    known.capabilities.reset();
    changed_.insert(agent);
  }
}

}  // namespace waggle::coord
