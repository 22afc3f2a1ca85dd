#pragma once

// The starts of the writes that Python holds back until earlier uploads have ended.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "agent/writing/write_start.h"
#include "ops/operation.h"
#include "ops/ordering/footprint.h"
#include "protocol/calls/claims.h"
#include "protocol/keys/keyspace.h"

namespace waggle::python {

class HeldWrites {
 public:
  using Starts = std::map<std::size_t, std::shared_ptr<WriteStart>>;  // by place in the batch

  // Takes each held call. Returns what to announce, or null if the call starts only in its turn.
  std::shared_ptr<WriteStart> add(std::uint64_t ticket, std::size_t place,
                                  const cli::Request& call) {
    if (call.control || (call.command && holds_alternative<ClaimCommand>(*call.command)))
      return nullptr;
    cli::Footprint touched = call.operation->touches(call);
    touched.sort_keys();
    const auto* write = call.command ? get_if<WriteCommand>(&*call.command) : nullptr;
    const auto overlaps = [&](const auto& earlier) { return earlier.second.overlaps(touched); };
    if (write == nullptr || std::ranges::any_of(touched.keys(), is_own_key) ||
        others_.size() > kComparedMax || std::ranges::any_of(others_, overlaps)) {
      if (touched.changes) others_.emplace(ticket, std::move(touched));
      return nullptr;
    }
    const auto& start = starts_[ticket][place] = start_write(write->entries);
    start->keeps_order = true;
    return start;
  }

  // The batch is no longer held.
  Starts release(std::uint64_t ticket) {
    others_.erase(ticket);
    auto found = starts_.extract(ticket);
    return found ? std::move(found.mapped()) : Starts();
  }

 private:
  static constexpr std::size_t kComparedMax = 1'024;

  std::map<std::uint64_t, Starts> starts_;
  // The other changes, such as rounds and patches. A later write of their keys must come after
  // them.
  std::multimap<std::uint64_t, cli::Footprint> others_;
};

}  // namespace waggle::python
