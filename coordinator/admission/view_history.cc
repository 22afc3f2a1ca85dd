#include "coordinator/admission/view_history.h"

#include <map>
#include <ranges>
#include <utility>

#include "base/bytes.h"

namespace waggle::coord {
namespace {

constexpr SideTable kViewPeriods = side_table(AuxTable::kReadRules);

std::string encode_grants(const AccessRules& rules, const SwarmId& swarm) {
  ByteWriter out;
  for (const auto& [agents, keys] : rules.read_grants(swarm)) {
    out.string(agents);
    out.string(keys);
  }
  return out.take();
}

AccessRules decode_grants(std::string_view grants) {
  AccessRules rules;
  // Without any rule, everything would be allowed.
  (void)rules.add({.agents = {"*"}, .keys = {}, .allow = {Act::kRead}});
  std::map<std::string_view, AccessRule> by_keys;
  for (ByteReader in("read grants", grants); !in.at_end() && !in.failed();) {
    const std::string agents(in.string(grants.size()));
    AccessRule& rule = by_keys[in.string(grants.size())];
    if (agents.find_first_of("*?") == std::string::npos)
      rule.members.emplace_back(agents);
    else
      rule.agents.push_back(agents);
  }
  for (auto& [keys, rule] : by_keys) {
    rule.keys = {std::string(keys)};
    rule.allow = {Act::kRead};
    (void)rules.add(std::move(rule));
  }
  return rules;
}

}  // namespace

void layout(Fields& fields, std::vector<ViewHistory::Period>& periods) {
  fields.series(periods, [&](ViewHistory::Period& period) {
    fields.number(period.after);
    fields.string(period.grants);
    if (fields.reads()) period.rules = decode_grants(period.grants);
  });
}

void ViewHistory::restore() {
  tables_.restore_bytes(kViewPeriods.id, [this](const auto&, const std::string& row) {
    const Result<std::vector<Period>> periods = decode_fields<std::vector<Period>>(row);
    // Under unknown rules nothing counts as readable, so earlier cursors get the whole state.
    periods_ = periods.value_or(std::vector<Period>(1));
    return periods.has_value();
  });
}

void ViewHistory::record(StepContext& step, const AccessRulesPtr& rules) {
  if (recorded_ == rules || (!rules && periods_.empty()) || !step.may_delete()) return;
  recorded_ = rules;
  const std::string grants = encode_grants(rules ? *rules : AccessRules(), ledger_.id());
  if (!periods_.empty() && periods_.back().grants == grants) return;
  // SwarmRow::public_through covers the time before the first rules.
  const Revision after = periods_.empty() ? Revision() : ledger_.head();
  if (after) ledger_.commit(std::vector<Change>());
  std::size_t bytes = grants.size();
  for (const Period& period : periods_) bytes += period.grants.size();
  while (!periods_.empty() &&
         (periods_.size() >= kViewPeriods.entries || bytes > kViewPeriods.bytes)) {
    bytes -= periods_.front().grants.size();
    periods_.erase(periods_.begin());
  }
  periods_.push_back({after, grants, decode_grants(grants)});
  tables_.put(kViewPeriods.id, "periods", encode_fields(periods_));
  tables_.force();
}

Revision ViewHistory::other_view_through(const Session& session) const {
  if (session.inner || periods_.empty()) return {};
  const AgentId reader = principal_of(session);
  Revision through = ledger_.head();  // the current rules may not be recorded yet
  for (const Period& period : periods_ | std::views::reverse) {
    if (period.rules.of(reader, ledger_.id())->view() != session.rights->view()) break;
    through = period.after;
  }
  return through;
}

}  // namespace waggle::coord
