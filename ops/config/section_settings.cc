#include "ops/config/section_settings.h"

#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "consensus/ballot.h"
#include "consensus/limits.h"
#include "coordinator/schedules/cron.h"
#include "features/time_zones/time_zone.h"
#include "ops/builders.h"
#include "ops/config/config_value.h"
#include "ops/input/durations.h"
#include "ops/input/nearest.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

bool is_word(const RawValue& raw, std::string_view word) {
  const auto* text = std::get_if<std::string>(&raw.value);
  return text != nullptr && *text == word;
}

// A guard that is set to false is not inherited.
Status store_guard(const RawValue& raw, bool& guard, bool& waived) {
  Status stored = store_switch(raw, guard);
  waived = !guard;
  return stored;
}

Status as_vote(const RawValue& raw, std::uint32_t& permille) {
  if (store_choice(raw, permille, {"simple", "supermajority", "strong", "unanimous"},
                   {510U, 660U, 750U, 1000U}))
    return {};
  const std::optional<double> share = as_share(raw);
  if (!(share && *share > 0.5 && *share <= 1))
    return expected_but("a fraction above 0.5, or simple, supermajority, strong or unanimous", raw);
  permille = to_thousandths(*share);
  return {};
}

Status as_voters(const RawValue& raw, std::set<AgentId>& voters) {
  const auto* list = std::get_if<std::vector<std::string>>(&raw.value);
  if (list == nullptr || list->empty())
    return expected_but("a list of agents such as [\"ada\", \"bob\"]", raw);
  for (const std::string& name : *list) {
    if (const Status shape = check_agent_id(name); !shape) return shape;
    voters.insert(AgentId(name));
  }
  return {};
}

Status set_strategy(Strategy& out, const RawValue& raw, const std::vector<std::string>& choices) {
  const auto* text = std::get_if<std::string>(&raw.value);
  // The names that real-time updates use.
  if (text != nullptr && *text == "last_write_wins") return store(strategy_of("lww"), out);
  if (text != nullptr && *text == "keep_old") return store(strategy_of("keep"), out);
  std::string choice;
  if (const Status status = as_choice(raw, choices, choice); !status) return status;
  return store(strategy_of(choice), out);
}

Status set_prefix(Policy& policy, const RawValue& raw) {
  Result<std::string> prefix = as_text(raw, "a key prefix such as \"plan/\"");
  if (!prefix) return std::unexpected(prefix.error());
  prefix = policy_prefix(*prefix);
  if (!prefix) return std::unexpected(prefix.error());
  policy.prefix = *std::move(prefix);
  return {};
}

