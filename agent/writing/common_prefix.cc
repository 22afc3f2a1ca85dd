#include "agent/writing/common_prefix.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "agent/reading/received_state.h"
#include "crdt/sequence/alignment.h"

namespace waggle::agent_core {
namespace {

// With more fields than this, the whole key counts as removed.
constexpr std::size_t kPrefixLimitsMax = 16;

// The prefix's length after the edits, or nothing if one of them reaches past it.
std::optional<std::uint64_t> prefix_after(const EditOp& op, std::uint64_t units) {
  for (const SequenceEdit& edit : op.edits) {
    if (edit.at > units || edit.removed > units - edit.at) return std::nullopt;
    units += inserted_units(edit, unit_of(op)) - edit.removed;
  }
  return units;
}

}  // namespace

void CommonPrefix::add(Limit limit) {
  const auto same = std::ranges::find(limits_, limit.path, &Limit::path);
  if (same != limits_.end()) {
    same->units = std::min(same->units, limit.units);
    same->removed = same->removed || limit.removed;
  } else if (limits_.size() < kPrefixLimitsMax) {
    limits_.push_back(std::move(limit));
  } else {
    limits_ = {{{}, 0, true}};
  }
}

void CommonPrefix::exclude(const Op& op) {
  if (const auto* edit = std::get_if<EditOp>(&op_at_path(op)))
    add({field_path(op), std::ranges::min(edit->edits, {}, &SequenceEdit::at).at});
  else if (moves_positions(op))
    add({field_path(op), 0, true});
}

void CommonPrefix::exclude(const CommonPrefix& other) {
  for (const Limit& limit : other.limits_) add(limit);
}

CommonPrefix CommonPrefix::take(const std::vector<std::string>& field) {
  CommonPrefix taken;
  for (Limit& limit : std::exchange(limits_, {}))
    (is_within(limit.path, field) ? taken.limits_ : limits_).push_back(std::move(limit));
  return taken;
}

bool CommonPrefix::contains(const Op& op) const {
  const auto* edit = std::get_if<EditOp>(&op_at_path(op));
  return edit == nullptr || std::ranges::all_of(limits_, [&](const Limit& limit) {
           const bool applies =
               limit.removed ? is_within(field_path(op), limit.path) : field_path(op) == limit.path;
           return !applies || prefix_after(*edit, limit.units);
         });
}

std::size_t CommonPrefix::bytes() const {
  std::size_t bytes = limits_.size() * sizeof(Limit);
  for (const Limit& limit : limits_)
    for (const std::string& name : limit.path) bytes += sizeof(std::string) + name.size();
  return bytes;
}

void CommonPrefix::include(const Op& op) {
  if (!contains(op)) return exclude(op);
  const std::vector<std::string>& path = field_path(op);
  if (const auto* edit = std::get_if<EditOp>(&op_at_path(op))) {
    const auto limit = std::ranges::find(limits_, path, &Limit::path);
    if (limit != limits_.end()) limit->units = prefix_after(*edit, limit->units).value_or(0);
  } else if (moves_positions(op)) {
    std::erase_if(limits_, [&](const Limit& limit) { return is_within(limit.path, path); });
  }
}

}  // namespace waggle::agent_core
