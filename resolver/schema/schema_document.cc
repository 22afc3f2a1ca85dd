#include "resolver/schema/schema_document.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include <fmt/format.h>

#include "base/json/json_number.h"
#include "base/json/json_pointer.h"
#include "base/text.h"

namespace waggle::schema {
namespace {

constexpr std::size_t kSubschemas = 10'000;
constexpr std::size_t kPatterns = 256;
constexpr std::size_t kLocationBytes = 1024;

enum class Draft : std::uint8_t { kEither, k7, k2020 };

enum class Operand : std::uint8_t {
  kAny,
  kUnsupported,
  kBoolean,
  kString,
  kArray,
  kNumber,
  kDivisor,
  kCount,
  kNames,
  kTypes,
  kPattern,
  kDialect,
  kSchema,  // this and the later ones hold subschemas
  kSchemaList,
  kTuple,
  kItems,
  kSchemaMap,
  kDefinitions,
  kPatternMap,
  kNamesMap,
  kDependencies,
};

struct Keyword {
  std::string_view name;
  Operand operand;
  bool in_place = false;  // its subschemas apply to the same value, not to a part of it
  Draft draft = Draft::kEither;
};

constexpr Keyword kKeywords[] = {
    {"$anchor", Operand::kString, false, Draft::k2020},
    {"$comment", Operand::kString},
    {"$defs", Operand::kDefinitions},
    {"$dynamicAnchor", Operand::kUnsupported},
    {"$dynamicRef", Operand::kUnsupported},
    {"$id", Operand::kString},
    {"$recursiveRef", Operand::kUnsupported},
    {"$ref", Operand::kString},
    {"$schema", Operand::kDialect},
    {"$vocabulary", Operand::kUnsupported},
    {"additionalItems", Operand::kSchema, false, Draft::k7},
    {"additionalProperties", Operand::kSchema},
    {"allOf", Operand::kSchemaList, true},
    {"anyOf", Operand::kSchemaList, true},
    {"const", Operand::kAny},
    {"contains", Operand::kSchema},
    {"contentEncoding", Operand::kString},
    {"contentMediaType", Operand::kString},
    {"contentSchema", Operand::kAny},
    {"default", Operand::kAny},
    {"definitions", Operand::kDefinitions},
    {"dependencies", Operand::kDependencies, true},
    {"dependentRequired", Operand::kNamesMap, false, Draft::k2020},
    {"dependentSchemas", Operand::kSchemaMap, true, Draft::k2020},
    {"deprecated", Operand::kBoolean},
    {"description", Operand::kString},
    {"else", Operand::kSchema, true},
    {"enum", Operand::kArray},
    {"examples", Operand::kArray},
    {"exclusiveMaximum", Operand::kNumber},
    {"exclusiveMinimum", Operand::kNumber},
    {"format", Operand::kString},
    {"if", Operand::kSchema, true},
    {"items", Operand::kItems},
    {"maxContains", Operand::kCount, false, Draft::k2020},
    {"maxItems", Operand::kCount},
    {"maxLength", Operand::kCount},
    {"maxProperties", Operand::kCount},
    {"maximum", Operand::kNumber},
    {"minContains", Operand::kCount, false, Draft::k2020},
    {"minItems", Operand::kCount},
    {"minLength", Operand::kCount},
    {"minProperties", Operand::kCount},
    {"minimum", Operand::kNumber},
    {"multipleOf", Operand::kDivisor},
    {"not", Operand::kSchema, true},
    {"oneOf", Operand::kSchemaList, true},
    {"pattern", Operand::kPattern},
    {"patternProperties", Operand::kPatternMap},
    {"prefixItems", Operand::kTuple, false, Draft::k2020},
    {"properties", Operand::kSchemaMap},
    {"propertyNames", Operand::kSchema},
    {"readOnly", Operand::kBoolean},
    {"required", Operand::kNames},
    {"then", Operand::kSchema, true},
    {"title", Operand::kString},
    {"type", Operand::kTypes},
    {"unevaluatedItems", Operand::kUnsupported},
    {"unevaluatedProperties", Operand::kUnsupported},
    {"uniqueItems", Operand::kBoolean},
    {"writeOnly", Operand::kBoolean},
    // Annotations that zod and pydantic write.
    {"discriminator", Operand::kAny},
    {"example", Operand::kAny},
    {"id", Operand::kString},
    // pydantic's names for the bounds of a union, or of a type that has a validator.
    {"ge", Operand::kNumber},
    {"gt", Operand::kNumber},
    {"le", Operand::kNumber},
    {"lt", Operand::kNumber},
    {"multiple_of", Operand::kDivisor},
    // Our own: the bounds of numbers also apply to a string.
    {"decimalString", Operand::kBoolean},
};

const Keyword* find_keyword(std::string_view name) {
  const auto* keyword = std::ranges::find(kKeywords, name, &Keyword::name);
  return keyword != std::end(kKeywords) ? keyword : nullptr;
}

// The keyword that an unknown name is probably meant to be, or empty. Ordinary words such as "note"
// and "comment" are close to the short keywords and to "$comment".
std::string_view misspelled_keyword(const std::string& name) {
  if (name == "min" || name == "max") return name == "min" ? "minimum" : "maximum";
  if (name.starts_with("x-") || name.size() > 32) return {};
  for (std::size_t edits = 0; edits <= 2; ++edits)
    for (const Keyword& keyword : kKeywords)
      if (keyword.name.size() >= 4 * edits && keyword.name != "$comment" &&
          edit_distance(lower_case(name), lower_case(keyword.name)) == edits)
        return keyword.name;
  return {};
}

// True for an object of schemas that is no schema itself, such as {"title":{"type":"string"}}.
bool is_group_of_schemas(const Json& json) {
  bool is_group = false;
  if (json.object() == nullptr) return false;
  for (const auto& [name, member] : *json.object()) {
    if (member.object() == nullptr) return false;
    const Keyword* const keyword = find_keyword(name);
    is_group = is_group || keyword == nullptr || keyword->operand < Operand::kSchema;
  }
  return is_group;
}

std::unexpected<Error> invalid_at(std::string_view location, std::string_view cause) {
  return failed(Code::kRejected, fmt::format("{}: {}", printable(location, 200), cause));
}

Status expect(bool holds, std::string_view wanted, const Json& found, std::string_view location) {
  if (holds) return {};
  return invalid_at(location,
                    fmt::format("expected {}, got {}", wanted, printable(to_json(found), 60)));
}

bool is_type_name(const Json& value) {
  constexpr std::array<std::string_view, 7> kTypes = {"array",  "boolean", "integer", "null",
                                                      "number", "object",  "string"};
  return value.text() != nullptr && std::ranges::find(kTypes, *value.text()) != kTypes.end();
}

bool is_property_name(const Json& value) {
  return value.text() != nullptr;
}

bool is_list_of(const Json& value, bool (*is_item)(const Json&)) {
  return value.array() != nullptr && std::ranges::all_of(*value.array(), is_item);
}

// Returns kEither unless `uri` names a supported draft.
Draft draft_named(const Json* uri) {
  if (uri == nullptr || uri->text() == nullptr) return Draft::kEither;
  const std::string& text = *uri->text();
  if (text.contains("json-schema.org/draft-07/schema") ||
      text.contains("json-schema.org/draft-06/schema"))
    return Draft::k7;
  return text.contains("json-schema.org/draft/2020-12/schema") ? Draft::k2020 : Draft::kEither;
}

// A fragment with a '%' that starts no escape is taken literally.
std::string decoded_fragment(std::string_view text) {
  return percent_decode(text).value_or(std::string(text));
}

class SchemaReader {
 public:
  SchemaReader(Json root, Draft draft) : draft_(draft) {
    document_.ignores_beside_ref = draft == Draft::k7;
    document_.root = std::make_unique<const Json>(std::move(root));
  }

