// Two callers of each agent take a lock, read a counter, put it back increased by one and release
// the lock. They often make the next call without waiting for the answer to the previous one.

#include <array>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/apps/numbers.h"

namespace waggle::sim {
namespace {

class LockedCounter final : public Application {
 public:
  using Application::Application;

  void on_commit(const Batch& batch) override {
    for (const Row& row : batch.rows)
      if (const auto* record = std::get_if<RecordRow>(&row); record && record->key == counter_)
        check_increment(record->record);
  }
  void on_restore() override { checked_writes_.clear(); }

 private:
  struct Caller {
    std::size_t agent = 0;
    std::string name;
    FenceToken token{};          // 0: it does not hold the lock
    std::uint64_t restores = 0;  // when it asked for the lock
  };

  void start(std::size_t n) override {
    callers_[n] = {{{n, "first"}, {n, "second"}}};
    if (plan_.observes(n)) return;
    for (Caller& caller : callers_[n]) take_later(caller);
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    const auto* lost = get_if<ClaimLost>(&delivery);
    if (lost == nullptr || lost->pattern != kLockPattern) return;
    for (Caller& caller : callers_[n])
      if (caller.token == lost->token) caller.token = {};
  }

  ClaimCommand command(const Caller& caller, ClaimVerb verb) {
    ClaimCommand claim;
    claim.verb = verb;
    claim.pattern = kLockPattern;
    claim.caller = caller.name;
    if (verb == ClaimVerb::kTake) {
      claim.ttl_millis = random_.between(1'000, 4'000);
      claim.wait_millis = random_.chance(3, 4) ? 3'000 : 0;
    } else {
      claim.token = caller.token;
      claim.checkpoint = Register{ContentType::kText, std::to_string(++checkpoints_)};
    }
    return claim;
  }

  void take_later(Caller& caller) {
    later(caller.agent, 2'500, [this, &caller] { take(caller); });
  }

  // The caller may hold the lock already.
  void take(Caller& caller) {
    if (faults_over()) return release(caller);
    if (!caller.token) caller.restores = truth_.restores;
    ask(caller.agent, command(caller, ClaimVerb::kTake), [this, &caller](const Delivery& delivery) {
      const auto* done = get_if<ClaimDone>(&delivery);
      if (done == nullptr || done->result.code != Code::kCommitted) return take_later(caller);
      caller.token = done->result.token;
      if (random_.chance(1, 10)) return take(caller);
      read(caller);
    });
  }

  void read(Caller& caller) {
    ask(caller.agent, read_key(counter_), [this, &caller](const Delivery& delivery) {
      const auto* done = get_if<ReadDone>(&delivery);
      if (done == nullptr) return release(caller);
      later(caller.agent, 100, [this, &caller, count = number_of(done->changes.front().record)] {
        write(caller, count + 1);
      });
    });
  }

  void write(Caller& caller, std::uint64_t count) {
    if (!caller.token) return take_later(caller);
    for (int left = random_.chance(1, 4) ? 3 : 0; left > 0; --left)
      ask(caller.agent, command(caller, ClaimVerb::kRenew));
    WriteCommand put = put_number(counter_, count);
    put.fence = caller.token;
    const bool waits = random_.chance(1, 2);
    ask(caller.agent, std::move(put), [this, &caller, waits](const Delivery& /*delivery*/) {
      if (waits) release(caller);
    });
    // A restore takes back both the lock and the count that was read under it.
    if (caller.restores == truth_.restores)
      checked_writes_.insert(truth_.ledger.of_agent(world_.agent_id(caller.agent)).back());
    if (!waits) release(caller);
  }

  void release(Caller& caller) {
    if (caller.token) ask(caller.agent, command(caller, ClaimVerb::kRelease));
    caller.token = {};
    if (faults_over()) return;
    random_.chance(1, 3) ? take(caller) : take_later(caller);
  }

  void check_increment(const RecordPtr& record) {
    const Deed* write = truth_.ledger.of(record->writer);
    if (checked_writes_.erase(write) == 0) return;
    truth_.story.count("increments under a lock");
    const std::uint64_t before =
        number_of(committed_at(counter_, Revision(record->version.value() - 1)));
    if (number_of(record) != before + 1)
      truth_.found("causal", fmt::format("{} took the counter under the lock from {} to {}",
                                         write->id, before, number_of(record)));
  }

  const Key counter_{"app/locked/count"};
  std::vector<std::array<Caller, 2>> callers_ = std::vector<std::array<Caller, 2>>(plan_.agents);
  std::set<const Deed*> checked_writes_;
  std::uint64_t checkpoints_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_locked_counter(World& world) {
  return std::make_unique<LockedCounter>(world);
}

}  // namespace waggle::sim
