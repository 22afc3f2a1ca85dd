#include "resolver/json/json_patch.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/json/json_document.h"
#include "base/json/json_number.h"
#include "base/json/json_pointer.h"
#include "base/limits.h"

namespace waggle {
namespace {

// Bytes of canonical text that the copies of one patch make: what does not fit a document is of use
// only if it is removed again.
constexpr std::size_t kCopiedBytesMax = 2 * limits::kValueBytes;
// Items that move up or down in their array, and values that are looked through before they move.
constexpr std::size_t kStepsMax = std::size_t{32} << 20;

Result<Json> parse_named(std::string_view what, std::string_view text) {
  Result<Json> value = parse_json_document(text);
  if (!value) value.error().text = fmt::format("the {}: {}", what, value.error().text);
  return value;
}

// Nothing: there is none yet.
Result<std::optional<Json>> parse_document(std::string_view text) {
  if (text.empty()) return std::nullopt;
  Result<Json> value = parse_named("document", text);
  if (!value) return std::unexpected(value.error());
  return std::move(*value);
}

Result<std::string> within_value_bytes(const Json& value) {
  std::string text = to_json(value);
  if (text.size() > limits::kValueBytes)
    return failed(Code::kRejected,
                  fmt::format("the patched document: {} bytes, expected at most {}", text.size(),
                              limits::kValueBytes));
  return text;
}

// The beginning of a text, for an error.
std::string excerpt(std::string_view text) {
  return beginning_of(text, 80);
}

// RFC 7396, section 2.
void merge_patch(Json& target, const Json& patch) {
  const Json::Object* changes = patch.object();
  if (changes == nullptr) {
    target = patch;
    return;
  }
  if (target.object() == nullptr) target = Json{Json::Object{}};
  for (const auto& [name, change] : *changes) {
    if (change.is_null()) {
      target.object()->erase(name);
    } else {
      merge_patch((*target.object())[name], change);
    }
  }
}

// Equality as RFC 6902 section 4.6 defines it: as ==, with numbers compared by value.
bool equal_by_value(const Json& a, const Json& b) {
  if (a.number() != nullptr && b.number() != nullptr)
    return equal_json_numbers(a.number()->text, b.number()->text);
  if (a.array() != nullptr && b.array() != nullptr)
    return std::ranges::equal(*a.array(), *b.array(), equal_by_value);
  if (a.object() != nullptr && b.object() != nullptr)
    return std::ranges::equal(*a.object(), *b.object(), [](const auto& one, const auto& other) {
      return one.first == other.first && equal_by_value(one.second, other.second);
    });
  return a == b;
}

struct Extent {
  std::size_t levels = 0;  // of arrays and objects within each other
  std::size_t values = 1;
};

Extent extent_of(const Json& value) {
  Extent extent;
  const auto include = [&extent](const Json& inner) {
    const Extent below = extent_of(inner);
    extent.levels = std::max(extent.levels, below.levels);
    extent.values += below.values;
  };
  if (const Json::Array* items = value.array()) {
    for (const Json& item : *items) include(item);
  } else if (const Json::Object* members = value.object()) {
    for (const auto& [name, member] : *members) include(member);
  } else {
    return extent;
  }
  ++extent.levels;
  return extent;
}

std::unexpected<Error> unfit(std::string_view expected, std::string_view found) {
  return failed(Code::kRejected, fmt::format("expected {}, found {}", expected, found));
}

std::string shown_json(const Json& value) {
  return excerpt(to_json(value));
}

using Names = std::span<const std::string>;

// A document under change by the operations of one patch.
class PatchedDocument {
 public:
  explicit PatchedDocument(std::optional<Json> root) : root_(std::move(root)) {}

  [[nodiscard]] const std::optional<Json>& root() const { return root_; }

