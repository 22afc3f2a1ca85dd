#include "ops/history/revert.h"

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "ops/history/object_writes.h"
#include "ops/history/revert_dry_run.h"
#include "ops/history/revert_plan.h"
#include "ops/history/revert_shares.h"
#include "ops/history/transfer.h"
#include "ops/json/whole_values.h"
#include "protocol/keys/keyspace.h"

namespace waggle::cli {
namespace {

using CommitObject = std::function<Result<Reply>(const ObjectWrite&)>;

std::vector<ObjectWrite> undo_writes(const RevertPlan& plan) {
  std::vector<Entry> entries;
  for (const auto& [key, undo] : plan.keys) {
    if (!undo.obstacle.empty()) continue;
    entries.push_back(undo.old ? overwrite_entry(key, *undo.old->value, undo.old->metadata)
                               : Entry{key, {}, DeleteOp{}, {}});
    entries.back().expect = ExpectVersion{undo.current};
    // An object is removed only if it has not gained a key since the plan was made.
    const std::vector<Key> parts = object_keys(key);
    for (const Key& part : parts)
      if (!undo.old && key == parts.front() && !plan.keys.contains(part))
        entries.push_back({part, ExpectVersion{}, DeleteOp{}, {}});
  }
  return group_by_object(std::move(entries), plan.current);
}

// Rounds may still be changing the shares of the current version, so they are read last.
Result<Reply> commit_with_latest_shares(ClientExecutor& executor, const RevertPlan& plan,
                                        ObjectWrite object) {
  for (Entry& entry : object) {
    if (!std::holds_alternative<ReplaceOp>(entry.op)) continue;
    const Undo& undo = plan.keys.at(entry.key);
    if (undo.replaced) continue;
    const Result<RecordPtr> old =
        with_later_shares(executor, undo.old, {{entry.key, undo.current}});
    if (!old) return std::unexpected(old.error());
    entry.metadata = (*old)->metadata;
  }
  return commit_object(executor, object);
}

// Returns why the object cannot be written yet, or nothing once it is committed.
Result<std::string> commit_undo(const CommitObject& commit, const RevertPlan& plan,
                                const ObjectWrite& object) {
  for (const Entry& entry : object) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    const auto required =
        put != nullptr ? required_key(entry.key, {put->content, put->bytes}) : std::nullopt;
    const auto planned = required ? plan.keys.find(*required) : plan.keys.end();
    if (planned != plan.keys.end() && !planned->second.current && !planned->second.obstacle.empty())
      return fmt::format("it depends on '{}', which is skipped", required->value());
  }
  const Result<Reply> reply = commit(object);
  if (reply) return reply->ok() ? std::string() : reply->message;
  if (reply.error().code == Code::kRejected || reply.error().code == Code::kDenied)
    return reply.error().text;
  return failed(reply.error().code,
                fmt::format("the revert stopped at '{}'; run it again to finish: {}",
                            object.front().key.value(), reply.error().text));
}

// Commits the deletions and puts that depend on nothing else, and removes them from `objects`.
// Those that are refused stay, for commit_plan() to explain.
Status commit_plain_undos(ClientExecutor& executor, std::vector<ObjectWrite>& objects) {
  std::vector<Entry> plain;
  for (const ObjectWrite& object : objects) {
    const Entry& entry = object.front();
    const auto* put = std::get_if<PutOp>(&entry.op);
    if (!is_own_key(entry.key.value()) && !has_layout(entry.key.value()) &&
        (put != nullptr ? put->content < ContentType::kSealed
                        : std::holds_alternative<DeleteOp>(entry.op)))
      plain.push_back(entry);
  }
  std::set<Key> done;
  const Status sent = executor.commit_each(plain, [&](const Entry& entry, const Reply& reply) {
    if (reply.ok()) done.insert(entry.key);
  });
  std::erase_if(objects, [&](const ObjectWrite& one) { return done.contains(one.front().key); });
  if (sent || sent.error().code == Code::kRejected || sent.error().code == Code::kDenied) return {};
  return failed(sent.error().code,
                "the revert stopped; run it again to finish: " + sent.error().text);
}

// Undoing one move can depend on undoing another, so refused objects with several keys are tried
// again for as long as others succeed.
Status commit_plan(const CommitObject& commit, RevertPlan& plan, std::vector<ObjectWrite> objects) {
  for (bool progress = true; std::exchange(progress, false);) {
    std::vector<ObjectWrite> refused;
    for (ObjectWrite& object : objects) {
      const Result<std::string> obstacle = commit_undo(commit, plan, object);
      if (!obstacle) return std::unexpected(obstacle.error());
      for (const Entry& entry : object)
        if (const auto planned = plan.keys.find(entry.key); planned != plan.keys.end())
          planned->second.obstacle = *obstacle;
      if (!has_layout(object.front().key.value())) continue;
      progress = progress || obstacle->empty();
      if (!obstacle->empty()) refused.push_back(std::move(object));
    }
    objects = std::move(refused);
  }
  return {};
}

Reply revert_reply(const std::map<Key, Undo>& plan, bool dry_run) {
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
  Result<RevertPlan> plan = plan_revert(executor, request.arguments);
  if (!plan) return std::unexpected(plan.error());
  const bool dry_run = request.arguments.flag("dry_run");
  RevertDryRun trial(executor);
  const auto commit = [&](const ObjectWrite& object) {
    return dry_run ? trial.check(object) : commit_with_latest_shares(executor, *plan, object);
  };
  std::vector<ObjectWrite> objects = undo_writes(*plan);
  Status done = dry_run ? Status() : commit_plain_undos(executor, objects);
  if (done) done = commit_plan(commit, *plan, std::move(objects));
  if (!done) return std::unexpected(done.error());
  Reply reply = revert_reply(plan->keys, dry_run);
  add_last_commit(reply.body, executor.observed());
  return reply;
}

}  // namespace waggle::cli
