#include "crdt/sequence/alignment.h"

#include <algorithm>
#include <utility>

namespace waggle {

std::uint64_t inserted_units(const SequenceEdit& edit, SequenceUnit unit) {
  if (unit == SequenceUnit::kElement) return edit.inserted.size();
  std::uint64_t units = 0;
  for (const std::string& piece : edit.inserted) units += units_in(piece, unit);
  return units;
}

std::optional<Alignment> Alignment::of(std::span<const UnitRef> believed,
                                       std::span<const UnitRef> actual,
                                       const std::function<bool(const UnitRef&)>& is_refused) {
  Alignment alignment;
  auto next = actual.begin();
  for (const UnitRef& unit : believed) {
    if (is_refused(unit)) {
      alignment.push(Side::kBelieved, 1);
      continue;
    }
    const auto same = std::find(next, actual.end(), unit);
    if (same == actual.end()) return std::nullopt;
    alignment.push(Side::kActual, static_cast<std::uint64_t>(same - next));
    alignment.push(Side::kBoth, 1);
    next = std::next(same);
  }
  alignment.push(Side::kActual, static_cast<std::uint64_t>(actual.end() - next));
  return alignment;
}

void Alignment::push(Side side, std::uint64_t units) {
  if (units == 0) return;
  if (runs_.empty() || runs_.back().side != side) runs_.push_back({side, 0});
  runs_.back().units += units;
}

void Alignment::append(const std::vector<SequenceEdit>& edits, SequenceUnit unit) {
  for (const SequenceEdit& edit : edits) push(Side::kBoth, inserted_units(edit, unit));
}

std::optional<std::vector<SequenceEdit>> Alignment::translate(
    const std::vector<SequenceEdit>& edits, SequenceUnit unit) {
  std::vector<SequenceEdit> translated;
  for (const SequenceEdit& edit : edits)
    if (!translate(edit, unit, translated)) return std::nullopt;
  return translated;
}

bool Alignment::translate(const SequenceEdit& edit, SequenceUnit unit,
                          std::vector<SequenceEdit>& out) {
  std::vector<Run> before = std::exchange(runs_, {});
  auto run = before.begin();
  std::uint64_t position = 0;  // in the actual sequence
  const auto keep = [&](std::uint64_t units) {
    push(run->side, units);
    if (run->side != Side::kBelieved) position += units;
  };
  // Passes this many believed units, and keeps the units between them that only really exist.
  const auto pass = [&](std::uint64_t left, const auto& visit) {
    while (left > 0 && run != before.end()) {
      const bool believed = run->side != Side::kActual;
      const std::uint64_t units = believed ? std::min(left, run->units) : run->units;
      if (believed) {
        visit(units);
        left -= units;
      } else {
        keep(units);
      }
      run->units -= units;
      if (run->units == 0) ++run;
    }
    return left == 0;
  };

  if (!pass(edit.at, keep)) return false;
  const std::uint64_t inserted = inserted_units(edit, unit);
  std::vector<SequenceEdit> pieces = {{position, 0, edit.inserted}};
  push(Side::kBoth, inserted);
  position += inserted;
  std::uint64_t piece_end = position;
  const bool fits = pass(edit.removed, [&](std::uint64_t units) {
    if (run->side != Side::kBoth) return;
    if (std::exchange(piece_end, position) != position) pieces.push_back({position, 0, {}});
    pieces.back().removed += units;
  });
  if (!fits) return false;
  for (; run != before.end(); ++run) push(run->side, run->units);
  for (SequenceEdit& piece : pieces)
    if (piece.removed > 0 || !piece.inserted.empty()) out.push_back(std::move(piece));
  return true;
}

}  // namespace waggle
