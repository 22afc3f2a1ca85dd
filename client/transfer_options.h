#pragma once

#include <cstddef>
#include <functional>

namespace waggle {

// How a client treats requests and answers that take long to cross the link.
struct TransferOptions {
  // The timeout is a default, not the caller's own, so it starts again whenever bytes have moved.
  bool timeout_measures_silence = false;
  // Gets the bytes of an answer that have arrived and its size. Both are 0 for a request, and once
  // more when the question has ended.
  std::function<void(std::size_t, std::size_t)> on_progress = {};
};

}  // namespace waggle
