#include "protocol/writes/mutation.h"

#include <algorithm>
#include <tuple>

#include "protocol/values/detached.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {
bool operator==(const Outcome& a, const Outcome& b) {
  const auto fields = [](const Outcome& o) {
    return std::tie(o.code, o.level, o.revision, o.changed, o.reason, o.conflict, o.key, o.expected,
                    o.coordinator_wall_millis, o.retry_millis, o.parked, o.text, o.returned,
                    o.attempt_end);
  };
  return fields(a) == fields(b) && (a.committed == b.committed ||
                                    (a.committed && b.committed && *a.committed == *b.committed));
}

std::size_t wire_size(const Outcome& outcome) {
  constexpr std::size_t kFixed = 96;
  std::size_t size = kFixed + outcome.key.value().size() + outcome.text.size();
  if (outcome.committed) size += attached_size({outcome.key, outcome.committed});
  if (outcome.returned) size += outcome.returned->bytes.size();
  return size;
}

bool report_partial_loss(Outcome& outcome) {
  // The edit of a deleted tree node has lost nothing: it undoes or disputes the deletion.
  if (outcome.code != Code::kCommitted || outcome.conflict == ConflictKind::kNone ||
      outcome.conflict == ConflictKind::kDeleteUpdate)
    return false;
  outcome.code = Code::kConflict;
  return true;
}

bool continues_run(const Outcome& first, std::uint64_t length, const Outcome& next) {
  const auto is_plain_commit = [](const Outcome& outcome) {
    // Stops compiling when Outcome gains a field.
    const auto& [code, level, revision, changed, reason, conflict, recipients, key, committed,
                 expected, parked, wall_millis, retry_millis, text, returned, attempt_end] =
        outcome;
    return code == Code::kCommitted && changed && reason == Reason::kNone &&
           conflict == ConflictKind::kNone && recipients == 0 && key.empty() && !committed &&
           !expected && !parked && wall_millis == 0 && retry_millis == 0 && text.empty() &&
           !returned && attempt_end == AttemptEnd::kNone;
  };
  return next.revision.value() == first.revision.value() + length && next.level == first.level &&
         is_plain_commit(first) && is_plain_commit(next);
}

void BaseDetails::describe(Overwrite overwrite, DocumentPart part, Positions positions) {
  if (overwrite != Overwrite{})
    subject = overwrite;
  else if (part != DocumentPart{})
    subject = std::move(part);
  else if (positions.counted_at)
    subject = positions;
  else
    subject = {};
}

bool includes_write(const std::vector<OwnThrough>& lines, const OwnThrough& write) {
  return std::ranges::any_of(lines, [&](const OwnThrough& line) {
    return line.incarnation == write.incarnation && write.seq <= line.seq;
  });
}

std::optional<std::int64_t> expiry_of(const Mutation& mutation, const Entry& entry) {
  return entry.expires_millis.transform([&](std::int64_t millis) {
    return static_cast<std::int64_t>(mutation.hlc.millis()) +
           std::clamp(millis, -kMaxTtlMillis, kMaxTtlMillis);
  });
}

void restamp(Mutation& mutation, Hlc hlc) {
  for (Entry& entry : mutation.entries)
    if (const std::optional<std::int64_t> expiry = expiry_of(mutation, entry))
      entry.expires_millis = *expiry - static_cast<std::int64_t>(hlc.millis());
  mutation.hlc = hlc;
}

bool has_dependencies(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries)
    if (!entry.dependencies.empty()) return true;
  return false;
}

std::size_t wire_size(const Mutation& mutation) {
  std::size_t size = 96 + 16 * mutation.context.own_through.size();
  if (mutation.attempt) size += 8 + mutation.attempt.task.size();
  if (mutation.remote) size += sizeof(RemoteWrite);
  for (const Entry& entry : mutation.entries) {
    size += 64 + entry.key.value().size() + input_bytes(entry.op);
    for (const auto& [name, text] : entry.metadata) size += 32 + name.size() + text.size();
    if (entry.signature) size += 72;
    for (const Dependency& one : entry.dependencies) size += 16 + one.key.value().size();
  }
  return size;
}

}  // namespace waggle
