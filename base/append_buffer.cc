#include "base/append_buffer.h"

#include <algorithm>
#include <utility>

namespace waggle {

AppendBuffer::AppendBuffer(std::size_t expected) {
  if (expected > local_.size()) grow(expected);
}

std::string AppendBuffer::take() {
  const std::size_t size = std::exchange(size_, 0);
  if (heap_.empty()) return {local_.data(), size};
  heap_.resize(size);
  return std::exchange(heap_, {});
}

void AppendBuffer::grow(std::size_t capacity) {
  capacity = std::max(capacity, 2 * size_);
  std::string larger;
  larger.resize_and_overwrite(capacity, [&](char* bytes, std::size_t) {
    view().copy(bytes, size_);
    return capacity;
  });
  heap_ = std::move(larger);
}

}  // namespace waggle
