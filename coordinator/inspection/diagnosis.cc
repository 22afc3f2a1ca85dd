#include "coordinator/inspection/diagnosis.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/shell_word.h"
#include "base/text.h"
#include "coordinator/admission/claim_rights.h"
#include "features/claims/claim_record.h"
#include "features/mail/mail.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kFindingsBytes = std::size_t{32} << 10;
constexpr std::size_t kMaxFacts = 8;
constexpr std::size_t kNamesInSentence = 3;
constexpr std::int64_t kDefaultStallMillis = 30'000;
// The first task of its kind gets this many times the minimum age.
constexpr std::int64_t kUnknownTaskFactor = 10;

constexpr std::array kCauseNames = {
    "limit_reached",  "deadlock",         "crashed_worker",     "frozen_worker",
    "stalled_holder", "refused_requests", "failing_task",       "delayed_task",
    "missing_reply",  "standstill",       "dead_dependency",    "missing_capability",
    "no_worker",      "starved_task",     "full_group",         "paused_group",
    "used_budget",    "parked_conflict",  "missing_voters",     "missing_offers",
    "round_timeouts", "failing_rounds",   "unapplied_proposal", "unread_mail",
    "dead_task",      "claim_wait",       "task_wait"};
static_assert(kCauseNames.size() == static_cast<std::size_t>(Cause::kTaskWait) + 1);

Json things_json(const Things& things) {
  Json::Array items;
  for (const Things::Thing& thing : things.named)
    append(items, {{"type", text(thing.type)}, {"name", text(thing.name)}});
  return {std::move(items)};
}

Json finding_json(const Finding& finding, std::int64_t wall_millis) {
  const std::int64_t since = std::min(finding.since_wall_millis, wall_millis);
  return {Document{{"cause", text(kCauseNames.at(static_cast<std::size_t>(finding.cause)))},
                   {"text", text(finding.text)},
                   {"blocked", things_json(finding.blocked)},
                   {"blocked_count", count(finding.blocked.count)},
                   {"on", things_json(finding.on)},
                   {"since_ms", json_number(since)},
                   {"age_ms", json_number(wall_millis - since)},
                   {"advice", text(finding.advice)},
                   {"commands", json_texts(finding.commands)}}};
}

void describe_key(Diagnosis& diagnosis) {
  const Swarm& swarm = diagnosis.context.swarm;
  const Key key(diagnosis.subject);
  const RecordPtr record = swarm.ledger.find(key);
  if (record && record->live() && !is_task_key(key.value()) &&
      swarm.filter.may_read(*diagnosis.context.reader.rights, key, record.get()))
    diagnosis.describe("key", fmt::format("Key {} is at version {}.", quoted_name(key.value()),
                                          record->version.value()));
}

void describe_agent(Diagnosis& diagnosis) {
  const AgentId name(diagnosis.subject);
  const std::optional<AgentCondition> found = diagnosis.context.swarm.lost_agents.find(name);
  const bool has_profile =
      check_agent_id(name.value()) && readable_profile(diagnosis.context, name);
  if (!found && !has_profile) return;
  std::string state = "is not connected";
  if (found) state = found->connected ? "has a session" : "disappeared without leaving";
  diagnosis.describe("agent", fmt::format("Agent {} {}.", quoted_name(name.value()), state));
}

void find_reached_limit(Diagnosis& diagnosis) {
  const Context& context = diagnosis.context;
  const Ledger& ledger = context.swarm.ledger;
  if (!ledger.capacity().is_short()) return;
  // It concerns only a subject that has something to finish.
  if (!diagnosis.subject.empty() && diagnosis.graph.nodes().empty()) return;
  Finding finding{Cause::kLimitReached,
                  std::max(context.swarm.activity.last_commit(),
                           context.step.wall_millis() - context.step.uptime().count)};
  finding.blocked.add("key", "*");
  std::string reason =
      context.step.writable() ? ledger.state_full_text() : context.step.read_only_reason();
  if (!context.reader.rights->everything(Act::kRead)) reason = "there is no room";
  finding.text = fmt::format("Writes that add data are deferred: {}.", reason);
  finding.advice = "Make room, or raise the limit.";
  finding.commands = {diagnosis.command("health")};
  diagnosis.add(std::move(finding));
}

}  // namespace

void Things::add(std::string_view type, std::string_view name) {
  const auto same = [&](const Thing& thing) { return thing.type == type && thing.name == name; };
  if (named.size() < kNamed && std::ranges::any_of(named, same)) return;
  if (++count <= kNamed) named.push_back({type, std::string(name)});
}

void Things::add_claimed(std::string_view pattern) {
  if (is_task_key(pattern)) return add("task", task_id_of(pattern));
  add("claim", pattern);
}

