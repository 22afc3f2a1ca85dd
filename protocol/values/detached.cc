#include "protocol/values/detached.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/json/document_fields.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/claims.h"

namespace waggle {
namespace {

constexpr std::array<std::string_view, 2> kTaskMembers = {"body", "result"};

std::string detached_name(std::string_view member) {
  return fmt::format("{}_detached", member);
}

// Replaces a member of the document. `text` is its value, and points into the document.
void replace_member(std::string& document, std::string_view name, std::string_view text,
                    std::string_view new_name, std::string_view new_text) {
  const std::size_t label = name.size() + std::string_view(R"("":)").size();
  document.replace(static_cast<std::size_t>(text.data() - document.data()) - label,
                   label + text.size(), fmt::format(R"("{}":{})", new_name, new_text));
}

DetachedPart make_part(Register value, Revision version, std::size_t number) {
  const Stub stub{value.content, value.bytes.size(), content_hash(value),
                  version.value() * kTaskMembers.size() + number};
  return {stub, std::move(value.bytes)};
}

}  // namespace

std::optional<Stub> stub_of(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  return put != nullptr && put->content == ContentType::kDetached ? decode_stub(put->bytes)
                                                                  : std::nullopt;
}

bool is_large_put(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  return put != nullptr && put->type == ValueType::kRegister &&
         put->bytes.size() > limits::kValueBytes;
}

bool holds_register(const Record* record, const Register& value) {
  const Register* const held = register_in(record);
  if (held == nullptr) return false;
  return stub_of(held) || stub_of(&value) ? content_hash(*held) == content_hash(value)
                                          : *held == value;
}

std::optional<Stub> member_stub(std::string_view document, std::string_view name) {
  const std::string_view quoted = member_text(member_text(document, detached_name(name)), "stub");
  if (quoted.size() < 2) return std::nullopt;
  return parse_stub(quoted.substr(1, quoted.size() - 2));
}

std::vector<Stub> stubs_in(std::string_view key, const Register* value) {
  if (const std::optional<Stub> stub = stub_of(value)) return {*stub};
  std::vector<Stub> stubs;
  if (value == nullptr || !is_task_key(key) || !value->bytes.contains(R"(_detached":)"))
    return stubs;
  for (const std::string_view member : kTaskMembers)
    if (const std::optional<Stub> stub = member_stub(value->bytes, member)) stubs.push_back(*stub);
  return stubs;
}

bool has_stubs(const std::vector<Change>& changes) {
  return std::ranges::any_of(changes, [](const Change& one) { return !stubs_in(one).empty(); });
}

std::size_t attached_bytes(std::string_view key, const Register* value) {
  std::size_t bytes = 0;
  for (const Stub& stub : stubs_in(key, value)) bytes += stub.large() ? 0 : stub.size;
  return bytes;
}

std::size_t attached_size(const Change& change) {
  return wire_size(change) + attached_bytes(change.key.value(), register_in(change.record.get()));
}

std::optional<DetachedValue> detach(std::string_view key, const Register& value, Revision version,
                                    bool wanted) {
  if (!is_task_key(key)) {
    if (!wanted || value.bytes.empty() || value.content == ContentType::kDetached ||
        keyspace_of(key) != nullptr)
      return std::nullopt;
    DetachedValue split;
    split.parts.push_back(make_part(value, version, 0));
    split.rest = to_register(split.parts.front().stub);
    return split;
  }
  if (value.bytes.size() <= kInlineTaskMemberBytes) return std::nullopt;
  DetachedValue split{value, {}};
  for (std::size_t i = 0; i < kTaskMembers.size(); ++i) {
    const std::string_view text = member_text(split.rest.bytes, kTaskMembers[i]);
    if (text.size() <= kInlineTaskMemberBytes) continue;
    split.parts.push_back(make_part({ContentType::kJson, std::string(text)}, version, i));
    const Stub& stub = split.parts.back().stub;
    replace_member(split.rest.bytes, kTaskMembers[i], text, detached_name(kTaskMembers[i]),
                   fmt::format(R"({{"hash":"{}","size":{},"stub":"{}"}})", to_hex(stub.hash),
                               stub.size, to_base64(to_register(stub).bytes)));
  }
  return split.parts.empty() ? std::nullopt : std::optional(std::move(split));
}

Status attach(const Key& key, Register& value, const LoadPart& load) {
  if (const std::optional<Stub> stub = stub_of(&value)) {
    if (stub->large()) return {};
    Result<std::string> bytes = load(key, *stub);
    if (!bytes) return to_status(bytes);
    value = {stub->content, *std::move(bytes)};
    return {};
  }
  if (!is_task_key(key.value())) return {};
  for (const std::string_view member : kTaskMembers) {
    const std::optional<Stub> stub = member_stub(value.bytes, member);
    if (!stub) continue;
    const Result<std::string> text = load(key, *stub);
    if (!text) return std::unexpected(text.error());
    const std::string name = detached_name(member);
    replace_member(value.bytes, name, member_text(value.bytes, name), member, *text);
  }
  return {};
}

Status attach(Change& change, const LoadPart& load) {
  if (stubs_in(change).empty()) return {};
  auto whole = std::make_shared<Record>(*change.record);
  Status attached = attach(change.key, std::get<Register>(*whole->value), load);
  change.record = std::move(whole);
  change.base = nullptr;  // the reader holds that version in another form
  return attached;
}

Status attach_results(ClaimResult& grant, const LoadPart& load, bool only_included) {
  for (const auto& [id, stub] : std::map(grant.detached_results)) {
    if (only_included && !grant.results.contains(id)) continue;
    Result<std::string> text = load(Key(std::string(kTaskKeys) + id), stub);
    if (!text) return to_status(text);
    grant.results[id] = *std::move(text);
    grant.detached_results.erase(id);
    std::erase(grant.results_omitted, id);
  }
  return {};
}

}  // namespace waggle
