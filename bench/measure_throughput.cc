// Durable writes a second, for Waggle, Redis and etcd under the same load. Clients and servers
// share the machine, so the CPU time of each side is shown beside the rate.

#include <array>
#include <chrono>
#include <functional>
#include <future>
#include <list>
#include <memory>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>
#include <poll.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "bench/peer.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "bench/write_clients.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kWriters = 50;
constexpr std::size_t kWindow = 64;   // writes in flight per writer
constexpr std::size_t kKeys = 1'000;  // per writer; or fields of the one map
constexpr double kSampleMicros = 250e3;

struct Workload {
  std::string name;
  std::size_t subscribers = 0;
  bool map = false;
  double goal = 1;  // times the rate of Redis
  std::size_t window = kWindow;
};

using Connect = std::function<std::unique_ptr<WriteClient>(std::size_t number)>;

class Writers {
 public:
  Writers(const Workload& work, const Connect& connect)
      : map_(work.map), window_(work.window), epoll_(epoll_create1(EPOLL_CLOEXEC)) {
    for (std::size_t i = 0; i < kWriters; ++i) {
      clients_.push_back(connect(i));
      epoll_event event{};
      event.events = EPOLLIN | EPOLLET;
      event.data.u64 = i;
      epoll_ctl(epoll_, EPOLL_CTL_ADD, clients_.back()->descriptor(), &event);
    }
  }
  ~Writers() { close(epoll_); }
  Writers(const Writers&) = delete;
  Writers& operator=(const Writers&) = delete;

  [[nodiscard]] std::uint64_t acknowledged() const { return acknowledged_; }

  Row measure(const Run& run, std::string name, pid_t server) {
    for (std::size_t i = 0; i < kWriters; ++i) write(i, window_);
    for (std::size_t i = 0; i < kWriters; ++i) take(i, true);
    run_until(now_micros() + 1e6, true);  // warm-up
    const std::uint64_t before = acknowledged_;
    const double server_before = cpu_seconds(server);
    const double own_before = cpu_seconds(getpid());
    const double start = now_micros();
    Samples rates;
    for (int i = 0; i < (run.quick ? 10 : 24); ++i) {
      const std::uint64_t earlier = acknowledged_;
      const double begin = now_micros();
      run_until(begin + kSampleMicros, true);
      rates.push_back(static_cast<double>(acknowledged_ - earlier) / (now_micros() - begin) * 1e6);
    }
    const double millions = static_cast<double>(acknowledged_ - before) / 1e6;
    Row row{.name = std::move(name), .value = summarise(rates), .unit = "/s"};
    // Servers are compared by their means, since a median hides the pauses of a checkpoint.
    const double steadiness = row.value.p10 / row.value.median;
    row.value.median = millions * 1e12 / (now_micros() - start);
    row.parts = {
        {"p10 against the median", fmt::format("{:.2f}", steadiness)},
        {"CPU a write: server", with_unit((cpu_seconds(server) - server_before) / millions, "us")},
        {"clients", with_unit((cpu_seconds(getpid()) - own_before) / millions, "us")}};
    run_until(now_micros() + 10e6, false);
    if (in_flight_ > 0) throw std::runtime_error("some writes were never acknowledged");
    return row;
  }

 private:
  // Without `more`, only waits for the writes in flight.
  void run_until(double micros, bool more) {
    std::array<epoll_event, kWriters> events;
    while (now_micros() < micros && in_flight_ > 0) {
      const int count = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), 10);
      for (int i = 0; i < count; ++i) take(events[static_cast<std::size_t>(i)].data.u64, more);
    }
  }
  void write(std::size_t i, std::size_t count) {
    std::vector<LoadWrite> writes(count);
    for (LoadWrite& one : writes) {
      one.key = fmt::format("w{}/{}", i, written_[i]++ % (map_ ? kKeys / kWriters : kKeys));
      if (map_) one.field = std::exchange(one.key, "map");
      one.value = random_value(map_ ? 32 : 256);
    }
    in_flight_ += count;
    clients_[i]->send(std::move(writes));
  }
  void take(std::size_t i, bool more) {
    while (const std::size_t count = clients_[i]->acknowledged()) {
      acknowledged_ += count;
      in_flight_ -= count;
      if (more) write(i, count);
    }
  }

  bool map_;
  std::size_t window_;
  int epoll_;
  std::vector<std::unique_ptr<WriteClient>> clients_;
  std::array<std::uint64_t, kWriters> written_{};
  std::uint64_t acknowledged_ = 0;
  std::size_t in_flight_ = 0;
};

