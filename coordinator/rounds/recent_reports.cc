#include "coordinator/rounds/recent_reports.h"

#include <utility>

namespace waggle::coord {
namespace {

// A request that is repeated this soon in the same session has crossed with its report.
constexpr Millis kCrossing{5'000};
constexpr Millis kReportKept{60'000};
constexpr std::size_t kKeptReportBytes = std::size_t{32} << 20;

}  // namespace

void RecentReports::add(const Round& round, const MessagePtr& report, RightsPtr rights) {
  constexpr std::size_t kOverheadBytes = 1'024;
  constexpr std::size_t kMemberBytes = 64;
  Sent& sent = sent_[round.request.call];
  bytes_ -= sent.bytes;
  sent = {step_.now(), round.request.caller_session, std::move(rights), nullptr};
  const std::size_t bytes =
      kOverheadBytes + 2 * round.result.report_bytes + kMemberBytes * round.asking.roster.size();
  // A dry run can simply run again.
  if (round.request.dry_run || bytes_ + bytes > kKeptReportBytes) return;
  sent.report = report;
  bytes_ += sent.bytes = bytes;
}

bool RecentReports::answer(const Session& session, const RoundCall& call) {
  const auto found = sent_.find(call);
  if (found == sent_.end()) return false;
  const Sent& sent = found->second;
  if (sent.session == session.id && step_.now() < sent.at + kCrossing) return true;
  if (!sent.report || (sent.rights != nullptr && *sent.rights != *session.rights)) return false;
  SyncReport report = get_as<SyncReport>(*sent.report);
  report.session = session.id;
  step_.send(session.peer, make_message(std::move(report)));
  return true;
}

void RecentReports::forget(RoundCall caller) {
  caller.request = {};
  for (auto next = sent_.lower_bound(caller); next != sent_.end(); next = sent_.erase(next)) {
    caller.request = next->first.request;
    if (next->first != caller) break;
    bytes_ -= next->second.bytes;
  }
}

void RecentReports::sweep() {
  std::erase_if(sent_, [this](const auto& entry) {
    const Sent& sent = entry.second;
    const bool expired = step_.now() >= sent.at + (sent.report ? kReportKept : kCrossing);
    if (expired) bytes_ -= sent.bytes;
    return expired;
  });
}

void RecentReports::on_purge() {
  for (auto& [call, sent] : sent_) sent = {sent.at, sent.session, nullptr, nullptr};
  bytes_ = 0;
}

}  // namespace waggle::coord
