#include "features/tree/embedding.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/parse_number.h"
#include "base/text.h"

namespace waggle::tree {
namespace {

constexpr std::size_t kVectorHeaderBytes = 8;
constexpr float kInt8Max = 127;

float scale_for(std::span<const float> values) {
  float largest = 0;
  for (const float value : values) largest = std::max(largest, std::abs(value));
  return largest / kInt8Max;
}

bool is_usable_scale(float scale) {
  return std::isnormal(scale) && scale > 0 && std::isfinite(scale * (kInt8Max + 1));
}

std::uint64_t vector_header(float scale, std::string_view components, std::string_view model) {
  const auto bits = std::bit_cast<std::uint32_t>(scale);
  return ((hash128(components).low ^ hash128(model).high ^ bits) << 32) | bits;
}

std::uint64_t stored_header(std::string_view vector) {
  return ByteReader("embedding", vector).fixed64();
}

float stored_scale(std::string_view vector) {
  return std::bit_cast<float>(static_cast<std::uint32_t>(stored_header(vector)));
}

float stored_component(std::string_view vector, std::size_t index) {
  return static_cast<float>(static_cast<std::int8_t>(vector[kVectorHeaderBytes + index]));
}

}  // namespace

std::string encode_model(const Model& model) {
  return fmt::format("{}:{}", model.name, model.dimension);
}

std::optional<Model> decode_model(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == 0 || colon == std::string_view::npos) return std::nullopt;
  const std::size_t dimension = parse_number<std::size_t>(text.substr(colon + 1)).value_or(0);
  if (dimension == 0 || dimension > kMaxDimension) return std::nullopt;
  return Model{std::string(text.substr(0, colon)), dimension};
}

Status check_same_model(const Model& expected, const Model& given) {
  if (expected == given) return {};
  return failed(Code::kRejected,
                fmt::format("the tree's embeddings use model '{}' with dimension {}, got model "
                            "'{}' with dimension {}",
                            printable(expected.name, 128), expected.dimension,
                            printable(given.name, 128), given.dimension));
}

Status check_embedding(std::span<const float> values) {
  if (values.empty() || values.size() > kMaxDimension)
    return failed(Code::kRejected, fmt::format("an embedding's dimension must be 1 to {}, got {}",
                                               kMaxDimension, values.size()));
  if (!std::ranges::all_of(values, [](float value) { return std::isfinite(value); }))
    return failed(Code::kRejected, "the embedding contains NaN or a number beyond float32");
  if (!is_usable_scale(scale_for(values)))
    return failed(Code::kRejected, "the embedding is zero, or its magnitude is out of range");
  return {};
}

std::string quantize(std::span<const float> values, std::string_view model) {
  const float scale = scale_for(values);
  std::string components(values.size(), '\0');
  std::ranges::transform(values, components.begin(), [scale](float value) {
    return static_cast<char>(std::lround(value / scale));
  });
  ByteWriter out(kVectorHeaderBytes + components.size());
  out.fixed64(vector_header(scale, components, model));
  out.raw(components);
  return out.take();
}

Status check_quantized(std::string_view vector, const Model& model) {
  if (vector.size() != kVectorHeaderBytes + model.dimension)
    return failed(Code::kRejected,
                  fmt::format("the tree's embeddings have dimension {}", model.dimension));
  const std::string_view components = vector.substr(kVectorHeaderBytes);
  const float scale = stored_scale(vector);
  if (stored_header(vector) != vector_header(scale, components, model.name))
    return failed(Code::kRejected,
                  fmt::format("checksum mismatch: the embedding is damaged or not from model '{}'",
                              printable(model.name, 128)));
  if (!is_usable_scale(scale) || components.find_first_not_of('\0') == std::string_view::npos)
    return failed(Code::kRejected, "the embedding is zero or has an invalid scale");
  return {};
}

std::vector<float> dequantize(std::string_view vector) {
  const float scale = stored_scale(vector);
  std::vector<float> values(vector.size() - kVectorHeaderBytes);
  for (std::size_t i = 0; i < values.size(); ++i) values[i] = scale * stored_component(vector, i);
  return values;
}

double cosine_similarity(std::span<const float> values, std::string_view vector) {
  double product = 0;
  double given_norm = 0;
  double stored_norm = 0;
  for (std::size_t i = 0; i < values.size(); ++i) {
    const double given = values[i];
    const double stored = stored_component(vector, i);
    product += given * stored;
    given_norm += given * given;
    stored_norm += stored * stored;
  }
  return std::clamp(product / std::sqrt(given_norm * stored_norm), -1.0, 1.0);
}

}  // namespace waggle::tree
