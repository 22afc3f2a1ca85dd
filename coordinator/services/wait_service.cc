#include "coordinator/services/wait_service.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/text.h"
#include "coordinator/limits.h"
#include "features/tasks/limits.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kTaskPageBytes = std::size_t{1} << 20;

}  // namespace

std::size_t WaitService::on_query(const Session& session, RequestId request,
                                  const AwaitQuery& query) {
  const WaitId id{session.id, request};
  Wait wait{query, step_.now() + std::min(Millis{query.wait_millis}, kWaitLease)};
  if (const Status admitted = admit(session, wait.query); !admitted) {
    remove(id);
    QueryResult refusal;
    refusal.code = admitted.error().code;
    refusal.text = admitted.error().text;
    send(id, std::move(refusal));
    return 0;
  }
  if (query.subject == AwaitSubject::kInbox) {
    QueryResult inbox;
    mail_.mailboxes().read(wait.query.mailbox, query, inbox);
    for (Key& key : proposals_.awaiting_vote_of(wait.query.mailbox))
      if (filter_.may_read(*session.rights, key, ledger_.find(key).get()))
        inbox.changes.push_back({std::move(key), nullptr});
    send(id, std::move(inbox));
    return 0;
  }
  // Pinning first keeps the tasks that a repeated query names again.
  for (const std::string& task : wait.query.tasks) tasks_.pin(task);
  remove(id);
  const bool no_room =
      waits_.size() >= limits::kWaits || awaited_tasks_ + query.tasks.size() > limits::kTasks;
  add(id, std::move(wait));
  const std::size_t bytes = try_answer(id, query.wait_millis <= 0);
  if (bytes > 0 || !no_room) return bytes;
  remove(id);
  step_.send_error(session, request, Code::kOverloaded,
                   "too many requests wait for messages or tasks in this swarm; retry later");
  return 0;
}

Status WaitService::admit(const Session& session, AwaitQuery& query) {
  if (query.subject == AwaitSubject::kCommit) {
    query.tasks.clear();
    return {};
  }
  if (query.subject != AwaitSubject::kTasks) {
    Result<AgentId> mailbox = mail_.open(session, query);
    if (!mailbox) return std::unexpected(mailbox.error());
    query.mailbox = *std::move(mailbox);
    query.tasks.clear();
    return {};
  }
  for (const std::string& id : query.tasks) {
    if (Status valid = check_task_id(id); !valid) return valid;
    const Key key = task_key(id);
    if (Violation text = filter_.check_read(session, key))
      return failed(Code::kDenied, *std::move(text));
    if (const RecordPtr record = ledger_.find(key); !record || !record->live())
      return failed(
          Code::kNotFound,
          fmt::format("there is no task '{}' in swarm '{}'{}", printable(id, 64),
                      ledger_.id().value(),
                      record ? "; ended tasks are kept only within limits.ended_task_time and "
                               "limits.ended_task_bytes"
                             : ""));
    if (query.trees && query.wait_millis > 0 && tasks_.runs_within(query.enclosing, id))
      return failed(Code::kRejected,
                    fmt::format("the tree of '{}' cannot end while one of its tasks waits for it; "
                                "spawn a child that runs after the others instead",
                                id));
  }
  return {};
}

bool WaitService::watch_next_task(const WaitId& id, Wait& wait) {
  unwatch_task(id, wait);
  const std::vector<std::string>& tasks = wait.query.tasks;
  // A retry may have revived an earlier task, so the search wraps around.
  for (std::size_t left = tasks.size(); left > 0; --left) {
    if (tasks_.can_progress(tasks_.awaited_slot(tasks[wait.watched], wait.query.trees))) {
      by_task_.emplace(tasks[wait.watched], id);
      return true;
    }
    wait.watched = (wait.watched + 1) % tasks.size();
  }
  return false;
}

void WaitService::unwatch_task(const WaitId& id, const Wait& wait) {
  if (!wait.query.tasks.empty()) by_task_.erase({wait.query.tasks[wait.watched], id});
}

// The metadata name the dead task that blocks an open one, and the state and the cost of a tree.
void WaitService::add_tasks(const WaitId& wait, const AwaitQuery& query,
                            QueryResult& result) const {
  const Session* const session = step_.sessions().by_id(wait.first);
  if (session == nullptr) return;
  std::map<std::string, std::string> known;
  std::size_t bytes = 0;
  for (const std::string& id : query.tasks) {
    const std::string slot = tasks_.awaited_slot(id, query.trees);
    if (tasks_.can_progress(slot)) {
      result.code = Code::kTimeout;
      continue;
    }
    result.more = bytes >= kTaskPageBytes;
    if (result.more) continue;
    const Key key = task_key(id);
    auto record = std::make_shared<Record>(*ledger_.find(key));
    record->metadata.clear();
    if (query.trees && tasks_.is_in_cancelled_tree(id)) {
      record->metadata["state"] = to_text(TaskState::kCancelled);
    } else if (std::string dead = tasks_.dead_dependency(slot, known);
               !dead.empty() && dead != id) {
      if (tasks_.is_done(id)) record->metadata["state"] = to_text(TaskState::kOpen);
      const bool readable = session->rights->allows(Act::kRead, task_key(dead).value());
      record->metadata["blocked_by"] = readable ? std::move(dead) : "(hidden)";
    }
    if (const TaskNode* const node = tasks_.trees().find(id); query.trees)
      record->metadata["spent"] =
          to_text(node != nullptr ? node->spent : tasks_.find(id).value_or(Task()).cost);
    result.changes.push_back({key, std::move(record)});
    bytes += attached_size(result.changes.back());
  }
  // While a task is open, the sender asks again, and drops these results.
  if (result.code == Code::kTimeout) return;
  for (const Change& change : result.changes)
    tasks_.note_read(std::string(task_id_of(change.key.value())));
}

