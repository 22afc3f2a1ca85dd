#include "ops/table/holdings.h"

#include <array>
#include <ranges>
#include <string>
#include <utility>

#include <fmt/format.h>

namespace waggle::cli {
namespace {

constexpr std::array kHoldings{
    Holding{
        .rejoin = Holding::Rejoin::kReceived,
        .kind = "version",
        .begun_by =
            "get list changes put patch delete delete_prefix incr reset reserve release handover "
            "reclaim add remove max min once on off setfield rmfield insert erase append group "
            "restore revert purge import conflict_resolve task_done tree_show node_get "
            "tree_similar "
            "node_create node_update node_move node_metadata node_delete node_undelete node_embed"},
    Holding{Holding::Rejoin::kRestored, "offer", "offer_settled", "key", "offer", "withdraw"},
    Holding{Holding::Rejoin::kRestored, "subscription", "subscription_expired",
            "name pattern patterns", "subscribe", "unsubscribe"},
    Holding{Holding::Rejoin::kRestored, "realtime_watch", "realtime", "category", "realtime_watch",
            "realtime_unwatch"},
    Holding{Holding::Rejoin::kRestored, "entity", "entity_lost", "entity entities", "presence_set",
            "presence_remove"},
    Holding{Holding::Rejoin::kEnds, "claim", "claim_lost", "pattern task_id",
            "claim presence_claim task_claim",
            "claim_release claim_handover presence_release task_done task_fail"},
    Holding{Holding::Rejoin::kEnds, "area_watch", "watch_ended", "watch", "presence_watch",
            "presence_unwatch"},
    Holding{Holding::Rejoin::kEnds, "ephemeral_key", "ephemeral_lost", "key", "put", "delete",
            "ephemeral"},
    Holding{.rejoin = Holding::Rejoin::kNothing,
            .begun_by =
                "log diff export sync schedule_list claim_renew claim_list guard_check task_add "
                "schedule_add schedule_remove schedule_pause schedule_resume schedule_run "
                "task_limit task_workers task_counts task_cancel_all "
                "task_change task_pause task_resume task_groups "
                "task_spawn task_charge task_budget task_set_step task_tree "
                "task_wait task_list task_show task_retry task_retry_all task_cancel message_send "
                "message_receive message_ack inbox agent_describe agent_forget propose vote "
                "proposal_list proposal_show cancel presence_near presence_trail realtime_set "
                "realtime_remove realtime_input realtime_resolve realtime_snapshot realtime_view "
                "conflict_list conflict_show receipt_list swarm_summary why agent_page agent_show "
                "agent_history conflict_page task_page task_links task_attempts claim_page "
                "proposal_page round_list round_show presence_spaces key_page key_history "
                "tree_page node_page receipt_page receipt_show subscriptions tree_list delta "
                "status refused_list refused_dismiss refused_resend refused_keep resend_lost "
                "watch unwatch stop_waiting leave "
                "coordinator_status health agent_list compact clear swarm_delete"},
};

bool lists_word(std::string_view words, std::string_view word) {
  return fmt::format(" {} ", words).contains(fmt::format(" {} ", word));
}

}  // namespace

Json::Array holdings_json(const Operation& operation) {
  constexpr std::array kWords{"nothing", "received", "restored", "ends"};
  Json::Array rows;
  for (const Holding& holding : kHoldings) {
    const bool releases = lists_word(holding.ended_by, operation.name);
    if (!releases && !lists_word(holding.begun_by, operation.name)) continue;
    Json& row = rows.emplace_back(
        Json::object({{"rejoin", kWords.at(std::to_underlying(holding.rejoin))}}));
    if (!holding.kind.empty()) row.set("kind", holding.kind);
    if (holding.event.empty()) continue;
    Json::Array names;
    for (const auto name : std::views::split(holding.named_by, ' '))
      names.emplace_back(std::string(name.begin(), name.end()));
    row.set("event", holding.event).set("named_by", std::move(names)).set("releases", releases);
    if (!holding.flag.empty()) row.set("flag", holding.flag);
  }
  return rows;
}

}  // namespace waggle::cli
