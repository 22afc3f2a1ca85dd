// The workers that hold tasks, wait for one, or have asked for one lately.

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "coordinator/inspection/views.h"
#include "features/claims/claim_record.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kWorkerTasksShown = 20;

Document worker_item(const Context& context, const Claimant& worker, const ClaimantNotes& notes,
                     const std::vector<const Claim*>& held) {
  std::set<std::string> can;
  std::set<std::string> globs;
  for (const TaskDemand& demand : notes.demands) {
    if (!context.reader.rights->allows(Act::kRead, demand.pattern)) continue;
    can.insert(demand.can.begin(), demand.can.end());
    globs.emplace(task_id_of(demand.pattern));
  }
  std::vector<std::string> tasks;
  for (const Claim* claim : held)
    if (tasks.size() < kWorkerTasksShown) tasks.emplace_back(task_id_of(claim->pattern));
  const bool waits = context.swarm.tasks.queue().line().has_request(worker);
  const char* state = waits ? "waiting" : "idle";
  if (!held.empty()) state = notes.draining ? "draining" : "busy";
  if (!held.empty() && context.swarm.claimants.is_gone(worker, notes)) state = "lost";
  return {
      {"worker", text(held.empty() ? worker_name(worker, notes) : holding_agent(*held.front()))},
      {"state", text(state)},
      {"can", json_texts(can)},
      {"of", json_texts(globs)},
      {"waits", {waits}},
      {"holds", json_texts(tasks)},
      {"held_count", count(held.size())}};
}

}  // namespace

std::string worker_name(const Claimant& claimant, const ClaimantNotes& notes) {
  return is_anonymous(claimant.agent) && !notes.label.empty() ? notes.label
                                                              : actor_name(claimant.agent).value();
}

// `after` counts the workers of the earlier pages.
Result<Document> task_workers(Context& context) {
  const Result<std::uint64_t> offset = context.after_number();
  if (!offset) return std::unexpected(offset.error());
  const Claimants& claimants = context.swarm.claimants;
  std::map<Claimant, std::vector<const Claim*>> workers;
  for (const Claim* claim : context.swarm.claims.table().all())
    if (is_task_key(claim->pattern) && may_see_claim(context, claim->pattern))
      workers[claim->holder].push_back(claim);
  for (const auto& [claimant, notes] : claimants.all()) {
    const auto is_visible = [&](const TaskDemand& demand) {
      return may_see_claim(context, demand.pattern);
    };
    if (std::ranges::any_of(notes.demands, is_visible) && !claimants.is_gone(claimant, notes) &&
        !context.step.sessions()
             .of_claimant(context.reader.swarm, claimant.agent, claimant.process)
             .empty())
      workers.try_emplace(workers.end(), claimant);
  }
  context.scanned += workers.size() / kMaxInspectionItems;
  Json::Array items;
  std::uint64_t number = 0;
  const ClaimantNotes unknown{};
  for (const auto& [worker, held] : workers) {
    if (items.size() == context.limit()) return page(std::move(items), std::to_string(number));
    const ClaimantNotes* notes = claimants.find(worker);
    if (++number > *offset)
      append(items, worker_item(context, worker, notes != nullptr ? *notes : unknown, held));
  }
  return page(std::move(items), "");
}

}  // namespace waggle::coord::inspection