Row measure_waggle(const Run& run, const Workload& work) {
  const ScratchDirectory scratch;
  Coordinator coordinator(scratch.path("store"));
  std::unique_ptr<RealSwarm> swarm;
  if (work.subscribers > 0)
    swarm = std::make_unique<RealSwarm>(coordinator.endpoint(), work.subscribers, Role::kObserver);
  const ZmqContext context;
  Writers writers(work,
                  [&](std::size_t i) { return waggle_client(context, coordinator.endpoint(), i); });
  Row row = writers.measure(run, work.name, coordinator.pid());
  if (!swarm) return row;
  // They may be behind: a full queue loses updates, and a delta makes up for them.
  for (int i = 0; i < 100 && swarm->told().fewest < writers.acknowledged(); ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  const double share = static_cast<double>(swarm->told().all) /
                       static_cast<double>(work.subscribers * writers.acknowledged());
  row.parts.emplace_back("delivered to each subscriber", fmt::format("{:.1f} %", 100 * share));
  return row;
}

Row measure_redis(const Run& run, const Workload& work) {
  const OtherServer server(OtherServer::Kind::kRedis);
  std::list<Connection> subscribers;
  std::vector<pollfd> readable;
  for (std::size_t i = 0; i < work.subscribers; ++i) {
    Connection& subscriber = subscribers.emplace_back(server);
    subscriber.send(fmt::format("SUBSCRIBE {}\r\n", kRedisChannel));
    subscriber.line();
    readable.push_back({subscriber.descriptor(), POLLIN, 0});
  }
  Writers writers(work, [&](std::size_t) { return redis_client(server, work.subscribers > 0); });
  std::future<Row> row = std::async(
      std::launch::async, [&] { return writers.measure(run, work.name + ".redis", server.pid()); });
  while (row.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    poll(readable.data(), readable.size(), 100);
    for (Connection& subscriber : subscribers) subscriber.received().clear();
  }
  return row.get();
}

Row measure_etcd(const Run& run, const Workload& work) {
  const OtherServer server(OtherServer::Kind::kEtcd);
  Writers writers(work, [&](std::size_t) { return etcd_client(server.port()); });
  return writers.measure(run, work.name + ".etcd", server.pid());
}

// Reports another server's row, and returns its rate.
std::optional<double> reference_rate(Run& run, const Workload& work, OtherServer::Kind kind) {
  if (!OtherServer::installed(kind)) return std::nullopt;
  const bool redis = kind == OtherServer::Kind::kRedis;
  try {
    const Row row = redis ? measure_redis(run, work) : measure_etcd(run, work);
    run.report.add(row);
    if (row.value.median > 0) return row.value.median;
  } catch (const std::exception& error) {
    run.report.failure(work.name + (redis ? ".redis" : ".etcd"), error.what());
  }
  return std::nullopt;
}

void compare(Run& run, const Workload& work) {
  Row row = measure_waggle(run, work);
  row.baseline = reference_rate(run, work, OtherServer::Kind::kRedis);
  row.goal = fmt::format("{:.1f}x Redis", work.goal);
  if (row.baseline) {
    row.ratio = row.value.median / *row.baseline;
    row.reached = *row.ratio >= work.goal;
  }
  if (work.subscribers == 0)
    if (const auto etcd = reference_rate(run, work, OtherServer::Kind::kEtcd))
      row.parts.emplace_back("ratio to etcd", fmt::format("{:.2f}", row.value.median / *etcd));
  run.report.add(std::move(row));
}

}  // namespace

int load_server(const std::string& kind, int port, int pid) {
  const ZmqContext context;
  Writers writers({}, [&](std::size_t i) {
    if (kind == "etcd") return etcd_client(static_cast<std::uint16_t>(port));
    return waggle_client(context, fmt::format("tcp://127.0.0.1:{}", port), i);
  });
  Report report({}, false);
  const Row row = writers.measure({report, false, {}}, kind, pid);
  fmt::print("{}", row.value.median);
  for (const auto& [name, value] : row.parts) fmt::print("; {} {}", name, value);
  return 0;
}

void measure_throughput(Run& run) {
  if (!run.wanted("writes")) return;
  run.report.section(
      "durable writes a second, beside redis-server and etcd if they are installed",
      fmt::format(
          "{} writers with {} random values in flight each; every server syncs before it replies.\n"
          "  writes.N: 256 B values, N subscribers. Waggle's update a replica; those of Redis only "
          "read.\n"
          "  writes.single: writes.0 with one value in flight each.\n"
          "  writes.map: 32 B fields of one map of {}. The baseline is Redis. The first column is "
          "the mean.",
          kWriters, kWindow, kKeys));
  for (const Workload& work :
       {Workload{"writes.0", 0, false, 0.8}, Workload{"writes.single", 0, false, 0.6, 1},
        Workload{"writes.10", 10}, Workload{"writes.map", 0, true, 0.6}}) {
    if (!run.wanted(work.name)) continue;
    try {
      compare(run, work);
    } catch (const std::exception& error) {
      run.report.failure(work.name, error.what());
    }
  }
}

}  // namespace waggle::bench