const PolicySetting kPolicySettings[] = {
    {"prefix", "\"plan/\"",
     "Key prefix that the policy applies to; the longest match wins. \"plan/*\" means the same\n"
     "as \"plan/\", and \"\" matches all keys. A policy inherits `schema`, `vote`, `voters`,\n"
     "`signed` and `sealed` from shorter prefixes, unless it sets them itself.",
     set_prefix},
    {"class", "\"durable\"",
     "\"durable\" or \"ephemeral\". Ephemeral keys, for data such as presence, stay in memory\n"
     "and are deleted when the writer's session ends or after `time_to_live`.",
     [](Policy& policy, const RawValue& raw) {
       return store_choice(raw, policy.ephemeral, {"durable", "ephemeral"}, {false, true});
     }},
    {"type", "\"register\"",
     "Required value type, such as \"register\", \"counter\", \"set\", \"map\" or\n"
     "\"shared-text\". Default: the first write sets the type.",
     [](Policy& policy, const RawValue& raw) -> Status {
       std::vector<std::string> names;
       for (const ValueType type : kValueTypes) names.emplace_back(to_text(type));
       std::string choice;
       const Status status = as_choice(raw, names, choice);
       if (status) policy.type = value_type_of(choice);
       return status;
     }},
    {"schema", R"('{"type": "object"}')",
     "JSON Schema (draft 2020-12 or 7) that every value must match: the schema itself as JSON\n"
     "text, or the name of its file, relative to this one. \"none\" drops an inherited schema.",
     [](Policy& policy, const RawValue& raw) -> Status {
       policy.waived.validation = is_word(raw, "none");
       if (policy.waived.validation) return {};
       const Result<std::string> text = as_text(raw, "a file name, or a JSON Schema in quotes");
       if (!text) return std::unexpected(text.error());
       return store(JsonSchema::compile(*text), policy.schema);
     }},
    {"check_formats", "false",
     "For `schema`: check strings whose `format` is date, date-time, email, uri or uuid.",
     [](Policy& policy, const RawValue& raw) -> Status {
       bool check = false;
       if (Status read = store_switch(raw, check); !read || !check) return read;
       if (!policy.schema) return failed(Code::kRejected, "this policy has no `schema` to check");
       return store(JsonSchema::compile(policy.schema->text(), check), policy.schema);
     }},
    {"strategy", "\"lww\"",
     "How concurrent values are resolved: \"lww\" (last write wins), \"fww\" (first write\n"
     "wins), \"crdt\" (join JSON: numbers by maximum, arrays by union, objects by field),\n"
     "\"keep\" (keep the current value), \"merge\" (three-way merge of JSON or text) or\n"
     "\"manual\" (a person decides). Sync rounds also support \"quorum\" (the value that enough\n"
     "members hold) and \"vector\" (the causally latest offer). Default: \"lww\", or \"merge\"\n"
     "under \"~tree/\".",
     [](Policy& policy, const RawValue& raw) {
       return set_strategy(policy.strategy, raw,
                           {"lww", "fww", "keep", "merge", "manual", "quorum", "vector", "crdt"});
     }},
    {"otherwise", "\"keep\"",
     "Fallback if the strategy cannot decide: one strategy, or two such as [\"merge\",\n"
     "\"manual\"].",
     [](Policy& policy, const RawValue& raw) -> Status {
       const std::vector<std::string> choices = {"lww",    "fww",    "keep", "merge",
                                                 "manual", "vector", "crdt"};
       const auto* list = std::get_if<std::vector<std::string>>(&raw.value);
       if (list == nullptr) return set_strategy(policy.otherwise, raw, choices);
       if (list->empty() || list->size() > 2)
         return expected_but("one strategy or a list of two", raw);
       if (const Status set = set_strategy(policy.otherwise, {list->front(), raw.found}, choices);
           !set)
         return set;
       return list->size() < 2 ? Status()
                               : set_strategy(policy.at_last, {list->back(), raw.found}, choices);
     }},
    {"quorum", "\"51%\"",
     "For \"quorum\": fraction of the members that must agree, above one half. Write \"51%\" or\n"
     "0.51.",
     [](Policy& policy, const RawValue& raw) -> Status {
       const std::optional<double> share = as_share(raw);
       if (!share || *share <= 0.5 || *share > 1)
         return expected_but("a fraction above one half, such as 0.51 or \"51%\"", raw);
       policy.quorum.permille = to_thousandths(*share);
       return {};
     }},
    {"timeout", "\"10s\"", "Default timeout for sync rounds on these keys.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 1, 600 * kConfigSecond), policy.timeout_millis.emplace());
     }},
    {"priority", "\"normal\"",
     "Priority of queued sync rounds: \"normal\", \"high\" or \"critical\".",
     [](Policy& policy, const RawValue& raw) -> Status {
       return store(as_priority(raw), policy.priority);
     }},
    {"coverage", "\"0%\"",
     "For \"quorum\": fraction of the votes that must respond. Below it, `otherwise` applies.",
     [](Policy& policy, const RawValue& raw) -> Status {
       const std::optional<double> share = as_share(raw);
       if (!share || *share < 0 || *share > 1)
         return expected_but("a fraction, such as 0.5 or \"50%\"", raw);
       policy.coverage_permille = to_thousandths(*share);
       return {};
     }},
    {"amend", "\"0s\"",
     "How long after a sync round a late response may still change its result, provided that\n"
     "the key has not been written since.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 0, 24 * kConfigHour), policy.amend_millis);
     }},
    {"weights", "[\"queen=3\"]",
     "For \"quorum\": vote weights by agent. Unlisted agents have weight 1.",
     [](Policy& policy, const RawValue& raw) -> Status {
       const auto* list = std::get_if<std::vector<std::string>>(&raw.value);
       if (list == nullptr) return expected_but("a list such as [\"queen=3\"]", raw);
       for (const std::string& pair : *list) {
         const std::size_t equals = pair.rfind('=');
         const auto votes = parse_number<std::uint32_t>(pair.substr(equals + 1));
         if (equals == std::string::npos || equals == 0 || !votes || *votes > 1'000'000)
           return expected_but("agents with weights up to 1000000, such as [\"queen=3\"]", raw);
         policy.weights[pair.substr(0, equals)] = *votes;
       }
       return {};
     }},
    {"conflict_window", "\"0s\"",
     "For \"lww\" and \"fww\": if timestamps differ by no more than this, `otherwise` applies.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 0, 24 * kConfigHour), policy.conflict_window_millis);
     }},
    {"merge_text", "\"line\"",
     "For \"merge\": compare text by \"line\", \"token\" or \"character\". By character, edits\n"
     "of one line are both kept. Strings inside JSON are not merged.",
     [](Policy& policy, const RawValue& raw) {
       return store_choice(raw, policy.merging.unit, {"line", "token", "character"},
                           {TextUnit::kLine, TextUnit::kToken, TextUnit::kCharacter});
     }},
    {"merge_favor", "\"otherwise\"",
     "For \"merge\": how overlapping changes are resolved. \"otherwise\" uses the fallback\n"
     "strategy, \"ours\" keeps the current value, and \"theirs\" takes the incoming write.\n"
     "\"union\" keeps both for text and arrays and uses the fallback for the rest.",
     [](Policy& policy, const RawValue& raw) -> Status {
       std::string choice;
       const Status status = as_choice(raw, {"otherwise", "ours", "theirs", "union"}, choice);
       if (!status) return status;
       policy.merging.unite = choice == "union";
       policy.merging.favor = choice == "ours"     ? MergeFavor::kOurs
                              : choice == "theirs" ? MergeFavor::kTheirs
                                                   : MergeFavor::kNone;
       return {};
     }},
    {"merge_sums", "false",
     "For \"merge\": add up concurrent changes to a JSON integer. Unsuitable for ids, ports or\n"
     "timestamps.",
     [](Policy& policy, const RawValue& raw) {
       return store_switch(raw, policy.merging.additive_numbers);
     }},
    {"merge_keys", "[\"/tasks=id\"]",
     "For \"merge\": the member that identifies the objects in an array, as POINTER=MEMBER.\n"
     "\"*\" matches any item: [\"/tasks=id\", \"/tasks/*/steps=name\"].",
     [](Policy& policy, const RawValue& raw) -> Status {
       constexpr std::string_view kWanted =
           "a list of POINTER=MEMBER entries, such as [\"/tasks=id\"]";
       const auto* list = std::get_if<std::vector<std::string>>(&raw.value);
       if (list == nullptr) return expected_but(kWanted, raw);
       for (const std::string& pair : *list) {
         const std::size_t equals = pair.rfind('=');
         if (equals == std::string::npos || equals + 1 == pair.size() || !pair.starts_with('/'))
           return expected_but(kWanted, raw);
         policy.merging.array_keys[pair.substr(0, equals)] = pair.substr(equals + 1);
       }
       return {};
     }},
    {"history", "16",
     "Number of earlier versions kept per key, 0 to 64. Default: 16 with \"merge\" or\n"
     "\"manual\", otherwise 0.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_whole(raw, 0, 64), policy.history);
     }},
    {"parked_for", "\"7d\"",
     "For \"manual\": how long a conflict waits before it is dismissed and the current value is\n"
     "kept.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 1, 24 * 365 * kConfigHour), policy.parked_millis.emplace());
     }},
    {"time_to_live", "\"24h\"", "Delete a key this long after its last write.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 1, 24 * 365 * kConfigHour), policy.live_millis.emplace());
     }},
    {"vote", "\"supermajority\"",
     "Allow writes only through proposals approved by this fraction of the voters: a number\n"
     "above 0.5, \"simple\" (0.51), \"supermajority\" (0.66), \"strong\" (0.75) or\n"
     "\"unanimous\". \"none\" drops an inherited vote.",
     [](Policy& policy, const RawValue& raw) {
       policy.waived.vote = is_word(raw, "none");
       return policy.waived.vote ? Status() : as_vote(raw, policy.vote_permille);
     }},
    {"voters", "[\"ada\", \"bob\"]",
     "For \"quorum\" and `vote`: the agents that vote, whether they are connected or not.\n"
     "Default: the inherited voters, or else \"all\", which means all members.",
     [](Policy& policy, const RawValue& raw) {
       policy.waived.voters = is_word(raw, "all");
       return policy.waived.voters ? Status() : as_voters(raw, policy.voters);
     }},
    {"min_voters", "0",
     "For \"quorum\": a round decides nothing while its roster has fewer voters.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_whole(raw, 0, limits::kSessions), policy.min_voters);
     }},
    {"claim_grace", "\"30s\"",
     "How long a claim on these keys survives the loss of its holder's session.",
     [](Policy& policy, const RawValue& raw) {
       return store(as_duration(raw, 0, 24 * kConfigHour), policy.claim_grace_millis);
     }},
    {"elements_max", "1000",
     "Maximum number of set elements, map fields, list items or text characters.",
     [](Policy& policy, const RawValue& raw) -> Status {
       const auto* number = std::get_if<std::int64_t>(&raw.value);
       if (number == nullptr || *number < 1) return expected_but("a number above 0", raw);
       policy.elements_max = static_cast<std::uint64_t>(*number);
       return {};
     }},
    {"compression", "\"auto\"",
     "Compression of values sent to readers: \"none\", \"lz4\", \"zstd\" or \"auto\". Applies\n"
     "from 512 bytes if it saves more than 30%, and can use the reader's version as a\n"
     "dictionary.",
     [](Policy& policy, const RawValue& raw) {
       return store_choice(raw, policy.packing, {"auto", "none", "lz4", "zstd"},
                           {Packing::kAuto, Packing::kNone, Packing::kLz4, Packing::kZstd});
     }},
    {"signed", "false",
     "Accept only registers signed by their writer; verify them with `waggle audit verify`.\n"
     "Requires a coordinator key and a strategy that does not merge.",
     [](Policy& policy, const RawValue& raw) {
       return store_guard(raw, policy.signed_writes, policy.waived.signed_writes);
     }},
    {"sealed", "false",
     "Accept only registers encrypted with a group key (see `waggle keys group`), which the\n"
     "coordinator cannot read. Requires a strategy that does not merge.",
     [](Policy& policy, const RawValue& raw) {
       return store_guard(raw, policy.sealed, policy.waived.sealed);
     }},
    {"detach", "false",
     "Keep registers of any size on disk only, and send agents their stubs. Requires the strategy\n"
     "lww, fww, keep or manual.",
     [](Policy& policy, const RawValue& raw) { return store_switch(raw, policy.detach); }},
    {"late_write", "\"conflict\"",
     "How to treat a write to an absent key from an agent that was offline for longer than\n"
     "tombstones are kept: \"conflict\" (the key may have been deleted) or \"apply\".",
     [](Policy& policy, const RawValue& raw) {
       return store_choice(raw, policy.late_write, {"conflict", "apply"},
                           {LateWrite::kConflict, LateWrite::kApply});
     }},
};