  [[nodiscard]] Status add(Names path, Json value) {
    if (Status fits = check_levels(path, value); !fits) return fits;
    if (path.empty()) {
      root_ = std::move(value);
      return {};
    }
    Result<Json*> parent = find(path.first(path.size() - 1));
    if (!parent) return std::unexpected(parent.error());
    const std::string& name = path.back();
    if (Json::Object* members = (*parent)->object()) {
      members->insert_or_assign(name, std::move(value));
      return {};
    }
    Json::Array* items = (*parent)->array();
    if (items == nullptr) return unfit("an array or object to add to", shown_json(**parent));
    const std::optional<std::size_t> index =
        name == "-" ? std::optional(items->size()) : to_array_index(name);
    if (!index || *index > items->size())
      return unfit(fmt::format("an index of 0..{} or \"-\"", items->size()),
                   fmt::format("\"{}\"", excerpt(name)));
    if (Status work = spend(steps_left_, items->size() - *index); !work) return work;
    items->insert(items->begin() + static_cast<std::ptrdiff_t>(*index), std::move(value));
    return {};
  }

  [[nodiscard]] Result<Json> remove(Names path) {
    if (path.empty())
      return unfit("a member or item", "the whole document, which a patch can't remove");
    Result<Json*> found = find(path);
    if (!found) return std::unexpected(found.error());
    Json removed = std::move(**found);
    Json& parent = **find(path.first(path.size() - 1));
    if (Json::Object* members = parent.object()) {
      members->erase(path.back());
    } else {
      Json::Array& items = *parent.array();
      const std::size_t index = *to_array_index(path.back());
      if (Status work = spend(steps_left_, items.size() - index); !work)
        return std::unexpected(work.error());
      items.erase(items.begin() + static_cast<std::ptrdiff_t>(index));
    }
    return removed;
  }

  [[nodiscard]] Status replace(Names path, Json value) {
    if (Status fits = check_levels(path, value); !fits) return fits;
    Result<Json*> found = find(path);
    if (!found) return std::unexpected(found.error());
    **found = std::move(value);
    return {};
  }

  [[nodiscard]] Status move(Names from, Names path) {
    if (from.size() < path.size() && std::ranges::equal(from, path.first(from.size())))
      return unfit("a path outside of \"from\"", "a path below it");
    if (std::ranges::equal(from, path)) return to_status(find(path));
    Result<Json> moved = remove(from);
    if (!moved) return std::unexpected(moved.error());
    return add(path, std::move(*moved));
  }

  [[nodiscard]] Status copy(Names from, Names path) {
    Result<Json*> found = find(from);
    if (!found) return std::unexpected(found.error());
    if (Status work = spend(copied_bytes_left_, to_json(**found).size()); !work) return work;
    return add(path, **found);
  }

  [[nodiscard]] Status test(Names path, const Json& value) {
    Result<Json*> found = find(path);
    if (!found) return std::unexpected(found.error());
    if (!equal_by_value(**found, value)) return unfit(shown_json(value), shown_json(**found));
    return {};
  }

 private:
  // Valid until the document changes.
  [[nodiscard]] Result<Json*> find(Names path) {
    if (!root_) return unfit("a document", "none; add one at \"\" first");
    Json* at = &*root_;
    for (const std::string& name : path) {
      if (Json::Object* members = at->object()) {
        const auto member = members->find(name);
        if (member == members->end())
          return unfit(fmt::format("a member \"{}\"", excerpt(name)), shown_json(*at));
        at = &member->second;
      } else if (Json::Array* items = at->array()) {
        const std::optional<std::size_t> index = to_array_index(name);
        if (!index || *index >= items->size())
          return unfit(fmt::format("an index below {}", items->size()),
                       fmt::format("\"{}\"", excerpt(name)));
        at = &(*items)[*index];
      } else {
        return unfit(fmt::format("an array or object that holds \"{}\"", excerpt(name)),
                     shown_json(*at));
      }
    }
    return at;
  }

  [[nodiscard]] Status check_levels(Names path, const Json& value) {
    const Extent extent = extent_of(value);
    if (path.size() + extent.levels > kJsonNestingMax)
      return unfit(fmt::format("at most {} levels", kJsonNestingMax),
                   fmt::format("{}", path.size() + extent.levels));
    return spend(steps_left_, extent.values);
  }

