#include "coordinator/presence/markers.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/hash.h"
#include "base/limits.h"
#include "protocol/presence_keys.h"

namespace waggle::coord {
namespace {

constexpr std::string_view kGeographicMarkers = "~presence//wgs84/";
constexpr std::string_view kPrivacyMarkers = "~presence//private/";
static_assert(kGeographicMarkers.starts_with(presence::kMarkerKeys) &&
              kPrivacyMarkers.starts_with(presence::kMarkerKeys));

constexpr std::int64_t kKeepMillis = 32 * Markers::kRenewMillis;
constexpr std::size_t kMaxMarkers = 100'000;

// DO NOT CHANGE: the result is stored.
Key marker_key(std::string_view prefix, std::initializer_list<std::string_view> names) {
  constexpr std::size_t kHashBytes = 16;
  CanonicalBytes bytes;
  for (const std::string_view name : names) bytes.text(name);
  const ChainHash hash = chain_hash(bytes.bytes());
  return Key(fmt::format("{}{:02x}", prefix, fmt::join(std::span(hash).first(kHashBytes), "")));
}

}  // namespace

Key geographic_marker(std::string_view space) {
  return marker_key(kGeographicMarkers, {space});
}

Key privacy_marker(std::string_view space, std::string_view entity, const AgentId& owner) {
  return marker_key(kPrivacyMarkers, {space, entity, owner.value()});
}

bool Markers::has(const Key& marker) const {
  const RecordPtr record = ledger_.find(marker);
  return record && record->live();
}

bool Markers::is_due(const Edit& edit) const {
  const RecordPtr record = ledger_.find(edit.marker);
  if (!record || !record->live()) return edit.present;
  // A renewal can wait, so it never makes an update fail.
  return !edit.present || (step_.wall_millis() - record->commit_wall_millis >= kRenewMillis &&
                           step_.writable() && !ledger_.full());
}

std::size_t Markers::count() {
  if (!count_)
    count_ = std::ranges::count_if(ledger_.state().keys_after(presence::kMarkerKeys, {}, SIZE_MAX),
                                   [this](const Key& marker) { return has(marker); });
  return *count_;
}

void Markers::trim_to_spare_room(std::vector<Edit>& edits) {
  std::size_t added = 0;
  std::erase_if(edits, [&](const Edit& edit) {
    return edit.present && !has(edit.marker) &&
           (!step_.writable() || ledger_.full() || count() + ++added > kMaxMarkers / 2);
  });
}

Status Markers::check_room(const std::vector<Edit>& edits) {
  const auto added = static_cast<std::size_t>(std::ranges::count_if(
      edits, [this](const Edit& edit) { return edit.present && !has(edit.marker); }));
  if (added == 0 || count() + added <= kMaxMarkers) return {};
  return failed(Code::kOverloaded,
                fmt::format("the swarm remembers {} WGS84 spaces and private entities, "
                            "which is the limit; reuse their names, or remove private entities",
                            *count_));
}

void Markers::sweep() {
  if (!step_.writable()) return;
  const std::vector<Key> keys =
      ledger_.state().keys_after(presence::kMarkerKeys, swept_through_, limits::kGroupEntries);
  swept_through_ = keys.size() == limits::kGroupEntries ? keys.back() : Key();
  std::vector<Edit> expired;
  for (const Key& marker : keys)
    if (step_.wall_millis() - ledger_.find(marker)->commit_wall_millis >= kKeepMillis)
      expired.push_back({marker, false});
  commit(expired);
}

bool Markers::any_private() const {
  return !ledger_.state().keys_after(kPrivacyMarkers, {}, 1).empty();
}

void Markers::commit(const std::vector<Edit>& edits) {
  std::map<Key, bool> wanted;  // a call may name an entity twice
  for (const auto& [marker, present] : edits) wanted[marker] = present;
  std::vector<Change> changes;
  for (const auto& [marker, present] : wanted) {
    if (!is_due({marker, present})) continue;
    if (count_ && has(marker) != present) *count_ = present ? *count_ + 1 : *count_ - 1;
    std::optional<Register> value;
    if (present) value = Register{ContentType::kText, {}};
    changes.push_back({marker, ledger_.system_record(std::move(value), {})});
    if (changes.size() == limits::kGroupEntries) ledger_.commit(std::exchange(changes, {}));
  }
  if (!changes.empty()) ledger_.commit(std::move(changes));
}

}  // namespace waggle::coord
