#include "ops/queries/waits.h"

#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limits.h"
#include "features/claims/claim_record.h"
#include "features/mail/limits.h"
#include "features/mail/mail.h"
#include "features/tasks/task.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "protocol/keys/decision_keys.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kNamedTasksMax = 10;

Status check_wait_time(std::int64_t millis) {
  if (millis >= 0 && millis <= limits::kWaitMillisMax) return {};
  return wrong(
      fmt::format(R"("wait": expected at most {})", duration_text(limits::kWaitMillisMax)));
}

// Text that is not JSON is shown as a string.
Json stored_json(const Record& record) {
  const std::optional<Register> stored = register_of(&record);
  if (!stored) return {};
  Result<Json> parsed = parse_json(stored->bytes);
  return parsed ? *std::move(parsed) : Json(stored->bytes);
}

Json message_json(const Change& change) {
  const StoredMessage message = stored_message(change.key, *change.record);
  Json out;
  out.set("message_id", message.id).set("from", message.from.value());
  out.set("body", stored_json(*change.record));
  if (!message.reply_to.empty()) out.set("reply_to", message.reply_to);
  if (message.broadcast) out.set("broadcast", true);
  if (!message.sent_to.empty()) out.set("sent_to", message.sent_to.value());
  if (message.deliveries != 0) out.set("deliveries", message.deliveries);
  out.set("revision", change.record->version.value());
  out.set("sent_at", wall_text(change.record->commit_wall_millis));
  if (message.expires_wall_millis != 0)
    out.set("expires_at", wall_text(message.expires_wall_millis));
  return out;
}

Json ended_task_json(const Change& change) {
  const Arguments task(stored_json(*change.record));
  Json out;
  out.set("id", task_id_of(change.key.value())).set("state", task.text("state"));
  if (const Json* result = task.find("result")) out.set("result", *result);
  const Json* failures = task.find("failures");
  if (task.text("state") == "dead" && failures != nullptr && failures->array() != nullptr &&
      !failures->array()->empty())
    out.set("why", Arguments(failures->array()->back()).text("why"));
  const Metadata& metadata = change.record->metadata;
  if (const auto blocker = metadata.find("blocked_by"); blocker != metadata.end())
    out.set("blocked_by", blocker->second);
  if (metadata.contains("state")) out.set("state", metadata_text(metadata, "state"));
  if (const Result<Amount> spent = parse_amount(metadata_text(metadata, "spent")))
    out.set("spent", amount_json(*spent));
  return out;
}

std::vector<std::string> open_tasks(const std::vector<std::string>& ids,
                                    const QueryResult& result) {
  std::set<std::string_view> seen;
  for (const Change& change : result.changes) seen.insert(task_id_of(change.key.value()));
  std::vector<std::string> open;
  for (const std::string& id : ids)
    if (seen.insert(id).second) open.push_back(id);
  return open;
}

std::uint64_t unread_count(const QueryResult& result) {
  return result.counters.empty() ? 0 : result.counters.front().count;
}

}  // namespace

Result<AwaitQuery> task_wait_query(std::vector<std::string> ids, std::int64_t wait_millis) {
  if (ids.empty() || ids.size() > limits::kTasksPerWait)
    return wrong(
        fmt::format("expected 1 to {} task ids, got {}", limits::kTasksPerWait, ids.size()));
  if (Status valid = check_wait_time(wait_millis); !valid) return std::unexpected(valid.error());
  AwaitQuery query{.subject = AwaitSubject::kTasks, .wait_millis = wait_millis};
  std::set<std::string> seen;
  for (std::string& id : ids) {
    if (Status valid = check_task_id(id); !valid) return std::unexpected(valid.error());
    if (seen.insert(id).second) query.tasks.push_back(std::move(id));
  }
  return query;
}

Status check_mail_query(const AwaitQuery& query) {
  if (query.limit > limits::kMessagesPerCall)
    return wrong(fmt::format(R"("limit": expected at most {})", limits::kMessagesPerCall));
  if (query.after.value() > limits::kNumberMax)
    return wrong(R"("after": expected the revision of a message)");
  for (const Status& valid : {check_wait_time(query.wait_millis),
                              query.mailbox.empty() ? Status() : check_mailbox_name(query.mailbox),
                              query.reply_to.empty() ? Status() : check_message_id(query.reply_to)})
    if (!valid) return valid;
  return {};
}

std::vector<Change> in_given_order(const std::vector<std::string>& ids, const QueryResult& result) {
  std::map<std::string_view, const Change*> by_id;
  for (const Change& change : result.changes)
    by_id.emplace(task_id_of(change.key.value()), &change);
  std::vector<Change> ordered;
  for (const std::string& id : ids)
    if (const auto found = by_id.extract(id)) ordered.push_back(*found.mapped());
  return ordered;
}

std::string open_tasks_text(const std::vector<std::string>& ids, const QueryResult& result) {
  std::vector<std::string> open = open_tasks(ids, result);
  if (const std::size_t count = open.size(); count > kNamedTasksMax) {
    open.resize(kNamedTasksMax);
    open.push_back(fmt::format("and {} more", count - kNamedTasksMax));
  }
  return fmt::format("the wait ended while these tasks were still open: {}", fmt::join(open, ", "));
}

Reply task_wait_reply(Json body, const Arguments& arguments, const QueryResult& result) {
  const std::vector<std::string> ids = arguments.texts("task_id");
  Json::Array tasks;
  bool all_done = result.code == Code::kCommitted;
  for (const Change& change : in_given_order(ids, result)) {
    tasks.push_back(ended_task_json(change));
    all_done = all_done && *tasks.back().find("state") == Json("done");
  }
  body.set("tasks", std::move(tasks)).set("all_done", all_done);
  if (result.code == Code::kCommitted) return {std::move(body)};
  const std::vector<std::string> open = open_tasks(ids, result);
  std::string text = open_tasks_text(ids, result);
  body.set("pending", Json::Array(open.begin(), open.end()));
  body.set("ok", false).set("code", to_text(result.code)).set("text", text);
  return {std::move(body), result.code, std::move(text)};
}

Reply inbox_reply(Json body, const Arguments& /*arguments*/, const QueryResult& result) {
  Json::Array ids;
  for (const Change& change : result.changes)
    ids.emplace_back(change.key.value().substr(kProposalKeys.size()));
  body.set("awaited_votes", std::move(ids)).set("unread", unread_count(result));
  return {std::move(body)};
}

Reply messages_reply(Json body, const Arguments& /*arguments*/, const QueryResult& result) {
  Json::Array messages;
  for (const Change& change : result.changes) messages.push_back(message_json(change));
  body.set("messages", std::move(messages))
      .set("more", result.more)
      .set("unread", unread_count(result));
  return {std::move(body)};
}

void add_delivery(Json& out, const Arguments& arguments, const Outcome& outcome) {
  out.set("message_id", arguments.text("message_id"));
  if (exit_code(outcome.code) == 0)
    out.set("recipients", recipient_count(outcome.recipients, outcome.changed));
}

}  // namespace waggle::cli
