#include "resolver/update.h"

#include <utility>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "protocol/values/detached.h"
#include "resolver/json/json_patch.h"
#include "resolver/patch_targets.h"

namespace waggle {
namespace {

Op within(std::vector<std::string> path, Op op) {
  if (path.empty()) return op;
  return field_op(std::move(path), std::move(op));
}

}  // namespace

const Value* value_at(const Record* record, const std::vector<std::string>& path, ValueType type) {
  if (record == nullptr || !record->live()) return nullptr;
  const Value* value = &*record->value;
  for (std::size_t i = 0; i < path.size(); ++i) {
    const Map* map = std::get_if<Map>(value);
    if (map == nullptr) return nullptr;
    const bool last = i + 1 == path.size();
    const Field* field = map->fields.find(FieldId{path[i], last ? type : ValueType::kMap});
    if (field == nullptr) return nullptr;
    value = &field->value->value;
  }
  return type_of(*value) == type ? value : nullptr;
}

const Register* document_at(const Record* record, const std::vector<std::string>& path) {
  return std::get_if<Register>(value_at(record, path, ValueType::kRegister));
}

Op append_op(const Record* standing, std::vector<std::string> path,
             std::vector<std::string> inserted, ValueType type) {
  const Value* value = value_at(standing, path, type);
  const std::uint64_t end = value == nullptr ? 0 : count_of(*value);
  return within(std::move(path),
                EditOp{{{.at = end, .removed = 0, .inserted = std::move(inserted)}}, type});
}

Result<PatchForm> patch_form_of(std::string_view patch) {
  const std::size_t first = patch.find_first_not_of(" \t\r\n");
  if (first != std::string_view::npos && patch[first] == '{') return PatchForm::kMerge;
  if (first != std::string_view::npos && patch[first] == '[') return PatchForm::kList;
  return failed(Code::kRejected,
                "a patch: expected an object, which is merged into the document (RFC 7396), or a "
                "list of operations (RFC 6902)");
}

Result<Register> apply_patch(const Register* held, std::string_view patch) {
  const Result<PatchForm> form = patch_form_of(patch);
  if (!form) return std::unexpected(form.error());
  std::string_view document;
  if (held != nullptr) {
    const Register& reg = *held;
    if (reg.content == ContentType::kSealed)
      return failed(Code::kRejected,
                    "cannot patch: the value is sealed, and its group key is missing");
    if (reg.content == ContentType::kDetached) return failed(Code::kRejected, kOnlyWholeWrites);
    if (reg.content != ContentType::kJson)
      return failed(
          Code::kRejected,
          fmt::format("cannot patch: the key holds {}, not JSON; write it with --type json first",
                      to_text(reg.content)));
    document = reg.bytes;
  }
  const Result<std::string> canonical = canonical_json({}, patch);
  if (canonical) patch = *canonical;
  Result<std::string> patched = *form == PatchForm::kMerge ? apply_merge_patch(document, patch)
                                                           : apply_json_patch(document, patch);
  if (!patched) return std::unexpected(std::move(patched.error()));
  return Register{ContentType::kJson, *std::move(patched)};
}

Result<Op> patch_op(const Record* standing, std::vector<std::string> path, std::string_view patch) {
  if (!path.empty() && register_in(standing) != nullptr)
    return failed(Code::kRejected,
                  "cannot patch a field: the key holds a register, not a map; name the member in "
                  "the patch instead");
  Result<Register> patched = apply_patch(document_at(standing, path), patch);
  if (!patched) return std::unexpected(std::move(patched.error()));
  return within(std::move(path), PutOp{patched->content, std::move(patched->bytes)});
}

Result<std::vector<Entry>> patch_entries(Entry entry, const Record* standing,
                                         const std::string& patch) {
  const std::vector<std::string> path = field_path(entry.op);
  Result<Op> op = patch_op(standing, path, patch);
  if (!op) return std::unexpected(std::move(op.error()));
  entry.op = *std::move(op);
  entry.base.subject = BaseDetails::DocumentPart{
      .targets = PatchTargets(PatchOp{patch}, document_at(standing, path)).hashes()};
  return std::vector{std::move(entry)};
}

UpdateCommand patch_command(const Entry& entry, const std::string& patch, bool retry) {
  UpdateCommand command{
      .request = {},
      .key = entry.key,
      .make = [entry, patch](const Record* now) { return patch_entries(entry, now, patch); },
      .retry = retry,
      .patch = patch};
  if (field_path(entry.op).empty() && patch.size() <= limits::kValueBytes &&
      !entry.key.value().starts_with('~') &&
      (retry || std::holds_alternative<std::monostate>(entry.expect))) {
    auto whole = std::make_shared<Entry>(entry);
    whole->op = PatchOp{patch};
    whole->expect = {};
    command.as_patch = std::move(whole);
  }
  return command;
}

}  // namespace waggle