std::size_t WaitService::try_answer(WaitId id, bool time_is_up) {
  Wait& wait = waits_.at(id);
  QueryResult result;
  const bool for_tasks = wait.query.subject == AwaitSubject::kTasks;
  if (for_tasks) {
    if (watch_next_task(id, wait) && !time_is_up) return 0;
    unwatch_task(id, wait);
    add_tasks(id, wait.query, result);
  } else if (wait.query.subject == AwaitSubject::kCommit) {
    if (ledger_.head() == wait.query.after && !time_is_up) return 0;
  } else {
    const Session* const session = step_.sessions().by_id(id.first);
    mail_.mailboxes().read(
        wait.query.mailbox, wait.query, result,
        Mailboxes::Receive{session != nullptr ? session->process_id() : Incarnation(), id.second});
    if (result.changes.empty() && !time_is_up) return 0;
    if (result.changes.empty()) result.code = Code::kTimeout;
  }
  if (for_tasks && result.more) {
    wait.answered = true;
    by_time_.erase({std::exchange(wait.until, step_.now() + kWaitLease), id});
    by_time_.emplace(wait.until, id);
  } else {
    remove(id);
  }
  std::size_t bytes = 1;
  for (const Change& change : result.changes) bytes += attached_size(change);
  send(id, std::move(result));
  return bytes;
}

void WaitService::send(const WaitId& id, QueryResult result) {
  const Session* const session = step_.sessions().by_id(id.first);
  if (session == nullptr) return;
  result.session = id.first;
  result.request = id.second;
  result.at = {step_.epoch(ledger_.id()), ledger_.head()};
  result.level = step_.options().level;
  step_.send(session->peer, make_message(std::move(result)));
}

void WaitService::add(const WaitId& id, Wait wait) {
  by_time_.emplace(wait.until, id);
  if (wait.query.subject == AwaitSubject::kTasks) {
    for_tasks_.insert(id);
  } else if (wait.query.subject == AwaitSubject::kCommit) {
    for_commits_.insert(id);
  } else {
    by_mailbox_.emplace(wait.query.mailbox, id);
  }
  awaited_tasks_ += wait.query.tasks.size();
  waits_.emplace(id, std::move(wait));
}

void WaitService::remove(WaitId id) {
  const auto removed = waits_.extract(id);
  if (!removed) return;
  const Wait& wait = removed.mapped();
  by_time_.erase({wait.until, id});
  by_mailbox_.erase({wait.query.mailbox, id});
  for_tasks_.erase(id);
  for_commits_.erase(id);
  unwatch_task(id, wait);
  awaited_tasks_ -= wait.query.tasks.size();
  for (const std::string& task : wait.query.tasks) tasks_.unpin(task);
}

// After a broken connection, the sender's tasks stay pinned for a while, because it may come back.
void WaitService::on_withdrawn(const Session& session, RequestId request) {
  if (request) return remove({session.id, request});
  for (auto next = waits_.lower_bound({session.id, {}});
       next != waits_.end() && next->first.first == session.id;) {
    const WaitId id = (next++)->first;
    if (session.left || !for_tasks_.contains(id)) remove(id);
  }
}

void WaitService::on_commit(const Commit& commit) {
  if (waits_.empty()) return;
  for (const Change& change : commit.changes) {
    const std::string& key = change.key.value();
    if (is_task_key(key) && !by_task_.empty()) changed_tasks_.emplace_back(task_id_of(key));
    if (is_mail_key(key) && change.record->live()) new_mail_.insert(address_of(change.key).agent);
  }
}

// Answering at the end of a group gives a busy receiver all of the group's messages at once.
void WaitService::flush() {
  std::vector<WaitId> due(for_commits_.begin(), for_commits_.end());
  for (const AgentId& agent : std::exchange(new_mail_, {}))
    for (auto next = by_mailbox_.lower_bound({agent, {}});
         next != by_mailbox_.end() && next->first == agent; ++next)
      due.push_back(next->second);
  std::ranges::move(tasks_.take_changed(), std::back_inserter(changed_tasks_));
  for (const std::string& task : std::exchange(changed_tasks_, {}))
    for (auto next = by_task_.lower_bound({task, {}});
         next != by_task_.end() && next->first == task; next = by_task_.erase(next))
      due.push_back(next->second);
  for (const WaitId& id : due) try_answer(id, false);
}

Instant WaitService::next_wake() const {
  return by_time_.empty() ? Instant::never() : by_time_.begin()->first;
}

void WaitService::tick() {
  while (next_wake() <= step_.now()) {
    const WaitId id = by_time_.begin()->second;
    if (waits_.at(id).answered) {
      remove(id);
    } else {
      try_answer(id, true);
    }
  }
}

// Runs before TaskTable forgets its pins. The senders repeat their queries, and then learn that
// the tasks are gone.
void WaitService::on_clear() {
  while (!for_tasks_.empty()) remove(*for_tasks_.begin());
}

}  // namespace waggle::coord