const RoleSetting kRoleSettings[] = {
    {"name", "\"expert\"", "Role name, as used in proposals and access rules.",
     [](NamedRole& role, const RawValue& raw) {
       return store(as_text(raw, "a name such as \"expert\""), role.name);
     }},
    {"agents", "[\"ada\", \"bob\"]", "Agents that have this role.",
     [](NamedRole& role, const RawValue& raw) { return as_voters(raw, role.role.agents); }},
    {"weight", "2.0",
     "Vote weight of each agent, up to 1000. An agent with several roles gets the largest.\n"
     "Default: 3 for \"primary-expert\", 2 for \"expert\", 1.5 for \"manager\", otherwise 1.",
     [](NamedRole& role, const RawValue& raw) -> Status {
       const auto* real = std::get_if<double>(&raw.value);
       const auto* whole = std::get_if<std::int64_t>(&raw.value);
       const double weight = real != nullptr    ? *real
                             : whole != nullptr ? static_cast<double>(*whole)
                                                : -1;
       if (!(weight >= 0 && weight <= limits::kVoteWeight))
         return expected_but("a number from 0 to 1000", raw);
       role.role.weight = to_thousandths(weight);
       return {};
     }},
};

Status set_schedule_keys(Schedule& schedule, const RawValue& raw) {
  if (const auto* one = std::get_if<std::string>(&raw.value)) {
    schedule.keys = {Key(*one)};
  } else if (const auto* list = std::get_if<std::vector<std::string>>(&raw.value)) {
    schedule.keys = std::vector<Key>(list->begin(), list->end());
  } else {
    return expected_but("a list of keys or globs", raw);
  }
  return {};
}

