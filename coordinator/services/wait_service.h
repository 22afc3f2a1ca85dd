#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/admission/read_filter.h"
#include "coordinator/mail/mail_service.h"
#include "coordinator/proposals/proposal_service.h"
#include "coordinator/state/swarm_service.h"
#include "coordinator/tasks/task_table.h"

namespace waggle::coord {

// Answers AwaitQuery, and holds those that must wait. Nothing here is stored: a sender repeats its
// query, which also renews its place.
class WaitService final : public SwarmService {
 public:
  using WaitId = std::pair<SessionId, RequestId>;
  struct Wait {
    AwaitQuery query;  // with the mailbox's name resolved
    Instant until;
    std::size_t watched = 0;  // the first of its tasks that could still progress; see by_task_
    bool answered = false;    // it only keeps its tasks for the query about the next page
  };

  WaitService(StepContext& step, const Ledger& ledger, const ReadFilter& filter, TaskTable& tasks,
              const ProposalService& proposals, MailService& mail)
      : step_(step),
        ledger_(ledger),
        filter_(filter),
        tasks_(tasks),
        proposals_(proposals),
        mail_(mail) {}

  // Returns the size of an immediate answer, for the rate limiter.
  [[nodiscard]] std::size_t on_query(const Session& session, RequestId request,
                                     const AwaitQuery& query);
  [[nodiscard]] const std::map<WaitId, Wait>& all() const { return waits_; }

  void on_withdrawn(const Session& session, RequestId request) override;
  void on_commit(const Commit& commit) override;
  void flush() override;
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void on_clear() override;

 private:
  [[nodiscard]] Status admit(const Session& session, AwaitQuery& query);
  // Watches a task of the wait that can still progress. Returns false if there is none.
  [[nodiscard]] bool watch_next_task(const WaitId& id, Wait& wait);
  void unwatch_task(const WaitId& id, const Wait& wait);
  void add_tasks(const WaitId& wait, const AwaitQuery& query, QueryResult& result) const;
  // Returns the size of the answer, or 0 if there is none yet.
  std::size_t try_answer(WaitId id, bool time_is_up);
  void send(const WaitId& id, QueryResult result);
  void add(const WaitId& id, Wait wait);
  void remove(WaitId id);

  StepContext& step_;
  const Ledger& ledger_;
  const ReadFilter& filter_;
  TaskTable& tasks_;
  const ProposalService& proposals_;
  MailService& mail_;

  std::map<WaitId, Wait> waits_;
  std::set<std::pair<Instant, WaitId>> by_time_;
  std::set<std::pair<AgentId, WaitId>> by_mailbox_;
  std::set<WaitId> for_tasks_;
  std::set<WaitId> for_commits_;
  // A wait cannot end before the one task that it watches, so no other change concerns it.
  std::set<std::pair<std::string, WaitId>> by_task_;
  std::size_t awaited_tasks_ = 0;
  // What the current group has changed.
  std::set<AgentId> new_mail_;
  std::vector<std::string> changed_tasks_;
};

}  // namespace waggle::coord
