#include "coordinator/rounds/recent_reports.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "coordinator/rounds/round_report.h"
#include "coordinator/rounds/stored_report.h"
#include "protocol/rounds/round_time.h"

namespace waggle::coord {
namespace {

// A request that is repeated this soon in the same session has crossed with its report.
constexpr Millis kCrossing{5'000};
constexpr std::size_t kKeptReportBytes = side_table(AuxTable::kRoundReports).bytes;
constexpr std::size_t kReportOverheadBytes = 1'024;

// The longest time for which the caller repeats its request.
Millis report_lifetime(const CoordinatorOptions& options, const Round::Request& request) {
  return Millis{
      report_wait_millis(0, std::max({request.timeout_millis, options.round_timeout_millis,
                                      options.policies.longest_timeout_millis()}))};
}

bool is_same_caller(const RoundCall& a, const RoundCall& b) {
  return a.process == b.process && a.agent == b.agent && a.swarm == b.swarm;
}

struct ReportRow {
  Millis lifetime;
  RoundId committed;
  std::string report;  // empty until the round has ended
};

void layout(Fields& fields, ReportRow& row) {
  fields.number(row.lifetime.count, 2 * kRoundMillisMax);
  fields.fixed(row.committed);
  fields.string(row.report);
}

}  // namespace

void RecentReports::note_commit(const Round& round) {
  if (round.request.schedule) return;
  const Sent sent{.at = step_.now(),
                  .lifetime = report_lifetime(step_.options(), round.request),
                  .committed = round.id};
  store(round.request.call, sent);
  insert(round.request.call, sent);
}

void RecentReports::add(const Round& round, const MessagePtr& report) {
  constexpr std::size_t kMemberBytes = 64;
  Sent sent{step_.now(), kCrossing, round.request.caller_session};
  // A dry run can simply run again.
  if (!round.request.dry_run) {
    sent.lifetime = report_lifetime(step_.options(), round.request);
    sent.report = report;
    const auto& listed = get_as<SyncReport>(*report);
    sent.bytes = 2 * round.result.report_bytes +
                 kMemberBytes * (listed.answered.size() + listed.missing.size());
  }
  if (round.result.committed || round.result.weighed) store(round.request.call, sent);
  insert(round.request.call, std::move(sent));
}

void RecentReports::insert(const RoundCall& call, Sent sent) {
  sent.bytes += kReportOverheadBytes;
  bytes_ += sent.bytes;
  bytes_ -= std::exchange(sent_[call], std::move(sent)).bytes;
  if (bytes_ > kKeptReportBytes) make_room();
}

// A report is least needed if its caller has had many others since. A quarter goes at a time, so
// that the scan is rare.
void RecentReports::make_room() {
  std::vector<ByCall::iterator> entries;
  for (auto entry = sent_.begin(); entry != sent_.end(); ++entry) entries.push_back(entry);
  std::multimap<std::pair<std::ptrdiff_t, Instant>, ByCall::iterator> by_need;
  for (auto first = entries.begin(); first != entries.end();) {
    const auto last = std::find_if(first, entries.end(), [&](const auto& one) {
      return !is_same_caller(one->first, (*first)->first);
    });
    std::ranges::stable_sort(first, last, {}, [](const auto& one) { return one->second.at; });
    for (; first != last; ++first)
      by_need.emplace(std::pair(first - last, (*first)->second.at), *first);
  }
  for (auto next = by_need.begin(); bytes_ > kKeptReportBytes / 4 * 3; ++next) erase(next->second);
}

RecentReports::ByCall::iterator RecentReports::erase(ByCall::iterator entry) {
  if (Swarm* swarm = swarms_.find(entry->first.swarm))
    swarm->ledger.tables().erase(AuxTable::kRoundReports, encode_fields(entry->first));
  bytes_ -= entry->second.bytes;
  return sent_.erase(entry);
}

void RecentReports::store(const RoundCall& call, const Sent& sent) {
  const ReportRow row{sent.lifetime, sent.committed,
                      sent.report ? encode_report(get_as<SyncReport>(*sent.report)) : ""};
  if (Swarm* swarm = swarms_.find(call.swarm))
    swarm->ledger.tables().put(AuxTable::kRoundReports, encode_fields(call), encode_fields(row));
}

void RecentReports::restore() {
  for (const auto& [id, swarm] : swarms_.touch_all())
    swarm->ledger.tables().restore<ReportRow>(AuxTable::kRoundReports, [&](const std::string& key,
                                                                           const ReportRow& row) {
      Result<RoundCall> call = decode_fields<RoundCall>(key);
      const MessagePtr report = decode_report(row.report);
      if (!call || (!report && !row.report.empty())) return false;
      call->swarm = id;
      insert(*call, {step_.now(), row.lifetime, {}, report, row.committed, 8 * row.report.size()});
      return true;
    });
}

bool RecentReports::answer(const Session& session, const RoundCall& call, bool named) {
  const auto found = sent_.find(call);
  if (found == sent_.end()) return false;
  const Sent& sent = found->second;
  if (sent.session == session.id && step_.now() < sent.at + kCrossing) return true;
  if (!sent.report) return false;
  SyncReport report = get_as<SyncReport>(*sent.report);
  report.session = session.id;
  report.request = call.request;
  // The caller's rights may have changed.
  if (const Swarm* swarm = swarms_.find(call.swarm))
    redact_key_reports(report.keys, swarm->filter.visible_to(*session.rights), named);
  step_.send(session.peer, make_message(std::move(report)));
  return true;
}

RoundId RecentReports::interrupted(const RoundCall& call) const {
  const auto found = sent_.find(call);
  return found != sent_.end() ? found->second.committed : RoundId();
}

void RecentReports::forget(RoundCall caller) {
  caller.request = {};
  for (auto next = sent_.lower_bound(caller);
       next != sent_.end() && is_same_caller(next->first, caller);)
    next = erase(next);
}

void RecentReports::sweep() {
  for (auto next = sent_.begin(); next != sent_.end();)
    next = step_.now() >= next->second.at + next->second.lifetime ? erase(next) : std::next(next);
}

void RecentReports::on_purge() {
  for (auto& [call, sent] : sent_)
    if (sent.report) sent.report = decode_report(encode_report(get_as<SyncReport>(*sent.report)));
}

}  // namespace waggle::coord
