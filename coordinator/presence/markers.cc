#include "coordinator/presence/markers.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "base/hash.h"
#include "base/limits.h"
#include "protocol/keys/presence_keys.h"

namespace waggle::coord {
namespace {

constexpr std::string_view kGeographicMarkers = "~presence//wgs84/";
constexpr std::string_view kPrivacyMarkers = "~presence//private/";
static_assert(kGeographicMarkers.starts_with(presence::kMarkerKeys) &&
              kPrivacyMarkers.starts_with(presence::kMarkerKeys));

constexpr std::int64_t kKeepMillis = 32 * Markers::kRenewMillis;
constexpr std::size_t kMaxMarkers = 100'000;
constexpr std::size_t kMaxOverflow = side_table(AuxTable::kPresenceMarkers).entries;

// DO NOT CHANGE: the result is stored.
Key marker_key(std::string_view prefix, std::initializer_list<std::string_view> names) {
  constexpr std::size_t kHashBytes = 16;
  CanonicalBytes bytes;
  for (const std::string_view name : names) bytes.text(name);
  const ChainHash hash = chain_hash(bytes.bytes());
  return Key(std::string(prefix) + hex_of(std::span(hash).first(kHashBytes)));
}

}  // namespace

Key geographic_marker(std::string_view space) {
  return marker_key(kGeographicMarkers, {space});
}

Key privacy_marker(std::string_view space, std::string_view entity, const AgentId& owner) {
  return marker_key(kPrivacyMarkers, {space, entity, owner.value()});
}

void Markers::restore() {
  overflow_.restore();
  blocks_.restore();
}

void Markers::on_clear() {
  count_.reset();
  overflow_.forget_all();
  blocks_.forget_all();
}

bool Markers::has(const Key& marker) const {
  return has_key(marker) || overflow_.find(marker.value()) != nullptr;
}

bool Markers::has_key(const Key& marker) const {
  const RecordPtr record = ledger_.find(marker);
  return record && record->live();
}

bool Markers::is_due(const Edit& edit) const {
  if (const auto* row = overflow_.find(edit.marker.value()))
    return !edit.present || (!has_key(edit.marker) && has_room_for_key()) ||
           (row->wall_millis <= step_.wall_millis() - kRenewMillis && step_.writable() &&
            !ledger_.full());
  return is_key_due(edit);
}

bool Markers::is_key_due(const Edit& edit) const {
  const RecordPtr record = ledger_.find(edit.marker);
  if (!record || !record->live()) return edit.present;
  // A renewal can wait, so it never makes an update fail.
  return !edit.present || (step_.wall_millis() - record->commit_wall_millis >= kRenewMillis &&
                           step_.writable() && !ledger_.full());
}

bool Markers::has_room_for_key(std::size_t planned) const {
  return step_.writable() && !ledger_.full() && count() + planned < kMaxMarkers / 2;
}

std::size_t Markers::count() const {
  if (!count_)
    count_ = std::ranges::count_if(ledger_.state().keys_after(presence::kMarkerKeys, {}, SIZE_MAX),
                                   [this](const Key& marker) { return has_key(marker); });
  return *count_;
}

void Markers::plan_overflow(std::vector<Edit>& edits) {
  std::size_t added = 0;
  for (Edit& edit : edits)
    edit.overflows =
        !has_key(edit.marker) && (!edit.present || has(edit.marker) || !has_room_for_key(added++));
}

Status Markers::check_room(const std::vector<Edit>& edits) {
  std::size_t added = 0;
  std::size_t rows = 0;
  for (const Edit& edit : edits)
    if (edit.present && !has(edit.marker)) ++(edit.overflows ? rows : added);
  // Most of the disk reserve must remain for deletions.
  if (rows > 0 && !step_.writable() &&
      (!step_.may_delete() || overflow_.size() + rows > kMaxMarkers))
    return failed(Code::kUnavailable, "a private entity or WGS84 space cannot be recorded: " +
                                          step_.read_only_reason());
  if ((added == 0 || count() + added <= kMaxMarkers) &&
      (rows == 0 ||
       overflow_.size() + rows <= (step_.memory_is_short() ? kMaxMarkers : kMaxOverflow)))
    return {};
  return failed(Code::kOverloaded,
                "the swarm cannot remember more WGS84 spaces and private entities; reuse their "
                "names, or remove private entities");
}

std::uint64_t Markers::stamp(const Key& marker) const {
  const auto* row = overflow_.find(marker.value());
  return row != nullptr ? row->number : 0;
}

void Markers::set_stamp(const Key& marker, std::uint64_t value) {
  if (stamp(marker) == value) return;
  ledger_.mark_dirty();  // the store dates the change by the swarm's row
  // A row is renewed together with its key.
  overflow_.put(
      marker.value(),
      {has_key(marker) ? ledger_.find(marker)->commit_wall_millis : step_.wall_millis(), value});
  tables_.force();
}

void Markers::sweep() {
  // Markers that cannot be renewed must not expire.
  if (!step_.writable() || ledger_.full()) return;
  if (const std::int64_t day = step_.wall_millis() / kRenewMillis;
      std::exchange(swept_day_, day) != day)
    for (StoredNames* names : {&overflow_, &blocks_})
      names->erase_if(
          [this](const auto& row) { return row.wall_millis <= step_.wall_millis() - kKeepMillis; });
  const std::vector<Key> keys =
      ledger_.state().keys_after(presence::kMarkerKeys, swept_through_, limits::kGroupEntries);
  swept_through_ = keys.size() == limits::kGroupEntries ? keys.back() : Key();
  std::vector<Edit> expired;
  for (const Key& marker : keys)
    if (has_key(marker) &&
        step_.wall_millis() - ledger_.find(marker)->commit_wall_millis >= kKeepMillis)
      expired.push_back({marker, false});
  commit(expired);
}

bool Markers::any_private() const {
  return overflow_.size() > 0 || !ledger_.state().keys_after(kPrivacyMarkers, {}, 1).empty();
}

void Markers::commit(const std::vector<Edit>& edits) {
  std::map<Key, bool> wanted;  // a call may name an entity twice
  for (const Edit& edit : edits) {
    const auto& [marker, present, overflows] = edit;
    const bool has_row = overflow_.find(marker.value()) != nullptr;
    if (has_row && !has_key(marker) ? has_room_for_key(wanted.size()) : !overflows)
      wanted[marker] = present;
    if (has_row ? !is_due(edit) : !(overflows && present)) continue;
    if (present)
      overflow_.put(marker.value(), {step_.wall_millis(), stamp(marker)});
    else
      overflow_.erase(marker.value());
    tables_.force();
  }
  std::vector<Change> changes;
  for (const auto& [marker, present] : wanted) {
    if (!is_key_due({marker, present})) continue;
    if (count_ && has_key(marker) != present) *count_ = present ? *count_ + 1 : *count_ - 1;
    std::optional<Register> value;
    if (present) value = Register{ContentType::kText, {}};
    changes.push_back({marker, ledger_.system_record(std::move(value), {})});
    if (changes.size() == limits::kGroupEntries) ledger_.commit(std::exchange(changes, {}));
  }
  if (!changes.empty()) ledger_.commit(std::move(changes));
}

}  // namespace waggle::coord
