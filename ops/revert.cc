#include "ops/revert.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "consensus/own_keys.h"
#include "ops/queries/history.h"
#include "ops/queries/state_diff.h"
#include "ops/whole_values.h"

namespace waggle::cli {
namespace {

struct Undo {
  Revision before;                    // the version to restore; 0 deletes the key
  Revision current{};                 // 0 if the key is deleted
  std::string obstacle{};             // why it must be skipped
  std::optional<Revision> foreign{};  // what another writer's last change left
};
using UndoPlan = std::map<Key, Undo>;

void plan_undo(const LogOperation& operation, const AgentId& agent, UndoPlan& plan) {
  const bool own = operation.origin.agent == agent;
  if (!own && !plan.contains(operation.key)) return;
  Undo& undo = plan.try_emplace(operation.key, Undo{operation.parent}).first->second;
  undo.current = operation.deleted ? Revision() : operation.revision;
  if (is_own_key(operation.key.value())) {
    undo.obstacle = "tasks and proposals cannot be reverted";
  } else if (operation.verb == "purge") {
    undo.obstacle = "its history was purged";
  } else if (!own && operation.verb != "expire") {
    undo.foreign = undo.current;
    undo.obstacle = fmt::format("changed by {} at revision {}", operation.origin.agent.value(),
                                operation.revision.value());
  }
}

// A change that only brought back the original value, such as an earlier revert, is no obstacle.
Status accept_earlier_reverts(ClientExecutor& executor, UndoPlan& plan) {
  std::vector<KeyVersion> pairs;
  for (const auto& [key, undo] : plan)
    if (undo.foreign)
      pairs.insert(pairs.end(), {KeyVersion{key, undo.before}, KeyVersion{key, *undo.foreign}});
  RecordPtr original;
  return each_version(executor, pairs, [&](std::size_t i, const RecordPtr& record) -> Status {
    if (pairs[i].version && (!record || !record->live()))
      return std::unexpected(version_gone(pairs[i]));
    if (i % 2 == 0) {
      original = record;
    } else if (shows_same_value({original, record})) {
      Undo& undo = plan.at(pairs[i].key);
      undo = {pairs[i].version, undo.current};
    }
    return {};
  });
}

// A refusal becomes the undo's obstacle.
Status commit_undo(ClientExecutor& executor, const Key& key, const Record* old, Undo& undo) {
  Entry entry = old != nullptr && old->live() ? overwrite_entry(key, *old->value, old->metadata)
                                              : Entry{key, {}, DeleteOp{}, {}};
  entry.expect = ExpectVersion{undo.current};
  const Result<Reply> reply = commit_overwrite(executor, std::move(entry));
  if (!reply && reply.error().code != Code::kRejected && reply.error().code != Code::kDenied)
    return failed(reply.error().code,
                  fmt::format("the revert stopped at '{}'; run it again to finish: {}", key.value(),
                              reply.error().text));
  if (!reply || !reply->ok()) undo.obstacle = reply ? reply->message : reply.error().text;
  return {};
}

Status commit_plan(ClientExecutor& executor, UndoPlan& plan) {
  std::vector<KeyVersion> wanted;
  for (const auto& [key, undo] : plan)
    if (undo.obstacle.empty()) wanted.push_back({key, undo.before});
  std::ranges::stable_sort(wanted, {}, &KeyVersion::version);
  // Fetch everything first: the new commits can push old versions out of the log.
  std::vector<RecordPtr> records;
  Status done =
      each_version_with_shares(executor, wanted, [&](std::size_t, const RecordPtr& record) {
        records.push_back(record);
        return Status();
      });
  for (std::size_t i = 0; done && i < wanted.size(); ++i) {
    Undo& undo = plan.at(wanted[i].key);
    if (undo.before && !records[i])
      undo.obstacle = version_gone(wanted[i]).text;
    else
      done = commit_undo(executor, wanted[i].key, records[i].get(), undo);
  }
  return done;
}

Reply revert_reply(const UndoPlan& plan, bool dry_run) {
  Json::Array reverted;
  Json::Array skipped;
  for (const auto& [key, undo] : plan) {
    Json item = Json::object({{"key", key.value()}});
    if (undo.obstacle.empty())
      reverted.push_back(item.set("action", undo.before ? "restore" : "delete")
                             .set("version", undo.before.value()));
    else
      skipped.push_back(item.set("reason", undo.obstacle));
  }
  Reply reply{};
  if (!skipped.empty() && !dry_run)
    reply = {{},
             Code::kConflict,
             fmt::format("{} of {} keys were skipped", skipped.size(), plan.size())};
  reply.body.set("dry_run", dry_run)
      .set("reverted", std::move(reverted))
      .set("skipped", std::move(skipped));
  return reply;
}

}  // namespace

Result<Reply> call_revert(ClientExecutor& executor, const Request& request) {
  const AgentId agent(request.arguments.text("by"));
  Arguments everyone = request.arguments;
  everyone.erase("by");
  UndoPlan plan;
  const auto read =
      read_log(executor, everyone, 0, [&](const std::vector<LogOperation>& operations) {
        for (const LogOperation& operation : operations) plan_undo(operation, agent, plan);
        return true;
      });
  if (!read) return std::unexpected(read.error());
  if (const Status compared = accept_earlier_reverts(executor, plan); !compared)
    return std::unexpected(compared.error());
  std::erase_if(plan, [](const auto& item) {
    return item.second.obstacle.empty() && item.second.before == item.second.current;
  });
  const bool dry_run = request.arguments.flag("dry_run");
  if (!dry_run)
    if (const Status done = commit_plan(executor, plan); !done)
      return std::unexpected(done.error());
  return revert_reply(plan, dry_run);
}

}  // namespace waggle::cli
