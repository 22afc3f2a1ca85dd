#include "coordinator/presence/markers.h"

#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/hash.h"
#include "base/limits.h"
#include "presence/keys.h"

namespace waggle::coord {
namespace {

constexpr std::string_view kGeographicMarkers = "~presence//wgs84/";
constexpr std::string_view kPrivacyMarkers = "~presence//private/";
static_assert(kGeographicMarkers.starts_with(presence::kMarkerKeys) &&
              kPrivacyMarkers.starts_with(presence::kMarkerKeys));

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

bool Markers::any_private() const {
  return !ledger_.state().keys_after(kPrivacyMarkers, {}, 1).empty();
}

void Markers::commit(const std::vector<Edit>& edits) {
  std::map<Key, bool> wanted;  // a call may name an entity twice
  for (const auto& [marker, present] : edits) wanted[marker] = present;
  std::vector<Change> changes;
  for (const auto& [marker, present] : wanted) {
    if (has(marker) == present) continue;
    std::optional<Register> value;
    if (present) value = Register{ContentType::kText, {}};
    changes.push_back({marker, ledger_.system_record(std::move(value), {})});
    if (changes.size() == limits::kGroupEntries) ledger_.commit(std::exchange(changes, {}));
  }
  if (!changes.empty()) ledger_.commit(std::move(changes));
}

}  // namespace waggle::coord
