#include "coordinator/offers/skip_check.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "base/check.h"

namespace waggle {
namespace {

template <typename Items, typename Projection>
void check_equal(const char* what, const Items& skipping, const Items& full, Projection compared) {
  const auto [ours, theirs] = std::ranges::mismatch(skipping, full, {}, compared, compared);
  WAGGLE_CHECK(ours == skipping.end() && theirs == full.end(),
               fmt::format("skipping offers changed the {} of '{}'", what,
                           (ours != skipping.end() ? ours : theirs)->key.value()));
}

}  // namespace

void check_same_decisions(const Settlement& skipping, const Settlement& full) {
  check_equal("entries", skipping.named, full.named, [](const Settlement::Named& named) {
    return std::tuple(named.key, named.words.size() + named.skipped.total(), named.decided);
  });
  check_equal("value", skipping.puts, full.puts, [](const Settlement::Put& put) {
    return std::tie(put.key, put.value, put.hlc, put.winner);
  });
  // The inputs differ: a receipt leaves out the skipped offers.
  check_equal("receipt", skipping.weighed, full.weighed, [](const Settlement::Weighed& weighed) {
    return std::tuple(weighed.key, weighed.rule, weighed.park, weighed.merged_at,
                      weighed.merge_state ? *weighed.merge_state : MergeState{});
  });
  check_equal("report", skipping.reports, full.reports, [](const KeyReport& report) {
    return std::tie(report.key, report.outcome, report.strategy, report.version, report.winner,
                    report.offers, report.same, report.behind, report.absent, report.differs);
  });
  check_equal("amendment", skipping.amendable, full.amendable,
              [](const Round::Left& left) { return std::tie(left.key, left.asked); });
  for (std::size_t i = 0; i < full.named.size(); ++i)
    WAGGLE_CHECK(
        skipping.includes_offers(skipping.named[i]) == full.includes_offers(full.named[i]),
        fmt::format("skipping offers changed the results of '{}'", full.named[i].key.value()));
  WAGGLE_CHECK(skipping.moved == full.moved && skipping.complete == full.complete,
               "skipping offers changed which keys are decided");
}

}  // namespace waggle
