#include "resolver/part_dating.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <span>
#include <utility>

#include "base/json/json_document.h"
#include "resolver/patch_targets.h"

namespace waggle {
namespace {

// The limit on the number of dates grows with the size of the document.
constexpr std::size_t kPartDatesMin = 32;
constexpr std::size_t kTextBytesPerDate = 8;

using MemberText = std::pair<std::string_view, std::string_view>;  // the quoted name, and the value

std::string_view without_space(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

// Sorted by name. Comparing texts costs a put a fraction of what parsing both values would.
std::vector<MemberText> member_texts(std::string_view object) {
  std::vector<MemberText> members;
  for (std::size_t at = 0, depth = 0, start = 1, colon = 0; at < object.size(); ++at) {
    const char next = object[at];
    if (next == '"') {
      for (++at; at < object.size() && object[at] != '"'; ++at)
        if (object[at] == '\\') ++at;
    } else if (next == '{' || next == '[') {
      ++depth;
    } else if (next == ':' && depth == 1) {
      colon = at;
    } else if (next == ',' ? depth == 1 : (next == '}' || next == ']') && --depth == 0) {
      if (colon > start)
        members.emplace_back(without_space(object.substr(start, colon - start)),
                             without_space(object.substr(colon + 1, at - colon - 1)));
      start = at + 1;
    }
  }
  if (!std::ranges::is_sorted(members)) std::ranges::sort(members);
  return members;
}

PartPath part_of_member(const PartPath& parent, std::string_view quoted) {
  if (quoted.size() >= 2 && !quoted.contains('\\'))
    return part_below(parent, quoted.substr(1, quoted.size() - 2));
  const Json name = parse_json(quoted).value_or(Json());
  return part_below(parent, name.text() != nullptr ? *name.text() : quoted);
}

// An empty text stands for an absent value. Stops once `parts` exceeds the limit of dates.
void add_changed_parts(std::string_view before, std::string_view after, const PartPath& path,
                       std::vector<PartPath>& parts) {
  if (!after.starts_with('{') || !(before.empty() ? after != "{}" : before.starts_with('{')) ||
      path.size() == kJsonNestingMax * kPartNameBytes)
    return parts.push_back(path);
  const std::vector<MemberText> old_members = member_texts(before);
  const std::vector<MemberText> new_members = member_texts(after);
  std::span was(old_members);
  std::span now(new_members);
  while ((!was.empty() || !now.empty()) && parts.size() <= kPartDatesMax) {
    const std::string_view name =
        now.empty() || (!was.empty() && was[0].first < now[0].first) ? was[0].first : now[0].first;
    const auto take = [&](std::span<const MemberText>& rest) {
      if (rest.empty() || rest[0].first != name) return std::string_view();
      return std::exchange(rest, rest.subspan(1))[0].second;
    };
    const std::string_view from = take(was);
    if (const std::string_view to = take(now); from != to)
      add_changed_parts(from, to, part_of_member(path, name), parts);
  }
}

// Sorted. No part lies within another.
std::vector<PartPath> changed_parts(const Record& before, const Register& after) {
  std::vector<PartPath> parts;
  if (const std::string& text = register_in(&before)->bytes; text != after.bytes)
    add_changed_parts(text, after.bytes, {}, parts);
  if (parts.size() > kPartDatesMax) return {PartPath()};
  std::ranges::sort(parts);
  return parts;
}

// True if the path is one of the sorted `parts`, or lies within one.
bool is_within_parts(std::string_view path, const std::vector<PartPath>& parts) {
  for (std::size_t size = 0; size <= path.size(); size += kPartNameBytes)
    if (std::ranges::binary_search(parts, path.substr(0, size), std::less<>())) return true;
  return false;
}

PartWrite write_of(const Record& record) {
  return {record.version, record.hlc, record.writer};
}

// Stands for both, and is nobody's own write.
PartWrite joined(const PartWrite& a, const PartWrite& b) {
  return {
      std::max(a.version, b.version), std::max(a.hlc, b.hlc), {AgentId(kCoordinatorName), {}, {}}};
}

bool has_missed(const Author& author, const PartWrite& write) {
  return write.version > author.seen && !author.wrote(write.writer);
}

// The oldest dates become dates of the whole, which can only cause a conflict. The last of their
// writers keeps one of its own, so that it does not conflict with itself.
void fold_oldest(PartDates& dates, std::size_t limit) {
  if (dates.size() <= limit) return;
  std::ranges::sort(dates, {}, [](const PartDate& date) { return date.write->version; });
  const auto end = dates.end() - static_cast<std::ptrdiff_t>(limit * 3 / 4);
  const Writer last = std::prev(end)->write->writer;
  enum Group : std::uint8_t { kLastWriter, kOtherWriters, kRepeats };
  std::map<Group, PartWrite> groups;
  for (const PartDate& date : std::span(dates.begin(), end)) {
    const Writer& writer = date.write->writer;
    const bool is_last = writer.agent == last.agent && writer.incarnation == last.incarnation;
    const Group group = date.repeats ? kRepeats : is_last ? kLastWriter : kOtherWriters;
    PartWrite& all = groups[group] = joined(groups[group], *date.write);
    if (group == kLastWriter) all.writer = writer;
  }
  dates.erase(dates.begin(), end);
  for (const auto& [group, write] : groups)
    dates.push_back({{}, group == kRepeats, std::make_shared<const PartWrite>(write)});
}

// The dates that these changes leave.
PartDates dates_outside(const Record& record, const std::vector<PartPath>& changed) {
  PartDates dates = record.part_dates ? *record.part_dates : PartDates();
  if (!record.part_dates)
    dates.push_back({{}, false, std::make_shared<const PartWrite>(write_of(record))});
  std::erase_if(dates, [&](const PartDate& date) { return is_within_parts(date.path, changed); });
  return dates;
}

PartDatesPtr share_dates(PartDates dates, const Register& value) {
  fold_oldest(dates,
              std::min(kPartDatesMin + value.bytes.size() / kTextBytesPerDate, kPartDatesMax));
  const auto unsorted = std::ranges::is_sorted_until(dates);
  std::sort(unsorted, dates.end());
  std::ranges::inplace_merge(dates, unsorted);
  return std::make_shared<const PartDates>(std::move(dates));
}

// A part keeps only its latest repetition.
void add_repeats(PartDates& dates, std::vector<PartPath> parts,
                 const std::shared_ptr<const PartWrite>& write) {
  std::vector<bool> is_dated(parts.size());
  for (PartDate& date : dates) {
    const auto part = date.repeats ? std::ranges::lower_bound(parts, date.path) : parts.end();
    if (part == parts.end() || *part != date.path) continue;
    is_dated[static_cast<std::size_t>(part - parts.begin())] = true;
    if (date.write->hlc < write->hlc) date.write = write;
  }
  for (auto [part, dated] : std::views::zip(parts, is_dated))
    if (!dated) dates.push_back({std::move(part), true, write});
}

}  // namespace

PartDatesPtr date_parts(const Record& before, const Record& after) {
  const Register& value = *register_in(&after);
  std::vector<PartPath> changed = changed_parts(before, value);
  PartDates dates = dates_outside(before, changed);
  const auto write = std::make_shared<const PartWrite>(write_of(after));
  for (PartPath& part : changed) dates.push_back({std::move(part), false, write});
  return share_dates(std::move(dates), value);
}

PartDatesPtr date_parts(const Record& before, const Register& after, const Op& op,
                        const Author& author, Revision version, bool combined) {
  const std::vector<PartPath> changed = changed_parts(before, after);
  PartDates dates = dates_outside(before, changed);
  const auto write = std::make_shared<const PartWrite>(version, author.hlc, author.writer());
  const bool replaces_all = is_one_of<PutOp, ReplaceOp>(op) && !combined;
  // It has also replaced the values that its author had missed and happens to agree with.
  if (replaces_all && before.version > author.seen)
    for (PartDate& date : dates)
      if (!date.repeats && has_missed(author, *date.write))
        date.write = std::make_shared<const PartWrite>(date.write->version, date.write->hlc,
                                                       author.writer());

  std::vector<PartPath> named;
  if (replaces_part(op)) named = PatchTargets(op, nullptr).named_parts();
  for (const PartPath& part : changed) {
    auto date = write;
    // An increment, for example, builds on a value that its author may not have seen.
    if (!replaces_all && (combined || !is_within_parts(part, named)))
      for (const PartWrite& missed : missed_writes(before, part, author))
        date = std::make_shared<const PartWrite>(joined(*date, missed));
    dates.push_back({part, false, std::move(date)});
  }
  std::erase_if(named, [&](const PartPath& part) { return is_within_parts(part, changed); });
  add_repeats(dates, std::move(named), write);
  return share_dates(std::move(dates), after);
}

std::vector<PartWrite> missed_writes(const Record& record, const PartPath& part,
                                     const Author& author, bool with_root) {
  std::vector<PartWrite> missed;
  if (!record.part_dates) {
    if (with_root && has_missed(author, write_of(record))) missed.push_back(write_of(record));
    return missed;
  }
  const PartDates& dates = *record.part_dates;
  const auto add = [&](const PartDate& date) {
    if (has_missed(author, *date.write) && (!date.repeats || date.write->hlc > author.hlc))
      missed.push_back(*date.write);
  };
  for (auto within = std::ranges::upper_bound(dates, part, {}, &PartDate::path);
       within != dates.end() && within->path.starts_with(part); ++within)
    add(*within);
  // From the part up to the root. Of the changes, only the nearest counts.
  bool has_change = false;
  for (PartPath above = part;; above.resize(above.size() - kPartNameBytes)) {
    const bool changes_count = !has_change && (with_root || !above.empty());
    for (const PartDate& date : std::ranges::equal_range(dates, above, {}, &PartDate::path)) {
      if (date.repeats || changes_count) add(date);
      has_change = has_change || !date.repeats;
    }
    if (above.empty()) return missed;
  }
}

Record as_written_by(const Record& record, const PartWrite& rival) {
  Record weighed = record;
  weighed.version = std::min(rival.version, record.version);
  weighed.hlc = rival.hlc;
  weighed.writer = rival.writer;
  if (weighed.stamp() != rival.hlc) {
    MergeState state = *record.merge_state;
    state.stamps.erase(kRootPath);
    weighed.merge_state = share_state(std::move(state));
  }
  return weighed;
}

}  // namespace waggle
