#include "tests/sim/value_truth.h"

#include <set>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "protocol/values/detached.h"

namespace waggle::sim {

bool is_same_value(const Register& a, const Register& b) {
  const auto described = [](const Register& value) {
    return stub_of(&value).value_or(Stub{value.content, value.bytes.size(), content_hash(value)});
  };
  return stub_of(&a) || stub_of(&b) ? described(a).same_value(described(b)) : a == b;
}

bool is_same_value(const std::optional<Register>& a, const std::optional<Register>& b) {
  return a && b ? is_same_value(*a, *b) : !a && !b;
}

std::string task_member(std::string_view task, std::string_view member) {
  const std::string unit = fmt::format("{} of {}; ", member, task);
  if (task.starts_with("short")) return '"' + unit + '"';
  const std::size_t bytes = kInlineTaskMemberBytes - 200 + hash128(unit).low % 800;
  std::string text = "\"";
  while (text.size() < bytes) text += unit;
  return text + '"';
}

void ValueTruth::take(const Batch& batch, const std::map<Key, RecordPtr>& records,
                      const std::vector<ParkedConflict>& waiting, const Found& found) {
  bool relevant = !unreleased_.empty();
  for (const Row& row : batch.rows) {
    if (const auto* chunk = std::get_if<ChunkRow>(&row)) {
      Stored& stored = unreleased_[{chunk->place.key, chunk->place.id}];
      stored.chunks[chunk->place.index] = std::make_shared<const std::string>(chunk->bytes);
      stored.verified.reset();
      relevant = true;
    } else if (const auto* release = std::get_if<ReleaseRow>(&row)) {
      for (const ReleasedValue& value : release->values) unreleased_.erase({value.key, value.id});
    } else if (const auto* record = std::get_if<RecordRow>(&row)) {
      relevant = relevant || !stubs_in({record->key, record->record}).empty();
    } else if (const auto* aux = std::get_if<AuxRow>(&row)) {
      if (aux->table == AuxTable::kUploads) take_upload(*aux);
    }
  }
  if (!relevant) return;

  std::set<Name> used;
  const auto refer = [&](const Key& key, const Register* value) {
    for (const Stub& stub : stubs_in(key.value(), value)) {
      check_stub(key, stub, found);
      used.emplace(key, stub.id);
    }
  };
  for (const auto& [key, record] : records) refer(key, register_in(record.get()));
  for (const ParkedConflict& conflict : waiting) {
    if (conflict.ancestor) refer(conflict.key, &*conflict.ancestor);
    for (const ConflictSide& side : conflict.sides)
      if (side.value) refer(conflict.key, &*side.value);
  }
  for (const auto& [row, name] : uploads_)
    if (!used.insert(name).second)
      found("values", fmt::format("an upload for {} goes on after its put", name.first.value()));
  for (const auto& [name, stored] : unreleased_)
    if (!used.contains(name))
      found("values", fmt::format("value {} of {} is unused, and was not released", name.second,
                                  name.first.value()));
}

void ValueTruth::take_upload(const AuxRow& row) {
  uploads_.erase(row.key);
  ByteReader name("upload", row.key);
  const Key key(name.string(limits::kKeyBytes));
  (void)name.string(limits::kIdBytes);
  // A longer key is that of the upload's content check.
  if (row.value.empty() || name.remaining() > sizeof(std::uint64_t)) return;
  ByteReader value("upload", row.value);
  (void)value.signed_number();
  uploads_[row.key] = {key, decode_stub(value.take(value.remaining())).value().id};
}

void ValueTruth::check_stub(const Key& key, const Stub& stub, const Found& found) {
  const auto stored = unreleased_.find({key, stub.id});
  if (stored == unreleased_.end() || stub.queued)
    return found("values", fmt::format("value {} of {} is in use, but has no bytes or was released",
                                       stub.id, key.value()));
  if (std::exchange(stored->second.verified, stub) == stub) return;
  Stub read{stub.content};
  for (const auto& [index, bytes] : stored->second.chunks) {
    read.extend(*bytes);
    if (!stub.large()) read.hash = content_hash(Register{stub.content, *bytes});
  }
  if (!read.same_value(stub))
    found("values", fmt::format("value {} of {} is stored with other bytes", stub.id, key.value()));
}

}  // namespace waggle::sim
