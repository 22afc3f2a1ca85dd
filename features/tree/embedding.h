#pragma once

// Embeddings as they are stored and sent, with little-endian numbers:
//
//   vector := scale(float32) checksum(4 bytes) int8...
//
// The checksum also covers the model's name, so a vector is valid only for its own model.

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace waggle::tree {

inline constexpr std::size_t kMaxDimension = 16'384;

struct Model {
  std::string name;
  std::size_t dimension = 0;
  friend bool operator==(const Model&, const Model&) = default;
};
// The stored form is NAME:DIMENSION.
[[nodiscard]] std::string encode_model(const Model& model);
[[nodiscard]] std::optional<Model> decode_model(std::string_view text);
[[nodiscard]] Status check_same_model(const Model& expected, const Model& given);

// Refuses NaN, infinity, a zero vector and an unsupported dimension.
[[nodiscard]] Status check_embedding(std::span<const float> values);
// REQUIRES: check_embedding() accepts the values.
[[nodiscard]] std::string quantize(std::span<const float> values, std::string_view model);
[[nodiscard]] Status check_quantized(std::string_view vector, const Model& model);

// REQUIRES of both: check_quantized() accepts the vector.
[[nodiscard]] std::vector<float> dequantize(std::string_view vector);
// REQUIRES: the dimensions are equal.
[[nodiscard]] double cosine_similarity(std::span<const float> values, std::string_view vector);

}  // namespace waggle::tree
