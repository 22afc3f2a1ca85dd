#pragma once

// Translates edits from the sequence that their author believed in to the actual one. The two
// differ by edits that were refused: the believed one has units that never existed, and lacks units
// that were never removed.

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "crdt/sequence/sequence.h"

namespace waggle {

class Alignment {
 public:
  // Both lists come from Sequence::units_seen(). `is_refused` holds for the units of refused
  // insertions. Returns nothing unless the other believed units are among the actual ones, in
  // order.
  [[nodiscard]] static std::optional<Alignment> of(
      std::span<const UnitRef> believed, std::span<const UnitRef> actual,
      const std::function<bool(const UnitRef&)>& is_refused);

  // Returns edits that remove the same units, as far as they exist, and insert after the same unit.
  // The alignment then describes both sequences after the edits. Returns nothing if a position is
  // past the end, and the alignment must then be discarded.
  [[nodiscard]] std::optional<std::vector<SequenceEdit>> translate(
      const std::vector<SequenceEdit>& edits, SequenceUnit unit);
  // Records that the edits' insertions were appended to both sequences.
  void append(const std::vector<SequenceEdit>& edits, SequenceUnit unit);

 private:
  enum class Side : std::uint8_t { kBoth, kBelieved, kActual };
  struct Run {
    Side side = Side::kBoth;
    std::uint64_t units = 0;
  };

  void push(Side side, std::uint64_t units);
  [[nodiscard]] bool translate(const SequenceEdit& edit, SequenceUnit unit,
                               std::vector<SequenceEdit>& out);

  std::vector<Run> runs_;
};

// The characters or elements that an edit inserts.
[[nodiscard]] std::uint64_t inserted_units(const SequenceEdit& edit, SequenceUnit unit);

}  // namespace waggle
