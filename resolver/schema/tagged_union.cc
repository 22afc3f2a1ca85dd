#include "resolver/schema/tagged_union.h"

#include <algorithm>
#include <span>

namespace waggle::schema {
namespace {

// These bound the search, because many unions can refer to the same large subschemas.
constexpr std::size_t kTagsPerAlternative = 16;
constexpr std::size_t kTagCandidates = 8;

// Looks in the target of a reference instead of beside it, which is right in every draft.
const Json* effective_keyword(const SchemaDocument& document, const Json& source,
                              std::string_view keyword) {
  const Subschema* subschema = &document.subschemas[document.index_of.at(&source)];
  if (subschema->target) subschema = &document.subschemas[*subschema->target];
  return subschema->target ? nullptr : subschema->source->find(keyword);
}

// Empty unless the subschema allows only a few values.
std::span<const Json> allowed_tags(const SchemaDocument& document, const Json* source) {
  if (source == nullptr) return {};
  if (const Json* one = effective_keyword(document, *source, "const")) return {one, 1};
  const Json* const several = effective_keyword(document, *source, "enum");
  if (several == nullptr || several->array()->size() > kTagsPerAlternative) return {};
  return *several->array();
}

// Returns false if the property does not tell this alternative from the others.
bool add_tags(const SchemaDocument& document, const Json& alternative, TaggedUnion& tagged) {
  const Json* const properties = effective_keyword(document, alternative, "properties");
  if (properties == nullptr) return false;
  const std::span<const Json> tags = allowed_tags(document, properties->find(tagged.property));
  return !tags.empty() && std::ranges::all_of(tags, [&](const Json& tag) {
    return tag.text() != nullptr &&
           tagged.subschemas.emplace(*tag.text(), document.index_of.at(&alternative)).second;
  });
}

}  // namespace

std::optional<std::size_t> TaggedUnion::subschema_for(const Json& value) const {
  const Json* const tag = value.find(property);
  if (tag == nullptr || tag->text() == nullptr) return std::nullopt;
  const auto found = subschemas.find(*tag->text());
  return found == subschemas.end() ? std::nullopt : std::optional(found->second);
}

std::optional<TaggedUnion> as_tagged_union(const SchemaDocument& document,
                                           const Json::Array& alternatives) {
  const Json* const properties = effective_keyword(document, alternatives.front(), "properties");
  if (properties == nullptr) return std::nullopt;
  std::size_t tried = 0;
  for (const auto& [name, subschema] : *properties->object()) {
    if (allowed_tags(document, &subschema).empty()) continue;
    TaggedUnion tagged{name, {}};
    if (std::ranges::all_of(alternatives,
                            [&](const Json& one) { return add_tags(document, one, tagged); }))
      return tagged;
    if (++tried == kTagCandidates) break;
  }
  return std::nullopt;
}

}  // namespace waggle::schema
