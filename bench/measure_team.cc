// Messages and tasks beside Redis Streams, and the cost of a message in a full mailbox.

#include <fstream>
#include <functional>
#include <list>
#include <memory>
#include <stdexcept>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "bench/claims.h"
#include "bench/disk.h"
#include "bench/other_servers.h"
#include "bench/peer.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "features/mail/mail.h"
#include "features/tasks/task.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kMessageBatch = 100;
constexpr std::size_t kTaskWorkers = 50;
constexpr std::uint32_t kTaskBatch = 10;
constexpr double kStreamsGoal = 0.7;
constexpr double kMailboxTolerance = 1.1;

std::string team_body() {
  return fmt::format(R"("{}")", std::string(254, 'x'));
}

// `turn` handles `items` items.
Summary items_a_second(const Run& run, std::size_t items, const std::function<void()>& turn) {
  constexpr int kTurns = 10;
  Samples rates;
  for (int block = 0; block < (run.quick ? 6 : 30); ++block) {
    const double begin = now_micros();
    for (int n = 0; n < kTurns; ++n) turn();
    if (block > 0)
      rates.push_back(kTurns * static_cast<double>(items) / (now_micros() - begin) * 1e6);
  }
  return summarise(rates);
}

void commit_all(Peer& peer, std::vector<Mutation> mutations) {
  std::size_t pending = mutations.size();
  peer.send(peer.submit(std::move(mutations)));
  while (pending > 0) pending -= peer.acknowledge(next_of<SubmitResult>(peer));
}

class MailExchange {
 public:
  MailExchange() { (void)receive(); }

  void send(std::size_t count) {
    for (std::size_t sent = 0; sent < count;) {
      std::vector<Mutation> batch;
      for (; sent < count && batch.size() < kMessageBatch; ++sent)
        batch.push_back(mutation_of(
            sender_, send_entry({fmt::format("m{}", ++number_), AgentId("receiver")}, body_)));
      commit_all(sender_, std::move(batch));
    }
  }

  void turn() {
    send(kMessageBatch);
    std::vector<std::string> ids = receive();
    if (ids.size() != kMessageBatch) throw std::runtime_error("messages are missing");
    commit_all(receiver_, {mutation_of(receiver_, ack_entry({}, std::move(ids)))});
  }

 private:
  static Mutation mutation_of(Peer& peer, const Result<Entry>& entry) {
    Mutation mutation = peer.put("", "");
    mutation.entries = {entry.value()};
    return mutation;
  }

  std::vector<std::string> receive() {
    receiver_.send(Query{receiver_.welcome().session, RequestId(++number_),
                         AwaitQuery{.limit = kMessageBatch}});
    std::vector<std::string> ids;
    for (const Change& change : next_of<QueryResult>(receiver_).changes)
      ids.push_back(address_of(change.key).id);
    return ids;
  }

  const ScratchDirectory scratch_;
  Coordinator coordinator_{scratch_.path("store"), 0};
  ZmqContext context_;
  Peer sender_{context_, coordinator_.endpoint(), "sender"};
  Peer receiver_{context_, coordinator_.endpoint(), "receiver"};
  const std::string body_ = team_body();
  std::uint64_t number_ = 0;
};

Summary message_rate(const Run& run, std::size_t backlog) {
  MailExchange exchange;
  exchange.send(backlog);
  return items_a_second(run, kMessageBatch, [&] { exchange.turn(); });
}

class TaskWorker {
 public:
  TaskWorker(const ZmqContext& context, const std::string& endpoint, const std::string& id)
      : peer_(context, endpoint, id) {}

  OwnThrough report() {
    std::vector<Mutation> reports;
    for (const PrefetchedTask& task : std::exchange(held_, {}))
      reports.emplace_back(peer_.put(task.pattern, R"({"state":"done","result":254})")).fence =
          task.token;
    const OwnThrough last{reports.back().incarnation, reports.back().seq};
    unanswered_ += reports.size();
    peer_.send(peer_.submit(std::move(reports)));
    return last;
  }

  // First reports the tasks that it holds, if any.
  void ask_for_tasks(std::uint32_t count) {
    ClaimRequest take = claim_request(peer_, ClaimVerb::kTake, std::string(kTaskKeys) + "*");
    take.count = wanted_ = count;
    if (!held_.empty()) take.after = report();
    peer_.send(take);
    ++unanswered_;
  }

