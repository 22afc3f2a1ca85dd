#pragma once

// The boundary at which the application's exceptions become errors.

#include <exception>
#include <type_traits>

#include "base/status.h"

namespace waggle {

// Returns the result of `call`, or kRejected with a description of what it threw.
template <typename Call>
[[nodiscard]] Result<std::invoke_result_t<Call>> call_application(const Call& call) {
  try {
    if constexpr (std::is_void_v<std::invoke_result_t<Call>>) {
      call();
      return {};
    } else {
      return Result<std::invoke_result_t<Call>>(std::in_place, call());
    }
  } catch (const std::exception& thrown) {
    return failed(Code::kRejected, thrown.what());
  } catch (...) {
    if (!std::current_exception()) throw;  // a cancelled thread must keep unwinding
    return failed(Code::kRejected, "an exception that is not a std::exception");
  }
}

}  // namespace waggle
