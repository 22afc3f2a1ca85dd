#include "gateway/http/members/lost_writes.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "client/request_client.h"
#include "protocol/messages/session.h"

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kAcknowledgedWritesMax = 1'024;

template <typename Id>
Status read_hex_id(const DocumentFields& fields, const char* name, Id& out) {
  const Json* const given = fields.find(name);
  if (given == nullptr) return {};
  const std::string* const text = given->text();
  const auto id = text ? parse_hex_id(*text) : std::nullopt;
  if (!id) return fields.wrong(name, "16 hexadecimal digits", *given);
  out = Id(*id);
  return {};
}

bool is_in_history(const Cursor& at, const Welcome& swarm) {
  if (at.epoch == swarm.epoch) return at.revision <= swarm.head;
  const auto end = std::ranges::find(swarm.lineage, at.epoch, &EpochEnd::epoch);
  return end != swarm.lineage.end() && at.revision <= end->last;
}

}  // namespace

Result<std::vector<AcknowledgedWrite>> parse_acknowledged(const Json& list) {
  if (list.array()->size() > kAcknowledgedWritesMax)
    return failed(Code::kRejected, fmt::format(R"("acknowledged": expected at most {} writes)",
                                               kAcknowledgedWritesMax));
  std::vector<AcknowledgedWrite> writes;
  for (const Json& item : *list.array()) {
    const DocumentFields fields("acknowledged write", *item.object());
    AcknowledgedWrite& write = writes.emplace_back();
    Status read = fields.only({"epoch", "revision", "incarnation", "seq"});
    if (read) read = read_hex_id(fields, "epoch", write.at.epoch);
    if (read) read = fields.read_whole("revision", 1, INT64_MAX, write.at.revision);
    if (read) read = read_hex_id(fields, "incarnation", write.incarnation);
    if (read) read = fields.read_whole("seq", 0, INT64_MAX, write.seq);
    if (!read) return std::unexpected(read.error());
    if (!write.at.epoch || !write.at.revision)
      return failed(Code::kRejected, R"("acknowledged": each write needs "epoch" and "revision")");
  }
  return writes;
}

Result<Json> check_rejoin(const Caller& caller, const std::vector<AcknowledgedWrite>& writes) {
  auto port = caller.open_port();
  if (!port) return std::unexpected(port.error());
  const auto client =
      RequestClient::over(*std::move(port), caller.swarm(), caller.options.timeout_millis);
  if (!client) return std::unexpected(client.error());
  Json::Array lost;
  for (const AcknowledgedWrite& write : writes)
    if (!is_in_history(write.at, (*client)->welcome()))
      lost.push_back(Json::object({{"incarnation", to_hex(write.incarnation.value())},
                                   {"seq", write.seq.value()},
                                   {"revision", write.at.revision.value()}}));
  // Lost writes show a restore, even one to a time when the swarm was deleted.
  if (lost.empty()) {
    const auto found = (*client)->query(GetQuery{}, caller.options.timeout_millis);
    if (found || found.error().code == Code::kDenied) return Json();
    if (found.error().code != Code::kNotFound) return std::unexpected(found.error());
    // A swarm that a restore has lost entirely has no revisions, unlike a deleted one.
    if (!(*client)->welcome().head) return Json();
    return failed(Code::kStale, fmt::format("swarm '{}' was deleted", caller.options.swarm));
  }
  const std::string text = fmt::format(
      "the coordinator's store was rolled back and lost {} of this agent's last {} acknowledged "
      "writes",
      lost.size(), writes.size());
  return Json::object({{"event", "writes_lost"}, {"text", text}, {"writes", std::move(lost)}});
}

}  // namespace waggle::gateway::http
