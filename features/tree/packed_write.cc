#include "features/tree/packed_write.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/packing.h"
#include "features/tree/rules.h"
#include "protocol/writes/shape.h"

namespace waggle::tree {
namespace {

constexpr std::string_view kPackedKey = "~tree/~packed";

bool is_plain_field_put(const Entry& entry) {
  const auto* put = std::get_if<PutOp>(&entry.op);
  const std::optional<KeyParts> key = parse_key(entry.key);
  return put != nullptr && key && put->type == ValueType::kRegister &&
         put->content == content_type_of(key->field) && entry.metadata.empty() &&
         entry.dependencies.empty() && std::holds_alternative<std::monostate>(entry.expect);
}

std::optional<Signature> read_signature(ByteReader& in) {
  Signature signature{};
  const std::string_view bytes = in.string(signature.size());
  if (bytes.empty()) return std::nullopt;
  if (bytes.size() != signature.size()) in.fail("a signature is too short");
  std::ranges::copy(bytes, signature.begin());
  return signature;
}

Result<std::string> apply_difference(std::string_view difference, const RecordPtr& base) {
  const std::optional<Register> earlier = register_of(base.get());
  if (!earlier) return failed(Code::kStale, "the base of a difference is no longer kept");
  return unpack(difference, limits::kValueBytes, earlier->bytes);
}

}  // namespace

std::optional<Entry> pack_write(const std::vector<Entry>& entries, const Record* committed) {
  if (!std::ranges::all_of(entries, is_plain_field_put) || exceeds_group(entries))
    return std::nullopt;
  std::optional<std::string> difference;
  Revision base;
  if (entries.size() == 1) {
    const std::optional<Register> earlier = register_of(committed);
    if (committed == nullptr || !earlier || !is_mergeable(entries.front().key)) return std::nullopt;
    difference = pack(std::get<PutOp>(entries.front().op).bytes, earlier->bytes);
    if (!difference) return std::nullopt;
    base = committed->version;
  }
  ByteWriter out;
  out.number(entries.size());
  std::string_view previous;
  for (const Entry& entry : entries) {
    const std::string_view key = entry.key.value();
    const auto shared =
        static_cast<std::size_t>(std::ranges::mismatch(key, previous).in1 - key.begin());
    out.number(shared);
    out.string(key.substr(shared));
    out.number(base.value());
    out.string(difference ? *difference : std::get<PutOp>(entry.op).bytes);
    out.string(entry.signature ? std::string(entry.signature->begin(), entry.signature->end())
                               : std::string());
    previous = key;
  }
  return Entry{Key(kPackedKey), {}, PutOp{ContentType::kBytes, out.take()}, {}};
}

bool is_packed_write(const Mutation& mutation) {
  return mutation.entries.size() == 1 && mutation.entries.front().key.value() == kPackedKey &&
         std::holds_alternative<PutOp>(mutation.entries.front().op);
}

Result<std::vector<Entry>> unpack_write(std::string_view packed, const BaseLookup& find_base) {
  ByteReader in("packed tree write", packed);
  std::vector<Entry> entries(in.number(limits::kGroupEntries));
  std::string key;
  for (Entry& entry : entries) {
    key.resize(in.number(key.size()));
    key += in.string(limits::kKeyBytes - key.size());
    entry.key = Key(key);
    // Only a single entry may be a difference, which bounds the size of the result.
    const Revision base(in.number(entries.size() == 1 ? limits::kNumberMax : 0));
    Result<std::string> value = std::string(in.string(limits::kValueBytes));
    entry.signature = read_signature(in);
    const std::optional<KeyParts> parts = parse_key(entry.key);
    if (!parts) in.fail("expected a key of a tree");
    if (in.failed()) break;
    if (base) value = apply_difference(*value, find_base(entry.key, base));
    if (!value) return failed(Code::kStale, value.error().text);
    entry.op = PutOp{content_type_of(parts->field), *std::move(value)};
  }
  return in.finish(std::move(entries));
}

}  // namespace waggle::tree
