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

// Collects the call, or the entries of a group, if they have `if_unchanged` or `if_mine`.
void find_conditional_writes(Json& call, std::vector<Json*>& found) {
  if (call.find("if_unchanged") == nullptr && call.find("if_mine") == nullptr &&
      call.find("entries") == nullptr)
    return;
  normalize_call(call);
  if (member_is(call, "op", "group") && call.find("entries") != nullptr)
    if (Json::Array* entries = call.object()->at("entries").array())
      for (Json& entry : *entries) find_conditional_writes(entry, found);
  // Validation reports a missing key and a second condition.
  if (const Json* key = call.find("key");
      key != nullptr && key->text() != nullptr && call.find("if_version") == nullptr)
    found.push_back(&call);
}

}  // namespace

ReadVersions::Known& ReadVersions::remember(const std::string& key,
                                            std::optional<std::uint64_t> version) {
  const auto [known, is_new] = versions_.try_emplace(key);
  if (!is_new) by_order_.erase(known->second.order);
  known->second.received = version;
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
    present.insert(item.key);
    // A read can be confirmed after a later write has settled.
    if (item.at.revision.value() < versions_of(item.key.value()).own_version) continue;
    remember(item.key.value(), item.absent ? 0 : item.at.revision.value());
  }
  for (const ReceivedCommand::Item& item : command.items) {
    const auto* listed = std::get_if<Listed>(item.note.get());
    if (listed == nullptr) continue;
    for (auto& [name, known] : versions_)
      if (const Key key(name);
          listed->covers(key) && !present.contains(key) &&
          std::max(known.received.value_or(0), known.own_version) <= listed->at.revision.value())
        known.received = 0;
  }
}

void ReadVersions::note_writes(const std::vector<Observed::Write>& writes) {
  for (const Observed::Write& write : writes) {
    if (write.key.empty()) continue;
    // After any other write, the application does not know the whole value.
    std::optional<std::uint64_t> version;
    if (write.whole) version = write.deleted ? 0 : write.revision.value();
    Known& known = remember(write.key.value(), version);
    known.written = version;
    known.own_seq = write.deleted ? 0 : write.seq.value();
    known.own_version = write.revision.value();
  }
}

ReadVersions::Versions ReadVersions::versions_of(const std::string& key) const {
  const auto found = versions_.find(key);
  return found != versions_.end() ? static_cast<const Versions&>(found->second) : Versions();
}

ReadVersions::Basis ReadVersions::basis_of(Json& call) const {
  std::vector<Json*> writes;
  find_conditional_writes(call, writes);
  Basis basis;
  for (const Json* write : writes) {
    const std::string& key = *write->find("key")->text();
    basis.emplace(key, versions_of(key));
  }
  return basis;
}

Status ReadVersions::apply(Json& call, const Basis& basis) const {
  std::vector<Json*> writes;
  find_conditional_writes(call, writes);
  for (Json* write : writes) {
    const std::string key = *write->find("key")->text();
    Versions known = basis.at(key);
    if (const Versions now = versions_of(key); now.own_version > known.own_version) {
      known = now;
      known.received = now.written;
    }
    if (member_is(*write, "if_unchanged", true)) {
      if (!known.received)
        return failed(Code::kRejected,
                      fmt::format(R"("if_unchanged" needs a recent read of '{}'; read it first, )"
                                  R"(or use "if_version")",
                                  printable(key, 128)));
      write->erase("if_unchanged");
      write->set("if_version", *known.received);
    } else if (known.own_seq != 0 && natural_member(*write, "if_mine") == known.own_seq) {
      write->erase("if_mine");
      write->set("if_version", known.own_version);
    }
  }
  return {};
}

}  // namespace waggle::gateway::http