Status set_schedule_task(Schedule& schedule, const RawValue& raw) {
  if (const auto text = as_text(raw, "a table"); text && text->empty()) return {};
  if (raw.table.is_null()) return expected_but(R"(a table, such as { title = "report" })", raw);
  const Result<Json> task = with_task_durations(raw.table);
  if (!task) return to_status(task);
  schedule.task = task->canonical();
  return {};
}

const SectionSetting<Schedule> kScheduleSettings[] = {
    {"name", "\"metrics\"", "Name shown by `waggle schedule ls`. Required.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_text(raw, "a name"), schedule.name);
     }},
    {"swarm", "\"default\"", "Swarm of the rounds or tasks.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_text(raw, "a swarm name"), schedule.swarm);
     }},
    {"keys", "[\"*\"]", "Keys or globs to synchronize.", set_schedule_keys},
    {"every", "\"1m\"", "Interval between two due times. Give either this or `cron`.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_duration(raw, 1, 366 * 24 * kConfigHour), schedule.every_millis);
     }},
    {"cron", "\"\"", "Due times as a cron expression, such as \"30 9 * * mon-fri\" or \"@daily\".",
     [](Schedule& schedule, const RawValue& raw) {
       const Status read = store(as_text(raw, "a cron expression"), schedule.cron);
       std::string fields = schedule.cron;
       const std::string zone = Cron::take_zone(fields);
       return read && !fields.empty() ? to_status(Cron::parse(fields, zone.empty() ? "UTC" : zone))
                                      : read;
     }},
    {"time_zone", "\"UTC\"", "Time zone of `cron`, such as \"Europe/Berlin\".",
     [](Schedule& schedule, const RawValue& raw) {
       const Status read = store(as_text(raw, "a time zone"), schedule.time_zone);
       return read ? check_time_zone(schedule.time_zone) : read;
     }},
    {"task", "\"\"",
     "Task document to add instead of running a round, such as { title = \"report\" }.",
     set_schedule_task},
    {"overlap", "false", "Add the task even while an earlier one is open.",
     [](Schedule& schedule, const RawValue& raw) { return store_switch(raw, schedule.overlap); }},
    {"priority", "\"normal\"",
     "Queue order and timeout of each round: \"normal\" (5s), \"high\" (10s) or \"critical\" "
     "(30s).",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_priority(raw), schedule.priority);
     }},
    {"min_offers", "0",
     "Number of members that must offer within the timeout. Otherwise the run commits nothing.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_whole(raw, 0, limits::kSessions), schedule.min_offers);
     }},
};