  [[nodiscard]] static Status spend(std::size_t& left, std::size_t amount) {
    if (amount > left)
      return failed(Code::kRejected,
                    "the patch is too expensive to apply; put the whole document instead");
    left -= amount;
    return {};
  }

  std::optional<Json> root_;
  std::size_t steps_left_ = kStepsMax;
  std::size_t copied_bytes_left_ = kCopiedBytesMax;
};

// One operation, as it is written.
class Operation {
 public:
  explicit Operation(const Json& written) : written_(written) {}

  [[nodiscard]] Status apply(PatchedDocument& document) const {
    if (written_.object() == nullptr) return unfit("an object", shown_json(written_));
    Result<std::string> kind = text("op");
    if (!kind) return std::unexpected(kind.error());
    Result<std::vector<std::string>> path = pointer("path");
    if (!path) return std::unexpected(path.error());
    if (*kind == "remove") return to_status(document.remove(*path));
    if (*kind == "move" || *kind == "copy") {
      Result<std::vector<std::string>> from = pointer("from");
      if (!from) return std::unexpected(from.error());
      return *kind == "move" ? document.move(*from, *path) : document.copy(*from, *path);
    }
    if (*kind != "add" && *kind != "replace" && *kind != "test")
      return unfit("\"op\" to be add, remove, replace, move, copy or test",
                   fmt::format("\"{}\"", excerpt(*kind)));
    const Json* value = written_.find("value");
    if (value == nullptr) return unfit("a member \"value\"", shown_json(written_));
    if (*kind == "add") return document.add(*path, *value);
    return *kind == "replace" ? document.replace(*path, *value) : document.test(*path, *value);
  }

  // For an error: "operation 2 (remove "/a/b")".
  [[nodiscard]] std::string name(std::size_t number) const {
    const Result<std::string> kind = text("op");
    const Result<std::string> path = text("path");
    if (!kind || !path) return fmt::format("operation {}", number);
    return fmt::format("operation {} ({} \"{}\")", number, excerpt(*kind), excerpt(*path));
  }

 private:
  [[nodiscard]] Result<std::string> text(const std::string& name) const {
    const Json* found = written_.find(name);
    if (found == nullptr) return unfit(fmt::format("a member \"{}\"", name), shown_json(written_));
    if (found->text() == nullptr)
      return unfit(fmt::format("\"{}\" to be a string", name), shown_json(*found));
    return *found->text();
  }
  [[nodiscard]] Result<std::vector<std::string>> pointer(const std::string& name) const {
    const Result<std::string> written = text(name);
    if (!written) return std::unexpected(written.error());
    auto names = parse_json_pointer(*written);
    if (!names)
      names.error().text = fmt::format("{}, found \"{}\"", names.error().text, excerpt(*written));
    return names;
  }

  const Json& written_;  // of the patch, which outlives this
};

}  // namespace

Result<std::string> apply_merge_patch(std::string_view document, std::string_view patch) {
  Result<std::optional<Json>> parsed = parse_document(document);
  if (!parsed) return std::unexpected(parsed.error());
  Json target = std::move(*parsed).value_or(Json{});
  const Result<Json> changes = parse_named("patch", patch);
  if (!changes) return std::unexpected(changes.error());
  merge_patch(target, *changes);
  return within_value_bytes(target);
}

Result<std::string> apply_json_patch(std::string_view document, std::string_view patch) {
  Result<std::optional<Json>> root = parse_document(document);
  if (!root) return std::unexpected(root.error());
  const Result<Json> operations = parse_named("patch", patch);
  if (!operations) return std::unexpected(operations.error());
  if (operations->array() == nullptr)
    return unfit("the patch to be an array of operations", operations->kind());

  PatchedDocument patched(std::move(*root));
  std::size_t number = 0;
  for (const Json& written : *operations->array()) {
    const Operation operation(written);
    ++number;
    if (Status applied = operation.apply(patched); !applied)
      return failed(applied.error().code,
                    fmt::format("{}: {}", operation.name(number), applied.error().text));
  }
  if (!patched.root()) return unfit("an operation that adds a document at \"\"", "none");
  return within_value_bytes(*patched.root());
}

}  // namespace waggle