  Result<SchemaDocument> run() {
    Status valid = read_schema(*document_.root, "#", std::nullopt);
    for (std::size_t i = 0; valid && i < document_.subschemas.size(); ++i)
      valid = resolve_reference(i);
    const std::size_t count = document_.subschemas.size();
    visits_.resize(count);
    for (std::size_t i = 0; valid && i < count; ++i) valid = check_terminates(i, 0);
    if (!valid) return std::unexpected(valid.error());
    return std::move(document_);
  }

 private:
  enum class Visit : std::uint8_t { kNew, kOpen, kDone };
  // The subschema that applies another to the same value, if any.
  using Applier = std::optional<std::size_t>;

  Status read_schema(const Json& source, const std::string& location, Applier applier) {
    // A reference may have reached it before its parent.
    if (const auto read = document_.index_of.find(&source); read != document_.index_of.end()) {
      if (applier) in_place_[*applier].push_back(read->second);
      return {};
    }
    const std::size_t index = document_.subschemas.size();
    if (index == kSubschemas)
      return invalid_at(location, fmt::format("there are more than {} subschemas", kSubschemas));
    if (location.size() > kLocationBytes)
      return invalid_at(location, fmt::format("the path exceeds {} bytes", kLocationBytes));
    document_.subschemas.push_back({&source, location});
    document_.index_of.emplace(&source, index);
    by_fragment_.emplace(location, index);
    in_place_.emplace_back();
    if (applier) in_place_[*applier].push_back(index);
    if (source.object() == nullptr)
      return expect(std::holds_alternative<bool>(source.content), "a schema (an object or boolean)",
                    source, location);
    for (const auto& [name, operand] : *source.object()) {
      const std::string below = json_pointer_below(location, name);
      const Keyword* const keyword = find_keyword(name);
      if (keyword == nullptr) {
        const std::string_view meant = misspelled_keyword(name);
        if (meant.empty()) continue;
        return invalid_at(below,
                          fmt::format(R"(not a keyword of JSON Schema; write "{}", or begin )"
                                      R"(the name of an annotation with "x-")",
                                      meant));
      }
      Status valid = check_draft(*keyword, source, below);
      if (valid)
        valid =
            read_operand(keyword->operand, operand, below, keyword->in_place ? index : Applier());
      if (valid && name == "$id") valid = read_id(*operand.text(), index, below);
      if (valid && name == "$anchor") valid = read_id("#" + *operand.text(), index, below);
      if (!valid) return valid;
    }
    return {};
  }

