#include "gateway/http/members/member_services.h"

#include <cstddef>
#include <exception>
#include <list>
#include <optional>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "client/following_port.h"

namespace waggle::gateway::http {
namespace {

// Such a read occupies a thread of the pool for as long as its caller chooses.
constexpr int kWaitingReadsMax = 8;
// A member with many slow or rate-limited calls must leave threads for the others.
constexpr std::size_t kThreadsPerMember = 8;

// A reply waits for the member's loop, which carries `observed` along until it has the text.
void keep_counting(Reply& reply, ClientMemory& memory, std::uint64_t bytes) {
  using Counted = std::pair<cli::ObservedPtr, ClientMemory::Charge>;
  const auto counted = std::make_shared<Counted>(reply.observed, memory);
  counted->second.set(bytes);
  reply.observed = cli::ObservedPtr(counted, counted->first.get());
}

}  // namespace

// Each call is a new client, like a request without a membership.
class MemberServices::PooledCalls final : public CallRunner {
 public:
  struct Shared {
    Shared(ClientOptions client, IdentityPtr identity, std::function<void()> on_finished)
        : options(std::move(client)), who(std::move(identity)), wake(std::move(on_finished)) {}

    const ClientOptions options;
    const IdentityPtr who;
    const std::function<void()> wake;
    std::atomic<bool> abandoned = false;
    Mutex mutex;
    std::vector<Finished> finished WAGGLE_GUARDED_BY(mutex);
  };

  PooledCalls(MemberServices& services, std::shared_ptr<Shared> shared,
              std::function<bool()> is_paused)
      : services_(services), shared_(std::move(shared)), is_paused_(std::move(is_paused)) {}
  ~PooledCalls() override { shared_->abandoned = true; }

  void add(RequestId id, Request request, FenceSource fences) override {
    Lane& lane = request.arguments.has("at_least") ? waiting_reads_ : others_;
    lane.queued.emplace_back(id, [&services = services_, shared = shared_, id,
                                  request = std::move(request), fences = std::move(fences)] {
      if (shared->abandoned) return;
      Result<Reply> reply = run(services, *shared, request, fences);
      const MutexLock lock(shared->mutex);
      shared->finished.emplace_back(id, std::move(reply));
      shared->wake();
    });
    start_queued(lane);
  }

  std::vector<Finished> take() override {
    MutexLock lock(shared_->mutex);
    std::vector<Finished> finished = std::exchange(shared_->finished, {});
    lock.unlock();
    for (Lane* lane : {&others_, &waiting_reads_}) {
      for (const Finished& one : finished) lane->running.erase(one.first);
      start_queued(*lane);
    }
    return finished;
  }

 private:
  struct Lane {
    std::size_t threads;
    std::list<std::pair<RequestId, std::function<void()>>> queued{};  // the member limits these
    std::set<RequestId> running{};
  };

  void start_queued(Lane& lane) {
    while (!lane.queued.empty() && lane.running.size() < lane.threads && !is_paused_()) {
      services_.calls_.add(std::move(lane.queued.front().second));
      lane.running.insert(lane.queued.front().first);
      lane.queued.pop_front();
    }
  }

  static Result<Reply> run(MemberServices& services, const Shared& shared, const Request& request,
                           const FenceSource& fences) {
    const bool waits = request.arguments.has("at_least");
    Result<Reply> reply =
        failed(Code::kOverloaded, "too many reads wait for a revision; retry later");
    try {
      if (!waits || services.waiting_reads_++ < kWaitingReadsMax)
        reply = execute(services, shared, request, fences);
    } catch (const std::exception& error) {
      reply = failed(Code::kUnknown, error.what());
    }
    if (waits) --services.waiting_reads_;
    return reply;
  }

  static Result<Reply> execute(MemberServices& services, const Shared& shared,
                               const Request& request, const FenceSource& fences) {
    const SwarmId swarm(shared.options.swarm);
    auto local = open_following_port(std::bind_front(services.backend_.connect, swarm, shared.who));
    if (!local) return std::unexpected(local.error());
    std::optional<Error> over_budget;
    std::unique_ptr<MessagePort> port = *std::move(local);
    const BudgetedPort* budgeted = nullptr;
    if (request.operation->effect == Effect::kRead) {
      auto read =
          std::make_unique<BudgetedPort>(std::move(port), services.read_budget_, over_budget);
      budgeted = read.get();
      port = std::move(read);
    }
    const auto client = RequestClient::over(std::move(port), swarm, shared.options.timeout_millis,
                                            shared.options.acts_for);
    if (!client) return std::unexpected(client.error());
    (*client)->stop_when([&] { return shared.abandoned || request.is_cancelled(); });
    if (request.is_cancelled()) return failed(Code::kUnavailable, "interrupted");
    Result<Reply> reply = ClientExecutor(**client, shared.options).execute(request, fences);
    if (!reply && over_budget) return std::unexpected(*over_budget);
    if (reply && budgeted != nullptr)
      keep_counting(*reply, services.read_budget_.memory, budgeted->charged());
    return reply;
  }

  MemberServices& services_;
  const std::shared_ptr<Shared> shared_;
  const std::function<bool()> is_paused_;
  // Apart, so that reads which wait for a revision do not hold up the call that commits it.
  Lane waiting_reads_{kWaitingReadsMax / 2};
  Lane others_{kThreadsPerMember};
};

PortOpener MemberServices::port_opener(const SwarmId& swarm, const IdentityPtr& who) {
  return [this, swarm, who](PortHandler on_port) {
    connects_.add([this, swarm, who, on_port = std::move(on_port)] {
      if (!stopping_) on_port(backend_.connect(swarm, who));
    });
  };
}

std::unique_ptr<CallRunner> MemberServices::call_runner(const ClientOptions& options,
                                                        const IdentityPtr& who,
                                                        std::function<void()> wake,
                                                        std::function<bool()> is_paused) {
  return std::make_unique<PooledCalls>(
      *this, std::make_shared<PooledCalls::Shared>(options, who, std::move(wake)),
      std::move(is_paused));
}

}  // namespace waggle::gateway::http