  void await_answers() {
    while (unanswered_ > 0) {
      const MessagePtr message = peer_.receive(kAnswerMillis);
      if (!message) throw std::runtime_error("the coordinator does not answer");
      if (const auto* reported = get_if<SubmitResult>(message.get())) {
        unanswered_ -= peer_.acknowledge(*reported);
      } else if (const auto* taken = get_if<ClaimResult>(message.get())) {
        if (!taken->task || taken->prefetched.size() + 1 != wanted_)
          throw std::runtime_error("too few tasks were granted: " + taken->text);
        held_ = taken->prefetched;
        held_.push_back({taken->pattern, taken->token, {}});
        --unanswered_;
      } else if (const auto* error = get_if<ErrorReply>(message.get())) {
        throw std::runtime_error(error->text);
      }
    }
  }

 private:
  Peer peer_;
  std::vector<PrefetchedTask> held_;
  std::uint32_t wanted_ = 0;
  std::size_t unanswered_ = 0;
};

// With `chained`, a worker sends its report and its request for the next task together.
Summary task_rate(const Run& run, bool chained, std::uint32_t share = 1) {
  const ScratchDirectory scratch;
  Coordinator coordinator(scratch.path("store"), 0);
  ZmqContext context;
  Peer adder(context, coordinator.endpoint(), "adder");
  std::vector<std::unique_ptr<TaskWorker>> workers;
  for (std::size_t i = 0; i < kTaskWorkers; ++i)
    workers.push_back(
        std::make_unique<TaskWorker>(context, coordinator.endpoint(), fmt::format("worker-{}", i)));
  const std::string task = fmt::format(R"({{"title":"bench","body":{}}})", team_body());
  std::uint64_t number = 0;
  return items_a_second(run, kTaskWorkers * share, [&] {
    std::vector<Mutation> batch;
    while (batch.size() < kTaskWorkers * share)
      batch.push_back(adder.put(task_key(fmt::format("t{}", ++number)).value(), task));
    commit_all(adder, std::move(batch));
    for (const auto& worker : workers) worker->ask_for_tasks(share);
    for (const auto& worker : workers) {
      worker->await_answers();
      if (!chained) worker->report();
    }
    for (const auto& worker : workers) worker->await_answers();
  });
}

// Appends the strings of one reply.
void read_redis_reply(Connection& connection, std::vector<std::string>& strings) {
  const std::string line = connection.line();
  if (line.starts_with('-')) throw std::runtime_error("Redis: " + line);
  const long count = line.starts_with('*') || line.starts_with('$') ? std::stol(line.substr(1)) : 0;
  if (!line.starts_with('$')) {
    for (long i = 0; i < count; ++i) read_redis_reply(connection, strings);
  } else if (count >= 0) {
    strings.push_back(connection.bytes(static_cast<std::size_t>(count)));
    (void)connection.line();
  }
}

std::vector<std::string> redis_replies(Connection& connection, std::size_t count = 1) {
  std::vector<std::string> strings;
  while (count-- > 0) read_redis_reply(connection, strings);
  return strings;
}

void send_redis(Connection& connection, const std::vector<std::string>& words,
                std::size_t times = 1) {
  std::string bytes;
  while (times-- > 0) append_redis_command(bytes, words);
  connection.send(bytes);
}

// The same turn as Waggle's: add a batch, then each reader reads its share and acknowledges it.
// With `chained`, an acknowledgement is pipelined with the next read.
Summary streams_rate(const Run& run, std::size_t readers, std::size_t share, bool chained) {
  const OtherServer server(OtherServer::Kind::kRedis);
  Connection adder(server);
  std::vector<std::unique_ptr<Connection>> group;
  while (group.size() < readers) group.push_back(std::make_unique<Connection>(server));
  send_redis(adder, {"XGROUP", "CREATE", "s", "g", "$", "MKSTREAM"});
  (void)redis_replies(adder);
  const std::string body = team_body();
  std::vector<std::string> unsent(readers);
  std::size_t replies = 1;
  return items_a_second(run, readers * share, [&] {
    send_redis(adder, {"XADD", "s", "*", "body", body}, readers * share);
    (void)redis_replies(adder, readers * share);
    for (std::size_t i = 0; i < readers; ++i) {
      append_redis_command(unsent[i], {"XREADGROUP", "GROUP", "g", fmt::format("c{}", i), "COUNT",
                                       fmt::to_string(share), "STREAMS", "s", ">"});
      group[i]->send(std::exchange(unsent[i], {}));
    }
    for (std::size_t i = 0; i < readers; ++i) {
      // The stream's name, then the id, the field and the value of each entry.
      const std::vector<std::string> strings = redis_replies(*group[i], replies);
      if (strings.size() != 1 + 3 * share) throw std::runtime_error("entries are missing");
      std::vector<std::string> acknowledge = {"XACK", "s", "g"};
      for (std::size_t at = 1; at < strings.size(); at += 3) acknowledge.push_back(strings[at]);
      append_redis_command(unsent[i], acknowledge);
      if (!chained) group[i]->send(std::exchange(unsent[i], {}));
    }
    if (chained)
      replies = 2;
    else
      for (const auto& reader : group) (void)redis_replies(*reader);
  });
}

