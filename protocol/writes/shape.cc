#include "protocol/writes/shape.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <variant>

#include <fmt/format.h>

#include "base/element.h"
#include "base/limits.h"
#include "crdt/extensions.h"
#include "protocol/keys/keyspace.h"
#include "protocol/values/counter_shares.h"
#include "protocol/values/detached.h"
#include "protocol/values/sealed.h"

namespace waggle {
namespace {

constexpr const char* kLargeOnlyInRegisters =
    "a stub must stand for a value of more than 1 MiB, which is put as a whole register";

Status refused(std::string text) {
  return failed(Code::kRejected, std::move(text));
}

Status check_bytes(std::string_view bytes) {
  if (bytes.size() > limits::kValueBytes)
    return refused(
        fmt::format("value: expected at most {} bytes, got {}", limits::kValueBytes, bytes.size()));
  return {};
}

Status check_elements(const std::vector<std::string>& elements) {
  for (std::size_t i = 0; i < elements.size(); ++i) {
    if (Status element = check_element(elements[i]); !element) return element;
    if (i > 0 && elements[i - 1] >= elements[i])
      return refused(
          fmt::format("elements: expected sorted and unique, but element {} is out of order", i));
  }
  if (const std::size_t size = input_bytes(elements); size > limits::kValueBytes)
    return refused(fmt::format("elements: expected at most {} bytes together, got {}",
                               limits::kValueBytes, size));
  return {};
}

Status check_number(std::string_view what, std::uint64_t number, std::uint64_t least) {
  if (number < least || number > limits::kNumberMax) [[unlikely]]
    return refused(fmt::format("{}: expected {}..2^62, got {}", what, least, number));
  return {};
}

Status check_type(ValueType found, std::initializer_list<ValueType> wanted) {
  if (std::ranges::find(wanted, found) != wanted.end()) return {};
  std::string names;
  for (const ValueType type : wanted)
    names += fmt::format("{}{}", names.empty() ? "" : ", ", to_text(type));
  return refused(
      fmt::format("operation: expected one for {}, got one for {}", names, to_text(found)));
}

Status check_edits(const EditOp& op) {
  if (is_empty_edit(op)) return check_number("position", op.edits.front().at, 0);
  if (op.edits.empty()) return refused("edits: expected at least one, got none");
  if (op.edits.size() > limits::kEdits)
    return refused(fmt::format("edits: expected at most {}, got {}; split the write",
                               limits::kEdits, op.edits.size()));
  if (const std::size_t size = input_bytes(op); size > limits::kValueBytes)
    return refused(fmt::format("edits: expected at most {} bytes in total, got {}",
                               limits::kValueBytes, size));
  for (const SequenceEdit& edit : op.edits) {
    if (Status at = check_number("position", edit.at, 0); !at) return at;
    if (Status removed = check_number("length", edit.removed, 0); !removed) return removed;
    if (edit.inserted.empty() && edit.removed == 0)
      return refused("edit: expected something to insert or to remove, got neither");
    if (op.type == ValueType::kList) {
      for (const std::string& element : edit.inserted)
        if (element.size() > element_limit(element))
          return refused(fmt::format("element: expected at most {} bytes, got {}",
                                     element_limit(element), element.size()));
    } else {
      if (edit.inserted.size() > 1)
        return refused(fmt::format("edit of a text: expected one piece of text, got {}",
                                   edit.inserted.size()));
      if (!edit.inserted.empty() && edit.inserted[0].empty())
        return refused("edit of a text: the text to insert is empty");
      if (!edit.inserted.empty() && !is_utf8(edit.inserted[0]))
        return refused("edit of a text: expected UTF-8, got other bytes");
    }
  }
  return {};
}

Status check_op(const Op& op);

Status check_field(const FieldOp& field) {
  if (field.path.empty() || field.path.size() > limits::kMapDepth)
    return refused(
        fmt::format("path: expected 1..{} names, got {}", limits::kMapDepth, field.path.size()));
  for (const std::string& name : field.path) {
    if (Status length = check_length("field name", name, limits::kElementBytes); !length)
      return length;
    if (!is_utf8(name)) return refused("field name: expected UTF-8, got other bytes");
  }
  const Op& nested = field.op->op;
  if (is_one_of<ClearOp, FieldOp, SettleOp, ReplaceOp, PatchOp>(nested))
    return refused("field: the operation must apply to a single value");
  if (field.removed_type && !std::holds_alternative<DeleteOp>(nested))
    return refused("field: expected a type only with a removal");
  if (stub_of(nested)) return refused(kLargeOnlyInRegisters);
  return check_op(nested);
}

struct CheckOp {
  Status operator()(const PutOp& put) const {
    using enum ValueType;
    if (Status type = check_type(put.type, {kRegister, kMultiRegister}); !type) return type;
    if (put.content != ContentType::kDetached) return check_register(put.content, put.bytes);
    const std::optional<Stub> stub = decode_stub(put.bytes);
    if (stub && stub->large() && put.type == kRegister) return {};
    return refused(kLargeOnlyInRegisters);
  }
  Status operator()(const IncrOp& incr) const {
    using enum ValueType;
    if (Status type =
            check_type(incr.type, {kCounter, kGrowCounter, kResettableCounter, kBoundedCounter});
        !type)
      return type;
    if (!incr.amount.fits_signed()) return refused("amount: expected a signed 64-bit number");
    if (incr.type == kGrowCounter && incr.amount < 0)
      return refused(fmt::format("a grow-counter cannot decrease: expected 0 or more, got {}",
                                 to_text(incr.amount)));
    return {};
  }
  Status operator()(const SetAddOp& add) const {
    using enum ValueType;
    if (Status type = check_type(add.type, {kOrSet, kGrowSet, kRemoveWinsSet}); !type) return type;
    return check_elements(add.elements);
  }
  Status operator()(const SetRemoveOp& remove) const {
    using enum ValueType;
    if (remove.type == kGrowSet)
      return refused("cannot remove elements from a grow-set; delete the key instead");
    if (Status type = check_type(remove.type, {kOrSet, kRemoveWinsSet}); !type) return type;
    return check_elements(remove.elements);
  }
  Status operator()(const RaiseOp& raise) const {
    using enum ValueType;
    if (Status type = check_type(raise.type, {kMax, kMin}); !type) return type;
    if (const auto comparable = checked(raise.value); !comparable)
      return std::unexpected(comparable.error());
    const auto* text = std::get_if<std::string>(&raise.value);
    return text != nullptr ? check_bytes(*text) : Status();
  }
  Status operator()(const FlagOp& flag) const {
    using enum ValueType;
    if (flag.type == kOnceFlag && !flag.on)
      return refused("a once-flag cannot be cleared; delete the key instead");
    return check_type(flag.type, {kOnceFlag, kEnableFlag, kDisableFlag});
  }
  Status operator()(const EscrowOp& escrow) const {
    if (escrow.verb > EscrowVerb::kReclaim)
      return refused(
          fmt::format("escrow: expected 0..3, got {}", static_cast<unsigned>(escrow.verb)));
    if (escrow.verb >= EscrowVerb::kHandOver) {
      if (Status id = check_agent_id(escrow.to.value()); !id) return id;
    } else if (!escrow.to.empty()) {
      return refused("escrow: only a transfer may name an agent");
    }
    if (escrow.amount > 0 && escrow.amount <= limits::kNumberMax) return {};
    return refused(fmt::format("amount: expected more than 0 and at most 2^62, got {}",
                               to_text(escrow.amount)));
  }
  Status operator()(const EditOp& edit) const {
    using enum ValueType;
    if (Status type = check_type(edit.type, {kText, kList}); !type) return type;
    return check_edits(edit);
  }
  Status operator()(const SettleOp& settle) const {
    if (Status id = check_number("conflict", settle.conflict.value(), 1); !id) return id;
    if (settle.how > Settle::kValue)
      return refused(
          fmt::format("settle: expected 0..2, got {}", static_cast<unsigned>(settle.how)));
    if (settle.how == Settle::kSide && settle.side >= limits::kConflictSides)
      return refused(fmt::format("settle: expected a side below {}, got {}", limits::kConflictSides,
                                 settle.side));
    return check_register(settle.value.content, settle.value.bytes);
  }
  Status operator()(const ReplaceOp& replace) const { return check_bytes(replace.bytes); }
  Status operator()(const PatchOp& patch) const { return check_bytes(patch.text); }
  Status operator()(const FieldOp& field) const { return check_field(field); }
  Status operator()(const auto&) const { return {}; }
};

Status check_op(const Op& op) {
  return std::visit(CheckOp{}, op);
}

Status check_expect(const Expect& expect) {
  if (const auto* version = std::get_if<ExpectVersion>(&expect))
    return check_number("expected version", version->version.value(), 0);
  if (const auto* mine = std::get_if<ExpectMine>(&expect))
    return check_number("expected own seq", mine->seq.value(), 1);
  return {};
}

Status check_dependency_count(std::size_t count) {
  if (count <= limits::kDependencies) return {};
  return refused(
      fmt::format("expected at most {} dependencies, got {}", limits::kDependencies, count));
}

Status check_dependency_shapes(const std::vector<Dependency>& dependencies) {
  for (const auto& [key, version] : dependencies) {
    Status valid = check_key(key.value());
    if (valid) valid = check_number("version", version.value(), 0);
    if (!valid) return refused("dependency: " + valid.error().text);
  }
  return check_dependency_count(dependencies.size());
}

Status check_context(const Context& context) {
  if (Status seen = check_number("seen revision", context.seen.value(), 0); !seen) return seen;
  if (context.own_through.size() > limits::kOwnThrough)
    return refused(fmt::format("own_through: expected at most {} incarnations, got {}",
                               limits::kOwnThrough, context.own_through.size()));
  for (const OwnThrough& own : context.own_through) {
    if (Status seq = check_number("own_through seq", own.seq.value(), 0); !seq) return seq;
  }
  return {};
}

bool is_one_object(const std::vector<Entry>& entries) {
  const std::vector<Key> parts = object_keys(entries.front().key);
  return std::ranges::all_of(
      entries, [&](const Entry& entry) { return std::ranges::count(parts, entry.key) > 0; });
}

}  // namespace

Status check_register(ContentType content, std::string_view bytes) {
  if (content < ContentType::kText || content > ContentType::kSealed)
    return refused(
        fmt::format("content type: expected 1..4, got {}", static_cast<unsigned>(content)));
  if (content == ContentType::kSealed)
    if (Status sealed = check_sealed(bytes); !sealed) return sealed;
  return check_bytes(bytes);
}

Status check_value(const Value& value) {
  if (const auto* reg = std::get_if<Register>(&value))
    return check_register(reg->content, reg->bytes);
  if (const std::size_t size = size_of(value); size > limits::kValueBytes)
    return refused(fmt::format("{}: expected at most {} bytes, got {}", to_text(type_of(value)),
                               limits::kValueBytes, size));
  return {};
}

Status check_metadata(const Metadata& metadata) {
  std::size_t size = 0;
  for (const auto& [name, text] : metadata) {
    if (name.empty()) return refused("metadata: expected a name of 1 or more bytes, got none");
    if (!is_utf8(name) || !is_utf8(text))
      return refused("metadata: expected UTF-8, got other bytes");
    size += name.size() + text.size();
  }
  if (size > limits::kMetadataBytes)
    return refused(fmt::format("metadata: expected at most {} bytes together, got {}",
                               limits::kMetadataBytes, size));
  return {};
}

bool add_metadata(Metadata& metadata, const std::string& name, std::string text) {
  std::size_t size = name.size() + text.size();
  for (const auto& [known, value] : metadata)
    if (known != name) size += known.size() + value.size();
  if (size > limits::kMetadataBytes) return false;
  metadata.insert_or_assign(name, std::move(text));
  return true;
}

bool readable_again(const Record& record) {
  std::size_t size = 0;
  for (const auto& [name, text] : record.metadata) size += name.size() + text.size();
  const auto* value = register_in(&record);
  return size <= limits::kMetadataBytes &&
         (value == nullptr || value->bytes.size() <= limits::kValueBytes);
}

std::size_t input_bytes(const Entry& entry) {
  constexpr std::size_t kPairOverhead = 16;  // in a frame, as of elements
  std::size_t size = entry.key.value().size() + input_bytes(entry.op) +
                     sizeof(std::uint64_t) * entry.base.targets().size();
  for (const auto& [name, text] : entry.metadata) size += name.size() + text.size() + kPairOverhead;
  for (const Dependency& one : entry.dependencies) size += one.key.value().size() + kPairOverhead;
  return size;
}

Status check_entry(const Entry& entry) {
  if (std::holds_alternative<PatchOp>(entry.op) && entry.key.value().starts_with('~'))
    return refused("a reserved key cannot be patched");
  if (std::holds_alternative<ClearOp>(entry.op)) {
    if (!entry.key.empty())
      return refused("clear: expected an empty key; use delete to remove one key");
    if (!std::holds_alternative<std::monostate>(entry.expect))
      return refused("clear: a version condition is not allowed");
  } else if (Status key = check_key(entry.key.value()); !key) {
    return key;
  }
  if (Status expect = check_expect(entry.expect); !expect) return expect;
  if (!entry.dependencies.empty())
    if (Status valid = check_dependency_shapes(entry.dependencies); !valid) return valid;
  if (std::holds_alternative<SettleOp>(entry.op) &&
      !std::holds_alternative<std::monostate>(entry.expect) &&
      !std::holds_alternative<ExpectVersion>(entry.expect))
    return refused("settle: only a version condition is allowed");
  if (Status op = check_op(entry.op); !op) return op;
  return std::holds_alternative<ReplaceOp>(entry.op) ? check_metadata_with_shares(entry.metadata)
                                                     : check_metadata(entry.metadata);
}

bool exceeds_group(const std::vector<Entry>& entries) {
  std::size_t size = 0;
  for (const Entry& entry : entries) size += input_bytes(entry);
  return entries.size() > 1 && size > limits::kGroupBytes;
}

Status check_entries(const std::vector<Entry>& entries) {
  if (entries.empty()) return refused("mutation: expected at least one entry, got none");
  if (entries.size() == 1) return check_entry(entries.front());
  if (entries.size() > limits::kGroupEntries)
    return refused(fmt::format("group: expected at most {} entries, got {}; split it",
                               limits::kGroupEntries, entries.size()));
  std::size_t size = 0;
  std::size_t dependencies = 0;
  std::vector<std::string_view> keys;
  keys.reserve(entries.size());
  for (const Entry& entry : entries) {
    if (std::holds_alternative<ClearOp>(entry.op))
      return refused("clear: cannot be part of a group");
    if (Status checked = check_entry(entry); !checked) return checked;
    size += input_bytes(entry);
    dependencies += entry.dependencies.size();
    keys.push_back(entry.key.value());
  }
  if (Status counted = check_dependency_count(dependencies); !counted) return counted;
  if (size > limits::kGroupBytes && !is_one_object(entries))
    return refused(fmt::format("group: expected at most {} bytes, got {}; split it",
                               limits::kGroupBytes, size));
  if (size > limits::kCommitBytes)
    return refused(fmt::format("a tree node is written in one commit of at most {} bytes, got {}",
                               limits::kCommitBytes, size));
  std::ranges::sort(keys);
  if (const auto twice = std::ranges::adjacent_find(keys); twice != keys.end())
    return refused(fmt::format("group: key '{}' appears more than once", *twice));
  return {};
}

Status check_mutation(const Mutation& mutation) {
  if (!mutation.incarnation) return refused("incarnation: must not be 0");
  if (Status seq = check_number("seq", mutation.seq.value(), 1); !seq) return seq;
  if (Status context = check_context(mutation.context); !context) return context;
  for (const OwnThrough& own : mutation.context.own_through)
    if (own.incarnation == mutation.incarnation && own.seq >= mutation.seq)
      return refused(fmt::format("own_through: expected a sequence number below {}, got {}",
                                 mutation.seq.value(), own.seq.value()));
  return check_entries(mutation.entries);
}

Status check_sync_keys(const std::vector<Key>& keys, bool all) {
  if (keys.empty() && !all) return refused("no key was named; name a key or sync all keys");
  if (keys.size() > limits::kRoundKeys)
    return refused(
        fmt::format("{} keys were named, but a round takes at most {}; use a glob or sync all keys",
                    keys.size(), limits::kRoundKeys));
  for (const Key& key : keys)
    if (Status valid = check_key(key.value()); !valid) return valid;
  return {};
}

}  // namespace waggle
