#pragma once

// Who last wrote each part of a JSON object, and when. The coordinator stores this with the key's
// record, and never sends it to replicas. resolver/part_dating.h keeps it current.
//
// A part is a path of member names, so an array is one part. A part without a date of its own has
// that of the nearest part above it. A record without dates was written as a whole.
//
//   dates := count { index }* count { repeats(1) path write }*
//   write := index, followed by version hlc(8) agent incarnation(8) seq at its first use
//
// The first list names the dates of the previous record that are gone, and the second the new ones.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/hlc.h"
#include "crdt/dot.h"

namespace waggle {

// Eight bytes for each name, so a part's path begins with those of the parts above it. The hash
// function is part of the store format.
using PartPath = std::string;
inline constexpr std::size_t kPartNameBytes = 8;
[[nodiscard]] PartPath part_below(PartPath parent, std::string_view name);

struct PartWrite {
  Revision version;
  Hlc hlc;
  Writer writer;
  friend auto operator<=>(const PartWrite&, const PartWrite&) = default;
};

struct PartDate {
  PartPath path;
  bool repeats = false;  // the write named the part, and left its value as it was
  std::shared_ptr<const PartWrite> write;

  friend std::strong_ordering operator<=>(const PartDate& a, const PartDate& b);
  friend bool operator==(const PartDate& a, const PartDate& b) { return (a <=> b) == 0; }
};

using PartDates = std::vector<PartDate>;  // sorted
using PartDatesPtr = std::shared_ptr<const PartDates>;
inline constexpr std::size_t kPartDatesMax = 4'096;

// `base` may be null.
void write_part_dates(ByteWriter& out, const PartDates& dates, const PartDates* base);
[[nodiscard]] PartDatesPtr read_part_dates(ByteReader& in, const PartDates* base);

}  // namespace waggle
