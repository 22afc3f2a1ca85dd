#include "protocol/values/record.h"

#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "crdt/extensions.h"
#include "crdt/value_delta.h"
#include "protocol/keys/keyspace.h"

namespace waggle {
namespace {

auto plain_parts(const Record& record) {
  return std::tie(record.value, record.version, record.commit_wall_millis, record.hlc,
                  record.writer, record.metadata, record.content, record.receipt, record.receipts,
                  record.ephemeral);
}

}  // namespace

bool operator==(const Record& a, const Record& b) {
  const bool same_choice = a.choice == b.choice || (a.choice && b.choice && *a.choice == *b.choice);
  const bool same_signature =
      a.signature == b.signature || (a.signature && b.signature && *a.signature == *b.signature);
  return same_choice && same_signature && plain_parts(a) == plain_parts(b);
}

std::optional<std::string> delta_between(const Record& from, const Record& to, Packing packing) {
  if (const std::shared_ptr<const PreparedDelta> prepared = to.prepared.lock();
      prepared && packing == Packing::kAuto && prepared->from == from.content &&
      prepared->to == to.content)
    return prepared->bytes;
  return encode_delta(*from.value, *to.value, packing);
}

bool operator==(const Change& a, const Change& b) {
  return a.key == b.key &&
         (a.record == b.record || (a.record && b.record && *a.record == *b.record));
}

Hash128 digest_part(const Key& key, const Record& record) {
  // Replicas hold no mail. Stored digests count a decimal counter as a register.
  if (!record.live() || !is_replicated_key(key.value())) return {};
  const Value& value = *record.value;
  CanonicalBytes bytes(key.value().size() + 40);
  bytes.text(key.value());
  bytes.u64(record.version.value());
  bytes.u8(static_cast<std::uint8_t>(decimal_total(value) ? ValueType::kRegister : type_of(value)));
  bytes.u64(record.content.high);
  bytes.u64(record.content.low);
  return bytes.hash();
}

std::size_t wire_size(const Key& key, const Record& record) {
  constexpr std::size_t kFixed = 160;
  std::size_t size = kFixed + key.value().size() + record.writer.agent.value().size();
  if (record.value) size += size_of(*record.value);
  for (const auto& [name, text] : record.metadata) size += 32 + name.size() + text.size();
  if (record.choice) size += 32 + record.choice->rule.size();
  if (record.signature) size += 96;
  return size;
}

std::size_t wire_size(const Change& change) {
  return wire_size(change.key, *change.record) + (change.delta ? change.delta->bytes.size() : 0);
}

Result<Change> completed(const Change& change, const Record* held) {
  if (!change.delta) return change;
  const Delta& delta = *change.delta;
  if (held == nullptr || !held->live() || held->version != delta.from)
    return failed(
        Code::kStale,
        fmt::format("the delta for '{}' applies to version {}, but the replica has version {}",
                    change.key.value(), delta.from.value(),
                    held != nullptr ? held->version.value() : 0));
  Result<Value> value = apply_delta(*held->value, delta.bytes);
  if (!value) return failed(Code::kCorrupt, std::move(value.error().text));
  if (content_hash(*value) != change.record->content)
    return failed(Code::kCorrupt, fmt::format("'{}' at version {} does not match its content hash",
                                              change.key.value(), change.record->version.value()));
  auto whole = std::make_shared<Record>(*change.record);
  whole->value = *std::move(value);
  return Change{change.key, std::move(whole)};
}

std::optional<Register> register_of(const Record* record) {
  const Register* value = register_in(record);
  return value != nullptr ? std::optional(*value) : std::nullopt;
}

AgentId shown_writer(const Record& record) {
  // A round's commit has a sequence number, and may have its application's metadata.
  const bool may_be_merged = record.writer.agent.value() == kCoordinatorName && !record.writer.seq;
  const auto author = may_be_merged ? record.metadata.find(kMergedFrom) : record.metadata.end();
  return author != record.metadata.end() ? AgentId(author->second) : record.writer.agent;
}

std::string metadata_text(const Metadata& metadata, const char* name) {
  const auto found = metadata.find(name);
  return found == metadata.end() ? std::string() : found->second;
}

std::shared_ptr<const Choice> choice_over(const Record* standing, std::string rule) {
  if (!register_of(standing)) return nullptr;
  return std::make_shared<const Choice>(
      Choice{std::move(rule), standing->version, standing->writer});
}

}  // namespace waggle
