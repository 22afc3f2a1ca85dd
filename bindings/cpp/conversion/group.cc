#include <algorithm>
#include <fstream>
#include <istream>
#include <sstream>
#include <utility>

#include <waggle/group.h>

#include "base/element.h"
#include "base/json/json_document.h"
#include "base/text.h"
#include "bindings/cpp/conversion/application_code.h"
#include "bindings/cpp/conversion/convert.h"
#include "client/value_stream.h"
#include "ops/builders.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {
namespace {

WriteGroup& append(WriteGroup& group, std::string_view key, Op op) {
  group.parts().entries.push_back({Key(key), {}, std::move(op), {}});
  return group;
}

ValueType to_type(ItemType type) {
  return static_cast<ValueType>(type);
}

// The entry of the same key and operation becomes the last one, which the next if_version() means.
template <typename SetOp>
WriteGroup& join(WriteGroup& group, std::string_view key, std::string_view element, ItemType type) {
  WriteGroup::Parts& parts = group.parts();
  const auto same = std::ranges::find_if(parts.entries, [&](const Entry& entry) {
    const auto* op = std::get_if<SetOp>(&entry.op);
    return entry.key.value() == key && op != nullptr && op->type == to_type(type);
  });
  if (same == parts.entries.end())
    return append(group, key, SetOp{{string_element(std::string(element))}, to_type(type)});
  std::get<SetOp>(same->op).elements.push_back(string_element(std::string(element)));
  std::rotate(same, same + 1, parts.entries.end());
  return group;
}

// The entry that a call speaks of; null: there is none, which is remembered.
Entry* entry_before(WriteGroup::Parts& parts, std::string_view call) {
  if (!parts.entries.empty()) return &parts.entries.back();
  parts.misused(std::string(call) + " must follow a write in the group");
  return nullptr;
}

Amount exact_amount(WriteGroup::Parts& parts, const Decimal& amount) {
  const Result<Amount> parsed = parse_amount(amount.text);
  if (!parsed) parts.misused(parsed.error().text);
  return parsed.value_or(0);
}

void sort_elements(Op& op) {
  std::vector<std::string>* elements = nullptr;
  if (auto* adding = std::get_if<SetAddOp>(&op)) elements = &adding->elements;
  if (auto* removing = std::get_if<SetRemoveOp>(&op)) elements = &removing->elements;
  if (elements != nullptr) *elements = cli::sorted_unique(std::move(*elements));
}

Result<std::string> read_chunk(std::istream& in) {
  std::string chunk(kValueChunkBytes, '\0');
  // A stream may also throw at its regular end, so its state decides.
  const Status read = call_application([&] { in.read(chunk.data(), std::ssize(chunk)); });
  if ((!read || in.fail()) && (in.bad() || !in.eof()))
    return failed(Code::kRejected, "reading the value from its stream failed");
  chunk.resize(static_cast<std::size_t>(in.gcount()));
  return chunk;
}

Result<Register> store_stream(const Key& key, ContentType content, std::istream& in,
                              const StoreValue& store) {
  if (!in) return failed(Code::kRejected, "the stream is not open, or was already read");
  ValueSource source{content, [&in] { return read_chunk(in); }};
  // Some buffers throw to say that they cannot seek.
  const auto seek = [&in](std::streamoff offset, std::ios::seekdir from) -> std::streamoff {
    return call_application([&] { return in.rdbuf()->pubseekoff(offset, from, std::ios::in); })
        .value_or(-1);
  };
  if (const std::streamoff start = seek(0, std::ios::cur); start >= 0) {
    source.rewind = [&in, start] {
      in.clear();
      return call_application([&] { in.seekg(start); });  // other failures show in the next read
    };
    // Another kind of buffer may be unable to come back from its end.
    if (dynamic_cast<std::filebuf*>(in.rdbuf()) != nullptr ||
        dynamic_cast<std::stringbuf*>(in.rdbuf()) != nullptr) {
      if (const std::streamoff end = seek(0, std::ios::end); end > start) source.size = end - start;
      seek(start, std::ios::beg);
    }
  }
  Result<Register> stored = store(key, std::move(source));
  if (!stored || stored->content != ContentType::kJson) return stored;
  Result<std::string> canonical = canonical_json(key.value(), stored->bytes);
  if (!canonical) return std::unexpected(std::move(canonical.error()));
  return Register{content, *std::move(canonical)};
}

// Replaces a stream or a large value with what `store` returns for it.
Status store_put(Entry& entry, const WriteGroup::Parts& group, const StoreValue& store) {
  const auto stream = group.streams.find(entry.key);
  const bool is_stream = stream != group.streams.end();
  if (!is_stream && !is_large_put(entry.op)) return {};
  auto* const put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr || put->type != ValueType::kRegister)
    return failed(Code::kRejected, "put_stream() excludes field() and beside()");
  if (InCallback::here())
    return failed(Code::kRejected,
                  may_block("a put of a stream or of more than 1 MiB").error().text);
  Result<Register> stored =
      is_stream ? store_stream(entry.key, put->content, *stream->second, store)
                : store(entry.key, source_of({put->content, std::move(put->bytes)}));
  if (stored) *put = {stored->content, std::move(stored->bytes)};
  return to_status(stored);
}

}  // namespace

