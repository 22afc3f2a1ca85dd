#include "ops/queries/shard_status.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <optional>

#include <fmt/format.h>

#include "ops/queries/counters.h"
#include "protocol/sessions/shard_name.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

constexpr std::uint64_t kShardsAtOnce = 16;
constexpr std::uint64_t kShardsAskedMax = 1'024;
constexpr Millis kMinShardTimeout{1'000};
constexpr std::chrono::milliseconds kAnswerPollInterval{5};  // a fiber must not block its thread

Result<QueryResult> query_shard(ClientOptions options, std::uint64_t shard) {
  options.swarm = shard_name(shard);
  const auto client = connect_client(options);
  if (!client) return std::unexpected(client.error());
  return (*client)->query(StatusQuery{}, options.timeout_millis);
}

}  // namespace

std::vector<ShardStatus> query_shards(const ClientOptions& options, const QueryResult& own) {
  const std::uint64_t count =
      std::min(status_counter(own, "cluster_shards").value_or(1), kShardsAskedMax);
  if (count < 2) return {};
  const std::optional<std::uint64_t> own_shard = status_counter(own, "cluster_shard");
  const Instant deadline = monotonic_now() + Millis{options.timeout_millis};
  std::vector<ShardStatus> shards;
  while (shards.size() < count) {
    ClientOptions other = options;
    other.timeout_millis = std::max(deadline - monotonic_now(), kMinShardTimeout).count;
    std::vector<std::future<Result<QueryResult>>> answers;
    const std::uint64_t end = std::min(shards.size() + kShardsAtOnce, count);
    for (std::uint64_t shard = shards.size(); shard < end; ++shard)
      answers.push_back(std::async(std::launch::async, [&, shard] {
        return shard == own_shard ? Result<QueryResult>(own) : query_shard(other, shard);
      }));
    for (auto& answer : answers) {
      while (Fiber::current() != nullptr &&
             answer.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
        pause_for(kAnswerPollInterval);
      shards.push_back({shards.size(), answer.get()});
    }
  }
  // A key that is valid for one swarm may not enter other shards.
  const auto hidden = [&](const ShardStatus& one) {
    return one.shard == own_shard || (!one.status && one.status.error().code == Code::kDenied);
  };
  if (std::ranges::all_of(shards, hidden)) return {};
  return shards;
}

Status check_all_answered(const std::vector<ShardStatus>& shards) {
  for (const auto& [shard, status] : shards)
    if (!status)
      return failed(Code::kUnavailable, fmt::format("the status of shard {} is missing: {}", shard,
                                                    status.error().text));
  return {};
}

}  // namespace waggle::cli
