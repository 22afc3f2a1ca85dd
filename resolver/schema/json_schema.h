#pragma once

// A compiled JSON Schema (draft 2020-12 or 7). Validation is deterministic, and its work and stack
// are bounded for every schema and value. Immutable, so threads can share it.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace waggle {

class Json;
namespace schema {
struct Excerpt;
}

struct SchemaViolation {
  std::string path;         // a JSON pointer into the value
  std::string rule;         // "#/properties/age/minimum"; empty if a limit ended the validation
  std::string requirement;  // "must be at least 0"
};
// "/age must be at least 0 (rule #/properties/age/minimum)"
[[nodiscard]] std::string to_text(const SchemaViolation& violation);

struct SchemaVerdict {
  std::optional<SchemaViolation> violation;
  std::uint64_t steps = 0;  // the work done; a step is about one keyword applied to one value
};

class JsonSchema {
 public:
  // Fails with kRejected for a schema that is invalid or uses an unsupported feature. Without
  // `check_formats`, the keyword "format" is only an annotation.
  [[nodiscard]] static Result<JsonSchema> compile(std::string_view text,
                                                  bool check_formats = false);
  // The text that was compiled.
  [[nodiscard]] const std::string& text() const;

  // Reports one violation. `bytes` is the size of the value, which sets the limit on the steps.
  [[nodiscard]] SchemaVerdict validate(const Json& value, std::size_t bytes) const;
  // Checks a change to a value that was valid within `earlier_steps`, which count toward the limit.
  // Here a violation means only that the whole value must be checked.
  [[nodiscard]] SchemaVerdict validate(const schema::Excerpt& change, std::size_t bytes,
                                       std::uint64_t earlier_steps) const;

  // True for copies of one compiled schema.
  friend bool operator==(const JsonSchema&, const JsonSchema&) = default;

 private:
  struct Compiled;
  explicit JsonSchema(std::shared_ptr<const Compiled> compiled) : compiled_(std::move(compiled)) {}

  std::shared_ptr<const Compiled> compiled_;
};

}  // namespace waggle