WriteGroup::WriteGroup() : parts_(std::make_unique<Parts>()) {}
WriteGroup::WriteGroup(const WriteGroup& other) : parts_(std::make_unique<Parts>(*other.parts_)) {}
WriteGroup::WriteGroup(WriteGroup&& other) noexcept
    : parts_(std::exchange(other.parts_, std::make_unique<Parts>())) {}
WriteGroup& WriteGroup::operator=(const WriteGroup& other) {
  *parts_ = *other.parts_;
  return *this;
}
WriteGroup& WriteGroup::operator=(WriteGroup&& other) noexcept {
  parts_.swap(other.parts_);
  return *this;
}
WriteGroup::~WriteGroup() = default;

WriteGroup& WriteGroup::put(std::string_view key, std::string_view text) {
  if (!is_utf8(text)) parts_->misused("the value is not UTF-8 text; use put_bytes()");
  return append(*this, key, PutOp{ContentType::kText, std::string(text)});
}
WriteGroup& WriteGroup::put_json(std::string_view key, std::string_view json) {
  // A large value is checked while it is stored.
  Result<std::string> text =
      json.size() > limits::kValueBytes ? std::string(json) : canonical_json(key, json);
  if (!text) parts_->misused(text.error().text);
  return append(*this, key, PutOp{ContentType::kJson, text ? *std::move(text) : std::string()});
}
WriteGroup& WriteGroup::patch(std::string_view key, std::string_view patch) {
  return append(*this, key, PatchOp{std::string(patch)});
}
WriteGroup& WriteGroup::put_bytes(std::string_view key, std::string_view bytes) {
  return append(*this, key, PutOp{ContentType::kBytes, std::string(bytes)});
}
WriteGroup& WriteGroup::put_stream(std::string_view key, std::istream& in, ContentKind content) {
  if (content > ContentKind::kBytes) parts_->misused("put_stream() takes text, JSON or bytes");
  parts_->streams[Key(key)] = &in;
  return append(*this, key, PutOp{static_cast<ContentType>(content), {}});
}
WriteGroup& WriteGroup::incr(std::string_view key, std::int64_t amount, ItemType type) {
  return append(*this, key, IncrOp{amount, to_type(type)});
}
WriteGroup& WriteGroup::reset(std::string_view key) {
  return append(*this, key, ResetOp{});
}
WriteGroup& WriteGroup::reserve(std::string_view key, std::uint64_t amount) {
  return append(*this, key, EscrowOp{EscrowVerb::kReserve, amount, {}});
}
WriteGroup& WriteGroup::release(std::string_view key, std::uint64_t amount) {
  return append(*this, key, EscrowOp{EscrowVerb::kRelease, amount, {}});
}
WriteGroup& WriteGroup::hand_over(std::string_view key, std::uint64_t amount,
                                  std::string_view to_agent) {
  return append(*this, key, EscrowOp{EscrowVerb::kHandOver, amount, AgentId(to_agent)});
}
WriteGroup& WriteGroup::reclaim(std::string_view key, std::uint64_t amount,
                                std::string_view from_agent) {
  return append(*this, key, EscrowOp{EscrowVerb::kReclaim, amount, AgentId(from_agent)});
}
WriteGroup& WriteGroup::incr(std::string_view key, const Decimal& amount, ItemType type) {
  return append(*this, key, IncrOp{exact_amount(*parts_, amount), to_type(type)});
}

WriteGroup& WriteGroup::reserve(std::string_view key, const Decimal& amount) {
  return append(*this, key, EscrowOp{EscrowVerb::kReserve, exact_amount(*parts_, amount), {}});
}

WriteGroup& WriteGroup::release(std::string_view key, const Decimal& amount) {
  return append(*this, key, EscrowOp{EscrowVerb::kRelease, exact_amount(*parts_, amount), {}});
}

WriteGroup& WriteGroup::hand_over(std::string_view key, const Decimal& amount,
                                  std::string_view to_agent) {
  return append(*this, key,
                EscrowOp{EscrowVerb::kHandOver, exact_amount(*parts_, amount), AgentId(to_agent)});
}

WriteGroup& WriteGroup::reclaim(std::string_view key, const Decimal& amount,
                                std::string_view from_agent) {
  return append(*this, key,
                EscrowOp{EscrowVerb::kReclaim, exact_amount(*parts_, amount), AgentId(from_agent)});
}