  // Other validators would silently ignore a keyword of the wrong draft.
  [[nodiscard]] Status check_draft(const Keyword& keyword, const Json& source,
                                   const std::string& location) const {
    if (keyword.draft == Draft::k2020 && draft_ == Draft::k7)
      return invalid_at(location,
                        R"(a keyword of draft 2020-12, but "$schema" names an older one)");
    if (keyword.operand == Operand::kDialect && draft_ == Draft::k7 &&
        draft_named(source.find("$schema")) == Draft::k2020)
      return invalid_at(location, "a part of a draft 7 schema cannot use draft 2020-12");
    const bool old_tuple = keyword.draft == Draft::k7 || (keyword.operand == Operand::kItems &&
                                                          source.find("items")->array() != nullptr);
    if (old_tuple && (draft_ == Draft::k2020 || source.find("prefixItems") != nullptr))
      return invalid_at(location, R"(in draft 2020-12, "prefixItems" lists the items of a tuple, )"
                                  R"(and "items" describes the rest)");
    return {};
  }

  Status read_operand(Operand form, const Json& operand, const std::string& location,
                      Applier applier) {
    const auto require = [&](bool holds, std::string_view wanted) {
      return expect(holds, wanted, operand, location);
    };
    const Json::Number* const number = operand.number();
    switch (form) {
      case Operand::kAny:
        break;
      case Operand::kUnsupported:
        return invalid_at(location, "this keyword is not supported");
      case Operand::kBoolean:
        return require(std::holds_alternative<bool>(operand.content), "true or false");
      case Operand::kString:
        return require(operand.text() != nullptr, "a string");
      case Operand::kArray:
        return require(operand.array() != nullptr, "an array");
      case Operand::kNumber:
        return require(number != nullptr, "a number");
      case Operand::kDivisor:
        return require(number != nullptr && is_json_divisor(number->text),
                       "a number above 0 with at most 19 significant digits");
      case Operand::kCount:
        return require(number != nullptr && is_integral_json_number(number->text) &&
                           !less_json_number(number->text, "0"),
                       "a whole number of 0 or more");
      case Operand::kNames:
        return require(is_list_of(operand, is_property_name), "an array of property names");
      case Operand::kTypes:
        return require(is_type_name(operand) ||
                           (is_list_of(operand, is_type_name) && !operand.array()->empty()),
                       "array, boolean, integer, null, number, object, string or a list of these");
      case Operand::kPattern:
        return operand.text() != nullptr ? read_pattern(*operand.text(), location)
                                         : require(false, "a regular expression");
      case Operand::kDialect:
        return require(draft_named(&operand) != Draft::kEither,
                       "\"https://json-schema.org/draft/2020-12/schema\" or "
                       "\"http://json-schema.org/draft-07/schema#\"");
      case Operand::kSchema:
        return read_schema(operand, location, applier);
      case Operand::kSchemaList:
        return operand.array() != nullptr && !operand.array()->empty()
                   ? read_list(*operand.array(), location, applier)
                   : require(false, "an array of one or more schemas");
      case Operand::kTuple:  // zod writes an empty one
        return operand.array() != nullptr ? read_list(*operand.array(), location, applier)
                                          : require(false, "an array of schemas");
      case Operand::kItems:
        return operand.array() != nullptr ? read_list(*operand.array(), location, applier)
                                          : read_schema(operand, location, applier);
      case Operand::kSchemaMap:
      case Operand::kDefinitions:
      case Operand::kPatternMap:
      case Operand::kNamesMap:
      case Operand::kDependencies:
        return operand.object() != nullptr ? read_map(form, *operand.object(), location, applier)
                                           : require(false, "an object");
    }
    return {};
  }

