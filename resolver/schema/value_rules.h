#pragma once

// The keywords that compare numbers, strings, sizes and whole values. valijson is not used for
// these: it rounds numbers to doubles, cuts strings at a NUL, matches with std::regex, which
// overflows its stack, and needs quadratic time for "uniqueItems".

#include <vector>

#include "base/json/json_document.h"
#include "resolver/schema/evaluation.h"
#include "resolver/schema/schema_document.h"

namespace waggle::schema {

// `keywords` is a subschema of `document`.
void add_value_rules(const SchemaDocument& document, const Json::Object& keywords,
                     std::vector<Rule>& rules);

// The operand of a keyword such as "maxItems". One above the range stands for no limit.
[[nodiscard]] std::size_t count_in(const Json& operand);

}  // namespace waggle::schema