std::string Things::listed() const {
  const std::size_t shown = std::min(named.size(), kNamesInSentence);
  std::string list;
  for (std::size_t i = 0; i < shown; ++i) {
    if (i > 0) list += i + 1 == count ? " and " : ", ";
    list += quoted_name(named[i].name);
  }
  return count > shown ? fmt::format("{} and {} more", list, count - shown) : list;
}

bool Diagnosis::has_lasted(std::int64_t since_wall_millis, std::int64_t enough) {
  if (age(since_wall_millis) >= std::min(min_age_millis, enough)) return true;
  ++short_waits_;
  return false;
}

std::int64_t Diagnosis::age(std::int64_t since_wall_millis) const {
  return std::max<std::int64_t>(context.step.wall_millis() - since_wall_millis, 0);
}

std::int64_t Diagnosis::stall_millis() const {
  return min_age_millis > 0 ? min_age_millis : kDefaultStallMillis;
}

std::int64_t Diagnosis::patience(std::string_view pattern, std::int64_t min_age) const {
  const Activity& activity = context.swarm.activity;
  if (const std::optional<std::int64_t> usual = activity.usual_millis(pattern))
    return std::max(min_age, kUsualFactor * *usual);
  return is_task_key(pattern) ? kUnknownTaskFactor * min_age : min_age;
}

bool Diagnosis::may_see_refusals(const AgentId& agent) const {
  const Session& reader = context.reader;
  if (!is_reserved_agent(agent) && same_owner(actor_of(reader), agent)) return true;
  return reader.rights->everything(Act::kRead) &&
         (!is_mail_key(context.swarm.activity.refusals().at(agent).key) ||
          may_open_mailbox(reader, agent));
}

void Diagnosis::add_names(Things& things, const Claim& claim) const {
  for (const std::string& name : names_in_rules(claim))
    things.add_claimed(may_see_claim(context, name) ? name : claim.pattern);
}

std::string Diagnosis::quoted_claim(const Claim& claim) const {
  if (claim.paths.empty()) return quoted_name(claim.pattern);
  Things paths;
  add_names(paths, claim);
  return paths.listed();
}

void Diagnosis::add_release(Finding& finding, const Claim& claim) const {
  const Session& reader = context.reader;
  // Without a key, a command may release any claim.
  if ((reader.who != nullptr && !may_use_token(reader, claim)) || !may_claim(reader, claim)) return;
  finding.commands.push_back(
      command("claim release", claim.pattern, fmt::format("--token {}", claim.token.value())));
  if (!is_task_key(claim.pattern) &&
      checkpoint_of(context.swarm.ledger.find(claim_key(claim.pattern)).get()))
    finding.advice +=
        fmt::format(" Releasing {} discards its checkpoint.", quoted_name(claim.pattern));
}

bool Diagnosis::admit(Cause cause) {
  if (findings_[cause].size() < kPerCause) return true;
  ++omitted_;
  return false;
}

void Diagnosis::add(Finding finding) {
  // No shell can pass a NUL byte.
  std::erase_if(finding.commands, [](const std::string& one) { return one.contains("\\000"); });
  if (admit(finding.cause)) findings_[finding.cause].push_back(std::move(finding));
}

void Diagnosis::add_fact(std::string sentence) {
  if (facts_.size() < kMaxFacts) return facts_.push_back(std::move(sentence));
  facts_.back() = fmt::format("{} more facts are not shown.", ++omitted_facts_ + 1);
}

bool Diagnosis::exceeds(std::size_t work, std::size_t bound) {
  incomplete_ = incomplete_ || work > bound;
  return work > bound;
}

void Diagnosis::describe(std::string_view type, std::string_view sentence) {
  append(descriptions_, {{"type", text(type)}, {"text", text(sentence)}});
}

std::int64_t Diagnosis::changed_at(const Key& key) const {
  const RecordPtr record = context.swarm.ledger.find(key);
  return record ? record->commit_wall_millis : 0;
}

std::string Diagnosis::command(std::string_view verb, std::string_view operand,
                               std::string_view options) const {
  std::string line = "waggle ";
  if (const std::string& swarm = context.reader.swarm.value(); swarm != "default")
    line += shell_option("--swarm", swarm) + ' ';
  line += verb;
  const bool like_option = operand.starts_with('-');
  if (!operand.empty() && !like_option) line += ' ' + shell_word(operand);
  if (!options.empty()) line += fmt::format(" {}", options);
  return like_option ? line + " -- " + shell_word(operand) : line;
}