  Status read_list(const Json::Array& list, const std::string& location, Applier applier) {
    Status valid;
    for (std::size_t i = 0; valid && i < list.size(); ++i)
      valid = read_schema(list[i], fmt::format("{}/{}", location, i), applier);
    return valid;
  }

  Status read_map(Operand form, const Json::Object& members, const std::string& location,
                  Applier applier) {
    for (const auto& [name, member] : members) {
      const std::string below = json_pointer_below(location, name);
      if (name.size() > kLocationBytes)
        return invalid_at(below, fmt::format("a name cannot exceed {} bytes", kLocationBytes));
      if (form == Operand::kDefinitions && is_group_of_schemas(member)) continue;
      const bool lists_names = form == Operand::kNamesMap ||
                               (form == Operand::kDependencies && member.array() != nullptr);
      Status valid =
          read_operand(lists_names ? Operand::kNames : Operand::kSchema, member, below, applier);
      if (valid && form == Operand::kPatternMap) valid = read_pattern(name, below);
      if (!valid) return valid;
    }
    return {};
  }

  Status read_pattern(const std::string& source, const std::string& location) {
    if (document_.patterns.contains(source)) return {};
    Result<Pattern> pattern = Pattern::compile(source);
    if (!pattern) return invalid_at(location, "invalid pattern: " + pattern.error().text);
    pattern_weight_ += pattern->weight();
    if (pattern_weight_ > kPatterns)
      return invalid_at(
          location,
          fmt::format("there are more than {} patterns; a very large one counts as several",
                      kPatterns));
    document_.patterns.emplace(source, *std::move(pattern));
    return {};
  }