WriteGroup& WriteGroup::add(std::string_view key, std::string_view element, ItemType type) {
  return join<SetAddOp>(*this, key, element, type);
}
WriteGroup& WriteGroup::remove(std::string_view key, std::string_view element, ItemType type) {
  return join<SetRemoveOp>(*this, key, element, type);
}
WriteGroup& WriteGroup::max(std::string_view key, const Comparable& value) {
  return append(*this, key, RaiseOp{value, ValueType::kMax});
}
WriteGroup& WriteGroup::min(std::string_view key, const Comparable& value) {
  return append(*this, key, RaiseOp{value, ValueType::kMin});
}
WriteGroup& WriteGroup::once(std::string_view key) {
  return append(*this, key, FlagOp{true, ValueType::kOnceFlag});
}
WriteGroup& WriteGroup::on(std::string_view key, ItemType type) {
  return append(*this, key, FlagOp{true, to_type(type)});
}
WriteGroup& WriteGroup::off(std::string_view key, ItemType type) {
  return append(*this, key, FlagOp{false, to_type(type)});
}
WriteGroup& WriteGroup::insert(std::string_view key, std::uint64_t at, std::string_view text) {
  return append(*this, key, cli::insertion(at, {std::string(text)}, ValueType::kText));
}
WriteGroup& WriteGroup::insert(std::string_view key, std::uint64_t at,
                               std::vector<std::string> elements) {
  for (std::string& element : elements) element = string_element(std::move(element));
  return append(*this, key, cli::insertion(at, std::move(elements), ValueType::kList));
}
WriteGroup& WriteGroup::erase(std::string_view key, std::uint64_t at, std::uint64_t count,
                              ItemType type) {
  return append(*this, key, cli::erasure(at, count, to_type(type)));
}
WriteGroup& WriteGroup::erase(std::string_view key) {
  return append(*this, key, DeleteOp{});
}

WriteGroup& WriteGroup::beside() {
  Entry* entry = entry_before(*parts_, "beside()");
  if (entry == nullptr) return *this;
  if (auto* put = std::get_if<PutOp>(&entry->op)) {
    put->type = ValueType::kMultiRegister;
  } else {
    parts_->misused("beside() must follow a put");
  }
  return *this;
}
WriteGroup& WriteGroup::field(std::string_view name) {
  Entry* entry = entry_before(*parts_, "field()");
  if (entry == nullptr) return *this;
  if (auto* of_field = std::get_if<FieldOp>(&entry->op)) {
    of_field->path.emplace_back(name);
    return *this;
  }
  sort_elements(entry->op);  // no add or remove joins it any more
  entry->op = field_op({std::string(name)}, std::move(entry->op));
  return *this;
}
WriteGroup& WriteGroup::only(ItemType type) {
  Entry* entry = entry_before(*parts_, "only()");
  if (entry == nullptr) return *this;
  if (auto* of_field = std::get_if<FieldOp>(&entry->op)) {
    of_field->removed_type = to_type(type);
  } else {
    parts_->misused("only() must follow the removal of a field");
  }
  return *this;
}

WriteGroup& WriteGroup::if_version(std::uint64_t version) {
  if (Entry* entry = entry_before(*parts_, "if_version()"))
    entry->expect = ExpectVersion{Revision(version)};
  return *this;
}
WriteGroup& WriteGroup::base(std::uint64_t version) {
  if (Entry* entry = entry_before(*parts_, "base()")) entry->base.given = Revision(version);
  return *this;
}
WriteGroup& WriteGroup::if_unchanged() {
  if (Entry* entry = entry_before(*parts_, "if_unchanged()")) entry->expect = ExpectUnchanged{};
  return *this;
}
WriteGroup& WriteGroup::depends_on(std::string_view key, std::uint64_t version) {
  if (Entry* entry = entry_before(*parts_, "depends_on()"))
    entry->dependencies.push_back({Key(key), Revision(version)});
  return *this;
}
WriteGroup& WriteGroup::metadata(std::string_view name, std::string_view text) {
  if (Entry* entry = entry_before(*parts_, "metadata()"))
    entry->metadata.insert_or_assign(std::string(name), std::string(text));
  return *this;
}
WriteGroup& WriteGroup::ttl(std::chrono::milliseconds time) {
  if (time.count() <= 0) parts_->misused("ttl() must be at least 1 ms");
  if (Entry* entry = entry_before(*parts_, "ttl()"))
    entry->metadata[std::string(kTtlMetadata)] = std::to_string(time.count());
  return *this;
}
WriteGroup& WriteGroup::expires(std::chrono::milliseconds time) {
  if (time.count() <= 0) parts_->misused("expires() must be at least 1 ms");
  if (Entry* entry = entry_before(*parts_, "expires()")) entry->expires_millis = time.count();
  return *this;
}
WriteGroup& WriteGroup::detach() {
  return metadata(kDetachMetadata, kDetachWanted);
}

bool WriteGroup::empty() const {
  return parts_->entries.empty();
}

Result<std::vector<Entry>> entries_of(const WriteGroup& group, const StoreValue& store) {
  if (!group.parts().misuse.empty()) return failed(Code::kRejected, group.parts().misuse);
  std::vector<Entry> entries = group.parts().entries;
  for (Entry& entry : entries) {
    sort_elements(entry.op);
    if (Status stored = store_put(entry, group.parts(), store); !stored)
      return std::unexpected(std::move(stored.error()));
  }
  if (Status shape = check_entries(entries); !shape)
    return std::unexpected(std::move(shape.error()));
  return entries;
}

}  // namespace waggle