bool Diagnosis::awaits_return(Millis grace) {
  const bool waits = context.step.restarted_within(context.swarm.ledger.id(), grace);
  rejoining_ = rejoining_ || waits;
  return waits;
}

Result<Document> Diagnosis::answer() const {
  // Every cause gets its first finding before any gets its second.
  std::map<Cause, Json::Array> kept;
  std::size_t bytes = 0;
  std::size_t omitted = omitted_;
  for (std::size_t rank = 0; rank < kPerCause; ++rank) {
    for (const auto& [cause, findings] : findings_) {
      if (rank >= findings.size()) continue;
      Json item = finding_json(findings[rank], context.step.wall_millis());
      if (const std::size_t size = to_json(item).size(); bytes + size <= kFindingsBytes) {
        bytes += size;
        kept[cause].push_back(std::move(item));
      } else {
        ++omitted;
      }
    }
  }
  Json::Array items;
  for (const auto& [cause, some] : kept) items.insert(items.end(), some.begin(), some.end());
  // What the reader may not see gets the same answer as what does not exist.
  if (!subject.empty() && descriptions_.empty() && items.empty() && oldest.empty() &&
      facts_.empty() && omitted + short_waits_ == 0)
    return failed(Code::kNotFound, fmt::format("there is no task, key or agent {} in swarm '{}'",
                                               quoted_name(subject), context.reader.swarm.value()));
  Document document{{"findings", {std::move(items)}},
                    {"omitted", count(omitted)},
                    {"short_waits", count(short_waits_)},
                    {"progress", text(progress)}};
  if (!summary.empty()) document["summary"] = text(summary);
  if (!oldest.empty()) document["oldest"] = json_texts(oldest);
  if (!context.reader.rights->everything(Act::kRead)) document["restricted"] = true;
  if (!facts_.empty()) document["facts"] = json_texts(facts_);
  if (incomplete_) document["incomplete"] = true;
  if (rejoining_) document["rejoining"] = true;
  if (!subject.empty()) document["subject"] = {descriptions_};
  return document;
}

std::string tasks_text(const Things& tasks, std::string_view one, std::string_view many) {
  return tasks.count == 1 ? fmt::format("Task {} {}", tasks.listed(), one)
                          : fmt::format("Tasks {} {}", tasks.listed(), many);
}

std::string quoted_name(std::string_view name) {
  return fmt::format("'{}'", printable(name, 80));
}

std::string shell_option(std::string_view flag, std::string_view value) {
  return fmt::format("{}{}{}", flag, value.starts_with('-') ? '=' : ' ', shell_word(value));
}

std::string time_left_text(std::int64_t millis) {
  const std::int64_t seconds = (std::max<std::int64_t>(millis, 0) + 999) / 1000;
  if (seconds < 120) return fmt::format("{} s", seconds);
  const std::int64_t minutes = (seconds + 59) / 60;
  return minutes < 120 ? fmt::format("{} min", minutes) : fmt::format("{} h", (minutes + 59) / 60);
}

std::string refusal_summary(const Diagnosis& diagnosis, const Activity::Refusals& refusals) {
  std::string_view text = refusals.error.text;
  // In a full swarm, find_reached_limit() gives the remedy that follows the semicolon.
  if (refusals.error.code == Code::kOverloaded &&
      diagnosis.context.swarm.ledger.capacity().is_short())
    text = text.substr(0, text.find(';'));
  return fmt::format("{}{}: {}", to_text(refusals.error.code),
                     refusals.key.empty() ? "" : " on " + quoted_name(refusals.key), text);
}

// `match` is the subject, and `after` the minimum age in milliseconds.
Result<Document> why(Context& context) {
  const Result<std::uint64_t> min_age = context.after_number();
  if (!min_age) return std::unexpected(min_age.error());
  Diagnosis diagnosis(context, static_cast<std::int64_t>(std::min<std::uint64_t>(
                                   *min_age, INT64_MAX / kUnknownTaskFactor)));
  // A swarm's tasks are too many for the graph, so a scan samples them. A subject's come from it.
  if (diagnosis.subject.empty()) {
    find_blocked_tasks(diagnosis);
    build_wait_graph(diagnosis);
  } else {
    describe_key(diagnosis);
    describe_agent(diagnosis);
    build_wait_graph(diagnosis);
    find_blocked_tasks(diagnosis);
  }
  find_reached_limit(diagnosis);
  find_blocked_claims(diagnosis);
  find_unread_mail(diagnosis);
  find_parked_conflicts(diagnosis);
  find_missing_voters(diagnosis);
  find_unapplied_proposals(diagnosis);
  find_blocked_rounds(diagnosis);
  find_stalled_waits(diagnosis);
  return diagnosis.answer();
}

}  // namespace waggle::coord::inspection