  Status read_id(const std::string& id, std::size_t index, const std::string& location) {
    if (id.starts_with('#')) {
      if (by_fragment_.emplace(id, index).first->second == index) return {};
      return invalid_at(location, "another subschema has the same name");
    }
    if (index != 0)
      return invalid_at(location,
                        "only the root can have a URI; name a subschema like \"#address\"");
    uri_ = id.substr(0, id.find('#'));
    return {};
  }

  // A pointer makes a schema of any object, also in a group or under an unknown keyword.
  Status read_target(const std::string& fragment) {
    const auto names = parse_json_pointer(std::string_view(fragment).substr(1));
    if (!names || by_fragment_.contains(fragment)) return {};
    const Json* part = document_.root.get();
    for (const std::string& name : *names) part = member_of(part, name);
    return part != nullptr ? read_schema(*part, fragment, std::nullopt) : Status();
  }

  Status resolve_reference(std::size_t index) {
    const Subschema& subschema = document_.subschemas[index];
    const Json::Object* const keywords = subschema.source->object();
    if (keywords == nullptr || !keywords->contains("$ref")) return {};
    const std::string& reference = *keywords->at("$ref").text();
    const std::string location = subschema.location + "/$ref";
    const std::size_t mark = std::min(reference.find('#'), reference.size());
    if (mark != 0 && reference.substr(0, mark) != uri_)
      return invalid_at(location, fmt::format("'{}' is in another document, and remote references "
                                              "are not supported; copy it into \"$defs\"",
                                              printable(reference, 200)));
    const std::string fragment =
        mark < reference.size() ? decoded_fragment(reference.substr(mark)) : "#";
    if (Status read = read_target(fragment); !read) return read;  // invalidates `subschema`
    const auto target = by_fragment_.find(fragment);
    if (target == by_fragment_.end())
      return invalid_at(location,
                        fmt::format("there is no subschema '{}'", printable(reference, 200)));
    document_.subschemas[index].target = target->second;
    if (document_.ignores_beside_ref) in_place_[index].clear();
    in_place_[index].push_back(target->second);
    return {};
  }

  // A cycle is harmless only if it descends into the value, whose depth is bounded.
  Status check_terminates(std::size_t index, std::size_t depth) {
    if (visits_[index] == Visit::kDone) return {};
    const std::string& location = document_.subschemas[index].location;
    if (visits_[index] == Visit::kOpen)
      return invalid_at(location, "\"$ref\" leads back here without descending into the value");
    if (depth == kSchemaDepth)
      return invalid_at(location,
                        fmt::format("references are nested more than {} deep", kSchemaDepth));
    visits_[index] = Visit::kOpen;
    for (const std::size_t next : in_place_[index])
      if (Status valid = check_terminates(next, depth + 1); !valid) return valid;
    visits_[index] = Visit::kDone;
    return {};
  }

  Draft draft_;
  SchemaDocument document_;
  std::size_t pattern_weight_ = 0;
  std::string uri_;
  std::map<std::string, std::size_t> by_fragment_;  // "#/pointer" and "#name"
  std::vector<std::vector<std::size_t>> in_place_;  // what each subschema applies to its own value
  std::vector<Visit> visits_;
};

}  // namespace

Result<SchemaDocument> parse_schema_document(std::string_view text) {
  if (text.size() > kSchemaBytes)
    return failed(Code::kRejected, fmt::format("it exceeds the limit of {} bytes", kSchemaBytes));
  Result<Json> root = parse_json_document(text);
  if (!root) return failed(Code::kRejected, "not JSON: " + root.error().text);
  const Draft draft = draft_named(root->find("$schema"));
  Result<SchemaDocument> document = SchemaReader(*root, draft).run();
  // The keywords beside a "$ref" may form a cycle, so that the schema is valid only in draft 7.
  if (!document && draft == Draft::kEither)
    if (Result<SchemaDocument> older = SchemaReader(*std::move(root), Draft::k7).run())
      return older;
  return document;
}

}  // namespace waggle::schema