// The turn of task_rate() with batches, on redis_queue.lua.
Summary lua_queue_rate(const Run& run) {
  const OtherServer server(OtherServer::Kind::kRedis);
  Connection adder(server);
  std::list<Connection> workers;
  while (workers.size() < kTaskWorkers) workers.emplace_back(server);
  std::ifstream file(WAGGLE_REDIS_QUEUE);
  send_redis(adder, {"SCRIPT", "LOAD", std::string(std::istreambuf_iterator(file), {})});
  const std::string script = redis_replies(adder).at(0);
  const std::string body = team_body();
  std::uint64_t number = 0;
  return items_a_second(run, kTaskWorkers * kTaskBatch, [&] {
    std::vector<std::string> add = {"EVALSHA", script, "0", "add"};
    for (std::size_t i = 0; i < kTaskWorkers * kTaskBatch; ++i)
      add.insert(add.end(), {fmt::format("t{}", ++number), body});
    send_redis(adder, add);
    (void)redis_replies(adder);
    for (Connection& worker : workers)
      send_redis(worker, {"EVALSHA", script, "0", "take", "worker", fmt::to_string(kTaskBatch)});
    for (Connection& worker : workers) {
      const std::vector<std::string> grants = redis_replies(worker);
      std::vector<std::string> done = {"EVALSHA", script, "0", "done"};
      for (std::size_t at = 0; at < grants.size(); at += 3)
        done.insert(done.end(), {grants[at], grants[at + 1], "254"});
      send_redis(worker, done);
    }
    for (Connection& worker : workers)
      if (worker.line() != fmt::format(":{}", kTaskBatch))
        throw std::runtime_error("tasks are missing");
  });
}

void measure_task_batches(Run& run) {
  Row row{.name = "team.batches",
          .value = task_rate(run, false, kTaskBatch),
          .unit = "/s",
          .goal = "1x the Lua queue"};
  if (OtherServer::installed(OtherServer::Kind::kRedis)) {
    row.baseline = lua_queue_rate(run).median;
    row.ratio = row.value.median / *row.baseline;
    row.reached = *row.ratio >= 1;
    row.parts = {{"Redis Streams",
                  with_unit(streams_rate(run, kTaskWorkers, kTaskBatch, false).median, "/s")}};
  }
  run.report.add(std::move(row));
}

void compare_with_streams(Run& run, Row row, std::size_t readers, std::size_t share,
                          bool chained = false) {
  row.unit = "/s";
  row.goal = fmt::format("{:.1f}x Redis Streams", kStreamsGoal);
  if (OtherServer::installed(OtherServer::Kind::kRedis)) {
    row.baseline = streams_rate(run, readers, share, chained).median;
    row.ratio = row.value.median / *row.baseline;
    row.reached = *row.ratio >= kStreamsGoal;
  }
  run.report.add(std::move(row));
}

}  // namespace

void measure_team(Run& run) {
  if (!run.wanted("team")) return;
  run.report.section(
      "messages and tasks of 256 B, beside Redis Streams; both servers sync before they reply",
      fmt::format(
          "  team.messages: send {0}, receive them, acknowledge them.\n"
          "  team.tasks: add {1}, then each of {1} workers claims and completes one.\n"
          "  team.tasks.chained: a completion is sent with the next claim, also to Redis.\n"
          "  team.batches: team.tasks with ten each. The baseline is a Redis queue in Lua.\n"
          "  team.mailbox: team.messages with 100,000 waiting. The baseline has 1,000.",
          kMessageBatch, kTaskWorkers));
  if (run.wanted("team.messages"))
    compare_with_streams(run, {.name = "team.messages", .value = message_rate(run, 0)}, 1,
                         kMessageBatch);
  for (const bool chained : {false, true})
    if (const char* name = chained ? "team.tasks.chained" : "team.tasks"; run.wanted(name))
      compare_with_streams(run, {.name = name, .value = task_rate(run, chained)}, kTaskWorkers, 1,
                           chained);
  if (run.wanted("team.batches")) measure_task_batches(run);
  if (!run.wanted("team.mailbox")) return;
  Row row{.name = "team.mailbox", .value = message_rate(run, 100'000), .unit = "/s"};
  row.baseline = message_rate(run, 1'000).median;
  row.ratio = row.value.median / *row.baseline;
  row.goal = "1x, within 10%";
  row.reached = *row.ratio * kMailboxTolerance >= 1;
  run.report.add(std::move(row));
}

}  // namespace waggle::bench
