#pragma once

// Drives a coordinator with single writes.

#include <string>
#include <utility>

#include "tests/coordinator/bench_of_claims.h"

namespace waggle {

struct WriteBench : ClaimBench {
  explicit WriteBench(CoordinatorOptions options = defaults(), CoordinatorState state = {})
      : ClaimBench(std::move(options), std::move(state)) {}

  // Joins as if over the network, so that quotas apply.
  void connect(const std::string& agent, Role role = Role::kMember) {
    feed(Received{PeerId(agent), make_message(hello(agent, 1, role)), nullptr, 100});
    close();
    if (to<Welcome>(agent) == nullptr) close();
    BOOST_REQUIRE(to<Welcome>(agent) != nullptr);
    sessions[agent] = *to<Welcome>(agent);
  }
  Outcome write(const std::string& agent, Entry entry, FenceToken token = {}) {
    Mutation mutation = CoreBench::put(++seqs[agent], "k", {}, sessions.at(agent), head());
    mutation.entries = {std::move(entry)};
    mutation.fence = token;
    const auto results = submit(agent, sessions.at(agent), {std::move(mutation)}, seqs[agent] - 1);
    BOOST_REQUIRE(!results.empty());
    return results.back().outcome;
  }
  Outcome put_json(const std::string& agent, const std::string& key, const std::string& json,
                   FenceToken token = {}) {
    return write(agent, {Key(key), {}, PutOp{ContentType::kJson, json}, {}}, token);
  }
  [[nodiscard]] bool exists(const std::string& key) const {
    const RecordPtr record = core.swarm(SwarmId("s"))->find(Key(key));
    return record && record->live();
  }
};

}  // namespace waggle
