// Each agent adds bursts of short tasks and works on them with prefetching. The checkers of claims
// and tasks watch it too.

#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "features/claims/claim_record.h"
#include "features/tasks/task.h"
#include "protocol/calls/writes.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/value_truth.h"

namespace waggle::sim {
namespace {

class BatchWorker final : public Application {
 public:
  using Application::Application;

  void on_restore() override { started_.clear(); }

 private:
  void start(std::size_t n) override {
    if (!plan_.observes(n)) later(n, 2'000, [this, n] { add_burst(n); });
  }

  void put(std::size_t n, Key key, std::string json, FenceToken token = {}) {
    WriteCommand write{{}, {{std::move(key), {}, PutOp{ContentType::kJson, std::move(json)}, {}}}};
    write.fence = token;
    ask(n, std::move(write));
  }

  void add_burst(std::size_t n) {
    if (faults_over() || added_ > 100) return;
    for (int left = 12; left > 0; --left) {
      const std::string id = fmt::format("short{}", ++added_);
      put(n, task_key(id),
          fmt::format(R"({{"title":"t","needs":["short"],"body":{}}})", task_member(id, "body")));
    }
    take(n);
  }

  void take(std::size_t n) {
    ClaimCommand command;
    command.pattern = "~task/short*";
    command.can = {"short"};
    command.ttl_millis = 3'000;
    command.count = 5;
    ask(n, std::move(command), [this, n](const Delivery& delivery) {
      const auto* done = get_if<ClaimDone>(&delivery);
      if (done == nullptr || done->result.code != Code::kCommitted) return start(n);
      work(n, done->result);
    });
  }

  void work(std::size_t n, const ClaimResult& grant) {
    const RecordPtr claim = committed_at(claim_key(grant.pattern), grant.revision);
    if (claim && claim->metadata.contains("prefetched")) {
      truth_.story.count("prefetched tasks started");
      if (!started_.emplace(grant.pattern, grant.token).second)
        truth_.found("tasks", fmt::format("{} starts twice under one token", grant.pattern));
    }
    later(n, random_.chance(1, 10) ? 300 : 3, [this, n, grant] {
      const std::string result = task_member(task_id_of(grant.pattern), "result");
      put(n, Key(grant.pattern), fmt::format(R"({{"state":"done","result":{}}})", result),
          grant.token);
      if (!faults_over()) take(n);
    });
  }

  std::uint64_t added_ = 0;
  std::set<std::pair<std::string, FenceToken>> started_;
};

}  // namespace

std::unique_ptr<Checker> make_batch_worker(World& world) {
  return std::make_unique<BatchWorker>(world);
}

}  // namespace waggle::sim
