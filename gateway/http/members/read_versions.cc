#include "gateway/http/members/read_versions.h"

#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/normalize.h"

namespace waggle::cli::http {
namespace {

constexpr std::size_t kReadVersionsMax = 4'096;

bool member_is(const Json& object, std::string_view name, const Json& value) {
  const Json* const found = object.find(name);
  return found != nullptr && *found == value;
}

std::uint64_t natural_member(const Json& object, std::string_view name) {
  std::uint64_t value = 0;
  const Json* const found = object.find(name);
  return found != nullptr && found->natural(value) ? value : 0;
}

// Validation accepts other spellings of a flag and of a list, which must not bypass the check.
void normalize_call(Json& call) {
  for (const char* field : {"op", "action"}) {
    const Json* const name = call.find(field);
    if (name == nullptr || name->text() == nullptr) continue;
    if (const Operation* operation = find_operation(*name->text()))
      call = normalize_arguments(*operation, std::move(call));
    return;
  }
}

std::uint64_t read_revision(const Json& result) {
  const Json* const cursor = result.find("cursor");
  if (cursor == nullptr || cursor->text() == nullptr) return 0;
  const std::string& text = *cursor->text();
  std::uint64_t revision = 0;
  std::from_chars(text.data() + text.find('@') + 1, text.data() + text.size(), revision);
  return revision;
}

}  // namespace

ReadVersions::Known& ReadVersions::remember(const std::string& key,
                                            std::optional<std::uint64_t> version) {
  const auto [known, is_new] = versions_.try_emplace(key);
  if (!is_new) by_order_.erase(known->second.order);
  known->second.version = version;
  known->second.order = ++last_order_;
  by_order_.emplace(last_order_, known);
  if (versions_.size() > kReadVersionsMax)
    versions_.erase(by_order_.extract(by_order_.begin()).mapped());
  return known->second;
}

ReceivedCommand ReadVersions::note_read(const Json& result) {
  ReceivedCommand command;
  const auto note = [&](const Json& record) {
    const Json* const key = record.find("key");
    if (key == nullptr || key->text() == nullptr || record.find("ephemeral") != nullptr) return;
    const std::uint64_t version = natural_member(record, "version");
    const bool absent = version == 0 || record.find("deleted") != nullptr;
    remember(*key->text(), absent ? 0 : version);
    const Revision at(version != 0 ? version : read_revision(result));
    command.items.push_back({Key(*key->text()), {{}, at}, absent});
  };
  if (result.find("exists") != nullptr) note(result);
  for (const char* name : {"records", "changes"})
    if (const Json* list = result.find(name); list != nullptr && list->array() != nullptr)
      for (const Json& record : *list->array()) note(record);
  return command;
}

void ReadVersions::note_write(const std::string& operation, const std::string& key,
                              const Json& result) {
  if (!member_is(result, "changed", true)) return;
  const bool merged = result.find("conflict") != nullptr;
  const std::uint64_t revision = natural_member(result, "revision");
  // After any other write, the application does not know the whole value.
  std::optional<std::uint64_t> version;
  if (operation == "put" && !merged) version = revision;
  if (operation == "delete" && !merged) version = 0;
  Known& known = remember(key, version);
  known.own_seq = merged || operation == "delete" ? 0 : natural_member(result, "seq");
  known.own_version = revision;
}

Status ReadVersions::apply(Json& call) const {
  if (call.find("if_unchanged") == nullptr && call.find("if_mine") == nullptr &&
      call.find("entries") == nullptr)
    return {};
  normalize_call(call);
  if (const Json* entries = call.find("entries");
      member_is(call, "op", "group") && entries != nullptr && entries->array() != nullptr) {
    Json::Array rewritten = *entries->array();
    for (Json& entry : rewritten)
      if (Status applied = apply(entry); !applied) return applied;
    call.erase("entries");
    call.set("entries", std::move(rewritten));
  }
  const Json* const key = call.find("key");
  // Validation reports a second condition.
  if (key == nullptr || key->text() == nullptr || call.find("if_version") != nullptr) return {};
  const auto found = versions_.find(*key->text());
  const Known known = found != versions_.end() ? found->second : Known{};
  if (!member_is(call, "if_unchanged", true)) {
    if (known.own_seq == 0 || natural_member(call, "if_mine") != known.own_seq) return {};
    call.erase("if_mine");
    call.set("if_version", known.own_version);
    return {};
  }
  if (!known.version)
    return failed(Code::kRejected,
                  fmt::format(R"("if_unchanged" needs a recent read of '{}'; read it first, or )"
                              R"(use "if_version")",
                              printable(*key->text(), 128)));
  call.erase("if_unchanged");
  call.set("if_version", *known.version);
  return {};
}

}  // namespace waggle::cli::http
