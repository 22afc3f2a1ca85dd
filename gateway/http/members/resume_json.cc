#include "gateway/http/members/resume_json.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/base64.h"
#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/text.h"
#include "ops/table/touches.h"

namespace waggle::gateway::http {
namespace {

// In the order of ResumeEntry::Kind.
constexpr std::array<std::string_view, 5> kResumeKinds{"offer", "unread_offer", "report",
                                                       "entity_settings", "entity"};
constexpr std::size_t kResumeNamesMax = 10'000;
constexpr std::size_t kResumeStateBytesMax = std::size_t{64} << 10;

Json seen_at(const Cursor& at) {
  Json item = Json::object({{"version", at.revision.value()}});
  if (at.epoch) item.set("epoch", to_hex(at.epoch.value()));
  return item;
}

Json seen_item(const ReceivedCommand::Item& read) {
  Json item = seen_at(read.at);
  item.set("key", read.key.value());
  if (read.absent) item.set("deleted", true);
  if (read.read_at) item.set("read_at", read.read_at.value());
  return item;
}

Json seen_listing(const Listed& range) {
  Json scan = Json::object({{"glob", range.scan.glob}, {"after", range.scan.after.value()}});
  if (range.scan.reverse) scan.set("reverse", true);
  if (range.scan.escaped) scan.set("escaped", true);
  Json item = seen_at(range.at);
  if (range.last) item.set("last", range.last->value());
  return item.set("listing", std::move(scan));
}

std::optional<std::string> key_field(const Json& object, std::string_view name) {
  const Json* const field = object.find(name);
  if (field == nullptr || field->text() == nullptr || field->text()->size() > limits::kKeyBytes)
    return std::nullopt;
  return *field->text();
}

std::optional<Revision> revision_field(const Json& object, std::string_view name) {
  const Json* const field = object.find(name);
  std::uint64_t number = 0;
  if (field == nullptr || !field->natural(number) || number > limits::kNumberMax)
    return std::nullopt;
  return Revision(number);
}

std::vector<std::string> seen_field(const Json& item) {
  std::vector<std::string> path;
  if (const Json* field = item.find("field"); field != nullptr && field->array() != nullptr)
    for (const Json& name : *field->array()) path.push_back(name.text() ? *name.text() : "");
  return path;
}

std::optional<ReceivedCommand::Item> version_in(const Json& change) {
  const auto has = [&](const char* name) { return change.find(name) != nullptr; };
  const std::optional<Revision> version = revision_field(change, "version");
  if (!version || has("ephemeral")) return std::nullopt;
  const Cursor at{Epoch(parse_hex_id(key_field(change, "epoch").value_or("")).value_or(0)),
                  *version};
  if (const Json* scan = change.find("listing")) {
    const std::optional<std::string> glob = key_field(*scan, "glob");
    const bool escaped = scan->find("escaped") != nullptr;
    if (!glob || (escaped && !has_complete_escapes(*glob))) return std::nullopt;
    Listed range{{*glob, Key(key_field(*scan, "after").value_or("")),
                  scan->find("reverse") != nullptr, escaped},
                 {},
                 at};
    if (const auto last = key_field(change, "last")) range.last = Key(*last);
    return item_of_note(std::move(range));
  }
  // The empty key stands for an own edit of a tree.
  const std::optional<std::string> key = key_field(change, "key");
  if (!key || !(key->empty() ? has("own") : check_key(*key).has_value())) return std::nullopt;
  return ReceivedCommand::Item{.key = Key(*key),
                               .at = at,
                               .absent = has("deleted"),
                               .read_at = revision_field(change, "read_at").value_or(Revision()),
                               .edited = has("edited"),
                               .own = has("own"),
                               .field = seen_field(change)};
}

}  // namespace

std::string resumption_text(const Resumption& resumes, Incarnation process) {
  return to_hex(resumes.first.value()) + to_hex(process.value());
}

Result<Resumption> parse_resumption(std::string_view text) {
  const Incarnation first(parse_hex_id(text.substr(0, text.size() / 2)).value_or(0));
  const Incarnation previous(parse_hex_id(text.substr(text.size() / 2)).value_or(0));
  if (!first || !previous)
    return failed(Code::kRejected, R"("resume": expected that of the previous membership)");
  return Resumption{first, previous};
}

Json resume_event(const ResumeChanged& changed) {
  Json::Array entries;
  for (const ResumeEntry& entry : changed.entries) {
    Json& one = entries.emplace_back(
        Json::object({{"kind", kResumeKinds.at(std::to_underlying(entry.kind))}}));
    one.set("names", json_texts(entry.names));
    if (!entry.state.empty()) one.set("state", to_base64(entry.state));
  }
  Json event = Json::object({{"event", "resume"}});
  event.set("entries", std::move(entries));
  return event;
}

Result<ResumeCommand> parse_resume_entries(const Json::Array& entries) {
  ResumeCommand command;
  for (const Json& item : entries) {
    if (item.object() == nullptr) return failed(Code::kRejected, R"("resume": expected objects)");
    const DocumentFields fields("resume entry", *item.object());
    ResumeEntry& entry = command.entries.emplace_back();
    Status read = fields.read_names("names", 1, kResumeNamesMax, check_key, entry.names);
    if (read) read = fields.read_text("state", kResumeStateBytesMax, entry.state);
    if (!read) return std::unexpected(read.error());
    const auto* const kind = std::ranges::find(kResumeKinds, key_field(item, "kind").value_or(""));
    entry.kind = static_cast<ResumeEntry::Kind>(kind - kResumeKinds.begin());
    entry.state = from_base64(entry.state).value_or("");
    if (kind == kResumeKinds.end() || entry.state.empty() || entry.names.empty())
      return failed(Code::kRejected,
                    R"("resume": expected the "kind", "names" and "state" of an event's entry)");
    if (entry.kind == ResumeEntry::Kind::kOffer)
      return failed(Code::kRejected, R"(to restore an offer, repeat its call with "resume")");
  }
  return command;
}

Request resume_request(ResumeCommand command) {
  static const Operation kResume{.name = "resume",
                                 .summary = "Restore the state of an earlier membership",
                                 .touches = cli::touches::nothing};
  return {.operation = &kResume, .command = std::move(command)};
}

Json::Array seen_json(const cli::Observed& observed, bool lists_records) {
  Json::Array items;
  if (observed.listing) items.push_back(seen_listing(*observed.listing));
  if (lists_records) return items;
  for (const ReceivedCommand::Item& read : observed.read) items.push_back(seen_item(read));
  for (const ReceivedCommand::Item& write : cli::received_writes(observed).items)
    items.push_back(seen_item(write).set("own", true));
  return items;
}

ReceivedCommand versions_in(const Json::Array& changes) {
  ReceivedCommand command;
  for (const Json& change : changes)
    if (auto item = version_in(change)) command.items.push_back(*std::move(item));
  return command;
}

}  // namespace waggle::gateway::http
