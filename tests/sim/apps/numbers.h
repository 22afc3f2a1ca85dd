#pragma once

// The applications store numbers as text registers, so that every update is a plain put.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "protocol/calls/reads.h"
#include "protocol/calls/writes.h"
#include "protocol/event.h"

namespace waggle::sim {

// Returns 0 for an absent or empty register.
[[nodiscard]] inline std::uint64_t number_of(const RecordPtr& record) {
  const std::optional<Register> value = register_of(record.get());
  return value && !value->bytes.empty() ? std::stoull(value->bytes) : 0;
}

[[nodiscard]] inline WriteCommand put_number(Key key, std::uint64_t number, Expect expect = {}) {
  return {{}, {{std::move(key), expect, PutOp{ContentType::kText, std::to_string(number)}, {}}}};
}

[[nodiscard]] inline ReadCommand read_key(Key key) {
  return {
      .request = {}, .keys = {std::move(key)}, .glob = {}, .at_least = {}, .timeout_millis = 2'000};
}

}  // namespace waggle::sim