RawValue raw_value_of(const Json& given) {
  RawValue raw{std::monostate(), given.dump()};
  std::int64_t whole = 0;
  if (given.text() != nullptr) raw.value = *given.text();
  if (given.boolean() != nullptr) raw.value = *given.boolean();
  if (given.is_number()) raw.value = parse_number<double>(given.number()->text).value_or(0);
  if (given.integer(whole)) raw.value = whole;
  if (given.array() == nullptr ||
      !std::ranges::all_of(*given.array(), [](const Json& item) { return item.text() != nullptr; }))
    return raw;
  auto& texts = raw.value.emplace<std::vector<std::string>>();
  for (const Json& item : *given.array()) texts.push_back(*item.text());
  return raw;
}

}  // namespace

Result<Policy> read_policy(const Json::Object& settings) {
  std::vector<std::string> names;
  Policy policy;
  policy.strategy_named = settings.contains("strategy");
  for (const PolicySetting& setting : kPolicySettings) {
    const auto given = settings.find(names.emplace_back(setting.name));
    if (given == settings.end()) continue;
    if (const Status set = setting.set(policy, raw_value_of(given->second)); !set)
      return failed(Code::kRejected, fmt::format("{}: {}", setting.name, set.error().text));
  }
  for (const auto& [name, value] : settings)
    if (!std::ranges::contains(names, name))
      return failed(Code::kRejected,
                    fmt::format("a policy has no setting '{}'{}", name, did_you_mean(name, names)));
  return policy;
}

std::span<const SectionSetting<Schedule>> schedule_settings() {
  return kScheduleSettings;
}

std::span<const RoleSetting> role_settings() {
  return kRoleSettings;
}

std::span<const PolicySetting> policy_settings() {
  return kPolicySettings;
}

}  // namespace waggle::cli
