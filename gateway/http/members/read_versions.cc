#include "gateway/http/members/read_versions.h"

#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/normalize.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kReadVersionsMax = 4'096;  // with the limit of a key, at most 4 MiB
constexpr Millis kReadVersionKeptFor{86'400'000};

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

}  // namespace

ReadVersions::Known& ReadVersions::remember(const std::string& key,
                                            std::optional<std::uint64_t> version) {
  const auto [known, is_new] = versions_.try_emplace(key);
  if (!is_new) by_order_.erase(known->second.order);
  known->second.version = version;
  known->second.received_at = monotonic_now();
  known->second.order = ++last_order_;
  by_order_.emplace(last_order_, known);
  if (versions_.size() > kReadVersionsMax)
    versions_.erase(by_order_.extract(by_order_.begin()).mapped());
  return known->second;
}

void ReadVersions::forget_old(Instant now) {
  while (!by_order_.empty() &&
         now - by_order_.begin()->second->second.received_at > kReadVersionKeptFor)
    versions_.erase(by_order_.extract(by_order_.begin()).mapped());
}

void ReadVersions::note_reads(const ReceivedCommand& command) {
  std::set<Key> present;
  for (const ReceivedCommand::Item& item : command.items) {
    if (item.key.empty()) continue;
    remember(item.key.value(), item.absent ? 0 : item.at.revision.value());
    present.insert(item.key);
  }
  for (const ReceivedCommand::Item& item : command.items) {
    const auto* listed = std::get_if<Listed>(item.note.get());
    if (listed == nullptr) continue;
    for (auto& [name, known] : versions_)
      if (const Key key(name); listed->covers(key) && !present.contains(key) &&
                               known.version.value_or(0) <= listed->at.revision.value())
        known.version = 0;
  }
}

void ReadVersions::note_writes(const std::vector<Observed::Write>& writes) {
  for (const Observed::Write& write : writes) {
    if (write.key.empty()) continue;
    // After any other write, the application does not know the whole value.
    std::optional<std::uint64_t> version;
    if (write.whole) version = write.deleted ? 0 : write.revision.value();
    Known& known = remember(write.key.value(), version);
    known.own_seq = write.deleted ? 0 : write.seq.value();
    known.own_version = write.revision.value();
  }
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

}  // namespace waggle::gateway::http
