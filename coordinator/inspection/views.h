#pragma once

// Read-only views of a swarm, which answer an InspectQuery. Each shows only what the reader may
// see.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/swarm.h"

namespace waggle::coord::inspection {

// A scanned task costs far less than a record that is sent.
inline constexpr std::size_t kTasksPerScannedItem = 32;

struct Context {
  StepContext& step;
  AccessControl& access;
  const Swarm& swarm;
  const Rounds& rounds;
  const std::vector<RelayInfo>& relays;
  const Session& reader;
  const InspectQuery& query;
  std::size_t scanned = 0;  // items examined, for the rate limiter

  [[nodiscard]] std::size_t limit() const;
  [[nodiscard]] bool wants_name(std::string_view name) const { return name.contains(query.match); }
  [[nodiscard]] bool wants_state(std::string_view state) const {
    return query.state.empty() || query.state == state;
  }
  // `after` for views that page by number; 0 on the first page.
  [[nodiscard]] Result<std::uint64_t> after_number() const;
};

// Fills in the document or an error. Returns the cost in bytes, for the rate limiter.
std::size_t answer(Context context, QueryResult& result);

using Document = Json::Object;

[[nodiscard]] Result<Document> swarm_summary(Context& context);
[[nodiscard]] Result<Document> agent_page(Context& context);
[[nodiscard]] Result<Document> agent_show(Context& context);
[[nodiscard]] Result<Document> presence_spaces(Context& context);
[[nodiscard]] Result<Document> round_list(Context& context);
[[nodiscard]] Result<Document> round_show(Context& context);
[[nodiscard]] Result<Document> conflict_page(Context& context);
[[nodiscard]] Result<Document> task_page(Context& context);
[[nodiscard]] Result<Document> task_search(Context& context);
[[nodiscard]] Result<Document> task_list(Context& context);
[[nodiscard]] Result<Document> task_groups(Context& context);
[[nodiscard]] Result<Document> task_counts(Context& context);
[[nodiscard]] Result<Document> task_workers(Context& context);
[[nodiscard]] Result<Document> task_links(Context& context);
[[nodiscard]] Result<Document> task_tree(Context& context);
[[nodiscard]] Result<Document> claim_page(Context& context);
[[nodiscard]] Result<Document> proposal_page(Context& context);
[[nodiscard]] Result<Document> tree_page(Context& context);
[[nodiscard]] Result<Document> node_page(Context& context);
[[nodiscard]] Result<Document> claim_waiters(Context& context);
[[nodiscard]] Result<Document> mailbox_sizes(Context& context);
[[nodiscard]] Result<Document> why(Context& context);

// Returns nothing for a record that the query filters out. `name` is the key without its prefix.
using MakeItem = std::optional<Document> (*)(const Context&, const std::string& name,
                                             const Change&);

[[nodiscard]] Document record_page(Context& context, std::string_view keyspace, MakeItem make_item);
// Of the claims of an agent, or the tasks that wait for one.
inline constexpr std::size_t kRelatedItems = 50;

[[nodiscard]] Json holder_name(const Claim& claim);
// An anonymous client has no lasting id, so it goes by the label of its claim.
[[nodiscard]] std::string holding_agent(const Claim& claim);
[[nodiscard]] std::string worker_name(const Claimant& claimant, const ClaimantNotes& notes);
// True if the reader may read the claim's record, and a key or task that it covers.
[[nodiscard]] bool may_see_claim(const Context& context, std::string_view pattern);
[[nodiscard]] std::optional<Profile> readable_profile(const Context& context, const AgentId& agent);

// The first of the agent's claims as "claims", and their number as "claim_count".
[[nodiscard]] Document claims_of_agent(Context& context, const AgentId& agent);

[[nodiscard]] Json count(std::uint64_t number);
[[nodiscard]] Json text(std::string_view characters);
void append(Json::Array& items, Document item);
// `next` is empty on the last page.
[[nodiscard]] Document page(Json::Array items, std::string_view next);

}  // namespace waggle::coord::inspection
