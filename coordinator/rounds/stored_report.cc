#include "coordinator/rounds/stored_report.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include "base/fields.h"
#include "coordinator/rounds/round_report.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kStoredKeyReports = 256;
constexpr std::array kReportedCounts = {&KeyReport::offers,  &KeyReport::same,
                                        &KeyReport::behind,  &KeyReport::absent,
                                        &KeyReport::differs, &KeyReport::unused};

void key_fields(Fields& fields, KeyReport& key) {
  fields.string(key.key);
  fields.number(key.outcome, RoundOutcome::kRejected);
  fields.string(key.strategy);
  fields.number(key.version);
  fields.string(key.winner);
  for (const auto count : kReportedCounts) fields.number(key.*count);
  fields.list(key.unused_offers, limits::kUnusedOffersListed, [&](UnusedOffer& offer) {
    fields.string(offer.agent);
    fields.number(offer.reason, kLastReason);
    if (fields.reads()) offer.text = kUnusedOfferText;
  });
}

struct StoredForm {};

void layout(Fields& fields, SyncReport& report, StoredForm /*form*/) {
  fields.fixed(report.round);
  fields.number(report.outcome, RoundOutcome::kRejected);
  fields.number(report.code, Code::kInternal);
  std::string text = report.text.substr(0, report.text.find(kOfferProblemText));
  fields.string(fields.reads() ? report.text : text);
  fields.number(report.head);
  fields.signed_number(report.elapsed_millis);
  for (const auto& [members, more] : kReportedMembers)
    fields.list(report.*members, SIZE_MAX, [&](AgentId& member) { fields.string(member); });
  std::size_t keys = report.keys.size();
  fields.number(keys);
  if (fields.reads()) report.keys.resize(std::min(keys, kStoredKeyReports));
  if (keys > report.keys.size()) add_text(report, "this repeated report lists only the first keys");
  for (KeyReport& key : report.keys | std::views::take(kStoredKeyReports)) key_fields(fields, key);
  if (fields.has_more())
    for (const auto& [members, more] : kReportedMembers) fields.number(report.*more);
}

}  // namespace

std::string encode_report(const SyncReport& report) {
  return encode_fields(report, StoredForm());
}

MessagePtr decode_report(std::string_view bytes) {
  Result<SyncReport> report = decode_fields<SyncReport>(bytes, StoredForm());
  if (!report) return nullptr;
  report->expected = static_cast<std::uint32_t>(report->answered.size() + report->missing.size()) +
                     report->more_answered + report->more_missing;
  abridge_members(*report);  // the stored text may end before the remark
  return make_message(*std::move(report));
}

}  // namespace waggle::coord
