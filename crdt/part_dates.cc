#include "crdt/part_dates.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>

#include "base/hash.h"
#include "base/json/json_document.h"
#include "base/limits.h"

namespace waggle {
namespace {

const PartDates kNoDates;

std::shared_ptr<const PartWrite> read_part_write(ByteReader& in) {
  return std::make_shared<const PartWrite>(
      PartWrite{Revision(in.number(limits::kNumberMax)),
                {in.fixed64()},
                {AgentId(in.string(limits::kIdBytes)), Incarnation(in.fixed64()),
                 Seq(in.number(limits::kNumberMax))}});
}

}  // namespace

PartPath part_below(PartPath parent, std::string_view name) {
  const std::uint64_t hash = hash128(name).low;
  for (std::size_t i = 0; i < kPartNameBytes; ++i) parent += static_cast<char>(hash >> (8 * i));
  return parent;
}

std::strong_ordering operator<=>(const PartDate& a, const PartDate& b) {
  const auto order = std::tie(a.path, a.repeats) <=> std::tie(b.path, b.repeats);
  return order != 0 || a.write == b.write ? order : *a.write <=> *b.write;
}

void write_part_dates(ByteWriter& out, const PartDates& dates, const PartDates* base) {
  const PartDates& before = base != nullptr ? *base : kNoDates;
  std::vector<std::size_t> gone;
  std::vector<const PartDate*> added;
  std::size_t index = 0;
  for (const PartDate& date : dates) {
    for (; index < before.size() && before[index] < date; ++index) gone.push_back(index);
    if (index < before.size() && before[index] == date)
      ++index;
    else
      added.push_back(&date);
  }
  for (; index < before.size(); ++index) gone.push_back(index);

  out.number(gone.size());
  for (const std::size_t one : gone) out.number(one);
  out.number(added.size());
  std::map<const PartWrite*, std::size_t> writes;
  for (const PartDate* date : added) {
    out.u8(date->repeats ? 1 : 0);
    out.string(date->path);
    const auto [known, is_new] = writes.try_emplace(date->write.get(), writes.size());
    out.number(known->second);
    if (!is_new) continue;
    const auto& [version, hlc, writer] = *date->write;
    out.number(version.value());
    out.fixed64(hlc.bits);
    out.string(writer.agent.value());
    out.fixed64(writer.incarnation.value());
    out.number(writer.seq.value());
  }
}

PartDatesPtr read_part_dates(ByteReader& in, const PartDates* base) {
  PartDates dates = base != nullptr ? *base : kNoDates;
  for (std::size_t left = in.count(1); left > 0 && !in.failed(); --left) {
    if (const std::size_t index = in.number(); index < dates.size())
      dates[index].write = nullptr;
    else
      in.fail("it removes a date that does not exist");
  }
  std::erase_if(dates, [](const PartDate& date) { return !date.write; });
  std::vector<std::shared_ptr<const PartWrite>> writes;
  for (std::size_t left = in.count(3); left > 0 && !in.failed(); --left) {
    const bool repeats = in.number(1) != 0;
    const std::string_view path = in.string(kJsonNestingMax * kPartNameBytes);
    const std::size_t index = in.number(writes.size());
    if (index == writes.size()) writes.push_back(read_part_write(in));
    dates.push_back({PartPath(path), repeats, writes[index]});
  }
  std::ranges::sort(dates);
  return std::make_shared<const PartDates>(std::move(dates));
}

}  // namespace waggle
