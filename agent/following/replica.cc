#include "agent/following/replica.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include "base/check.h"
#include "protocol/values/compact_changes.h"

namespace waggle {
namespace {

// The writer's id and the value follow it.
struct PackedRegister {
  Revision version;
  std::int64_t commit_wall_millis;
  Hlc hlc;
  Incarnation incarnation;
  Seq seq;
  Hash128 content;
  std::uint32_t writer_bytes;
  ContentType type;
};

std::vector<char> pack_register(const Record& record, const Register& value) {
  const std::string& writer = record.writer.agent.value();
  const PackedRegister head{record.version,
                            record.commit_wall_millis,
                            record.hlc,
                            record.writer.incarnation,
                            record.writer.seq,
                            record.content,
                            static_cast<std::uint32_t>(writer.size()),
                            value.content};
  std::vector<char> packed(sizeof head + writer.size() + value.bytes.size());
  std::memcpy(packed.data(), &head, sizeof head);
  std::ranges::copy(value.bytes, std::ranges::copy(writer, packed.data() + sizeof head).out);
  return packed;
}

RecordPtr unpack_register(const std::vector<char>& packed) {
  PackedRegister head{};
  std::memcpy(&head, packed.data(), sizeof head);
  const std::string_view rest = std::string_view(packed).substr(sizeof head);
  auto record = std::make_shared<Record>();
  record->value = Register{head.type, std::string(rest.substr(head.writer_bytes))};
  record->version = head.version;
  record->commit_wall_millis = head.commit_wall_millis;
  record->hlc = head.hlc;
  record->writer = {AgentId(std::string(rest.substr(0, head.writer_bytes))), head.incarnation,
                    head.seq};
  record->content = head.content;
  return record;
}

}  // namespace

const RecordPtr& Replica::Held::record() const {
  if (!record_) record_ = unpack_register(std::exchange(packed_, {}));
  return record_;
}

void Replica::restore(const Key& key, RecordPtr record) {
  const Register* const value = register_in(record.get());
  if (value == nullptr || !is_bare(*record)) return apply({key, std::move(record)});
  Held& held = count(key, *record);
  held.record_ = nullptr;
  held.packed_ = pack_register(*record, *value);
}

RecordPtr Replica::find(const Key& key) const {
  const auto* found = records_.find(key);
  return found == nullptr ? nullptr : found->second.record();
}

void Replica::apply(const Change& change) {
  if (!change.record || !change.record->live()) {
    const auto* found = records_.find(change.key);
    if (found == nullptr) return;
    digest_ -= found->second.part;
    bytes_ -= found->second.bytes;
    records_.erase(*found);
    return;
  }
  Held& held = count(change.key, *change.record);
  held.record_ = change.record;
  held.packed_ = std::vector<char>();
}

Replica::Held& Replica::count(const Key& key, const Record& record) {
  Held& held = records_.try_emplace(key).first->second;
  digest_ -= std::exchange(held.part, digest_part(key, record));
  bytes_ -= std::exchange(held.bytes, wire_size(key, record));
  digest_ += held.part;
  bytes_ += held.bytes;
  return held;
}

void Replica::clear() {
  records_.clear();
  digest_ = {};
  bytes_ = 0;
}

void Replica::check_invariants(bool partial) const {
  Hash128 digest;
  std::uint64_t bytes = 0;
  for (const auto& [key, held] : records()) {
    const RecordPtr& record = held.record();
    WAGGLE_CHECK(record && record->live() && (partial || record->version <= cursor_.revision),
                 "a record that the cursor does not cover");
    digest += digest_part(key, *record);
    bytes += wire_size(key, *record);
  }
  WAGGLE_CHECK(digest == digest_ && bytes == bytes_, "derived sums are wrong");
}

}  // namespace waggle
