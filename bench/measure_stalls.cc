// stall.*: how long one large write delays the writes of another swarm.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <stdexcept>
#include <thread>

#include <fmt/format.h>

#include "base/prng.h"
#include "bench/peer.h"
#include "bench/process.h"
#include "bench/rows.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kLargeBytes = std::size_t{900} << 10;
constexpr std::size_t kLineBytes = 80;
constexpr double kGoalMicros = 20'000;
constexpr const char* kSchema = R"({"type":"array","items":{"type":"object",
  "required":["id","name","tags"],"additionalProperties":false,"properties":{
  "id":{"type":"integer","minimum":0},"name":{"type":"string","pattern":"^[a-z]+$"},
  "tags":{"type":"array","uniqueItems":true,"items":{"type":"integer"}}}}})";

std::string random_letters(Prng& random, std::size_t count) {
  std::string letters(count, 'a');
  for (char& letter : letters) letter = static_cast<char>('a' + random.below(26));
  return letters;
}

std::string large_text(Prng& random) {
  std::string text;
  while (text.size() < kLargeBytes)
    text += random_letters(random, 7) + (text.size() % kLineBytes == kLineBytes - 8 ? '\n' : ' ');
  return text;
}

std::string with_edit_in_each_line(std::string text, std::size_t column) {
  for (std::size_t at = column; at < text.size(); at += kLineBytes) text[at] = '#';
  return text;
}

std::string large_document(Prng& random) {
  std::string text = "[";
  for (int id = 0; text.size() < kLargeBytes; ++id)
    text +=
        fmt::format(R"({{"id":{},"name":"{}","tags":[1,2,3]}},)", id, random_letters(random, 8));
  text.back() = ']';
  return text;
}

std::unique_ptr<CoordinatorRuntime> open_coordinator(const std::string& data, bool use_jobs) {
  CoordinatorRuntimeOptions options;
  options.listen = "tcp://127.0.0.1:*";
  options.data = data;
  if (!use_jobs) options.core.inline_work_bytes = SIZE_MAX;
  Policy merged;
  merged.prefix = "merge/";
  merged.strategy = Strategy::kMerge;
  merged.merging.unit = TextUnit::kCharacter;
  Policy validated;
  validated.prefix = "schema/";
  validated.schema = JsonSchema::compile(kSchema).value();
  if (!options.core.policies.add(merged) || !options.core.policies.add(validated))
    throw std::runtime_error("a policy was refused");
  auto opened = CoordinatorRuntime::open(options);
  if (!opened) throw std::runtime_error(opened.error().text);
  return *std::move(opened);
}

class RunningCoordinator {
 public:
  explicit RunningCoordinator(bool use_jobs)
      : runtime_(open_coordinator(scratch_.path("store"), use_jobs)),
        thread_([this] { (void)runtime_->run(); }) {}
  ~RunningCoordinator() {
    runtime_->stop();
    thread_.join();
  }
  RunningCoordinator(const RunningCoordinator&) = delete;
  RunningCoordinator& operator=(const RunningCoordinator&) = delete;

  [[nodiscard]] std::string endpoint() const { return runtime_->endpoint(); }

 private:
  ScratchDirectory scratch_;
  std::unique_ptr<CoordinatorRuntime> runtime_;
  std::thread thread_;
};

// Unless `seen` is 0, the writer has seen only that revision.
Revision commit(Peer& writer, const std::string& key, const Register& value, Revision seen = {}) {
  Mutation mutation = writer.put(key, {});
  mutation.entries.front().op = PutOp{value.content, value.bytes};
  if (seen) mutation.context.seen = seen;
  writer.send(writer.submit({std::move(mutation)}));
  const MessagePtr reply = writer.receive(60'000);
  const auto* result = reply != nullptr ? get_if<SubmitResult>(reply.get()) : nullptr;
  if (result == nullptr) throw std::runtime_error("a large write was not answered");
  writer.acknowledge(*result);
  return writer.newest();
}

class TwoSwarms {
 public:
  explicit TwoSwarms(bool use_jobs)
      : coordinator_(use_jobs),
        first_(context_, coordinator_.endpoint(), "~client-first"),
        second_(context_, coordinator_.endpoint(), "~client-second"),
        other_(context_, coordinator_.endpoint(), "~client-other", "other") {}

  double usual_p99() {
    const double until = now_micros() + 2e6;
    return p99_of(other_latencies([&] { return now_micros() < until; }));
  }

  // Each returns the other swarm's longest write during one large write.
  double during_merge(const std::string& prefix) {
    const std::string key = next_key(prefix);
    const std::string base = large_text(random_);
    const Revision seen = commit(first_, key, {ContentType::kText, base});
    const std::string ours = with_edit_in_each_line(base, 10);
    commit(first_, key, {ContentType::kText, ours});
    const double worst =
        during_write(key, {ContentType::kText, with_edit_in_each_line(base, 60)}, seen);
    const RecordPtr merged = first_.query(GetQuery{{Key(key)}, {}}).changes.at(0).record;
    if (register_of(merged.get()) != Register{ContentType::kText, with_edit_in_each_line(ours, 60)})
      throw std::runtime_error("the merged text is wrong");
    return worst;
  }
  double during_put(const std::string& prefix) {
    return during_write(next_key(prefix), {ContentType::kJson, large_document(random_)}, {});
  }

 private:
  std::string next_key(const std::string& prefix) { return prefix + std::to_string(++keys_); }

  // Writes once a millisecond.
  Samples other_latencies(const std::function<bool()>& running) {
    Samples micros;
    while (micros.empty() || running()) {
      const double begin = now_micros();
      (void)other_.write("other", random_value(256));
      micros.push_back(now_micros() - begin);
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    return micros;
  }

  double during_write(const std::string& key, const Register& value, Revision seen) {
    std::future<Revision> done =
        std::async(std::launch::async, [&] { return commit(second_, key, value, seen); });
    const Samples micros = other_latencies(
        [&] { return done.wait_for(std::chrono::seconds(0)) != std::future_status::ready; });
    (void)done.get();
    return std::ranges::max(micros);
  }

  RunningCoordinator coordinator_;
  const ZmqContext context_;
  Peer first_;
  Peer second_;
  Peer other_;
  Prng random_{1};
  int keys_ = 0;
};

void measure_stall(Run& run, const std::string& name,
                   double (TwoSwarms::*during)(const std::string&)) {
  if (!run.wanted("stall." + name)) return;
  const double without_jobs = std::invoke(during, TwoSwarms(false), name + "/");
  TwoSwarms swarms(true);
  const double usual = swarms.usual_p99();
  Samples worst;
  Samples plain;
  for (int i = 0; i < (run.quick ? 3 : 9); ++i) {
    worst.push_back(std::invoke(during, swarms, name + "/"));
    plain.push_back(swarms.during_put("plain/"));
  }
  const Summary summary = summarise(worst);
  run.report.add({.name = "stall." + name,
                  .value = summary,
                  .unit = "us",
                  .baseline = usual,
                  .ratio = summary.median / usual,
                  .goal = "under 5x or 20 ms",
                  .reached = summary.median < std::max(5 * usual, kGoalMicros),
                  .parts = {{"inline", with_unit(without_jobs, "us")},
                            {"plain", with_unit(median(plain), "us")}}});
}

}  // namespace

void measure_stalls(Run& run) {
  if (!run.wanted("stall.merge") && !run.wanted("stall.schema")) return;
  run.report.section(
      "one large write",
      "The longest durable write of another swarm during one 900 KiB write that is merged by\n"
      "  character or validated against a schema. The baseline is that swarm's usual p99.");
  try {
    measure_stall(run, "merge", &TwoSwarms::during_merge);
    measure_stall(run, "schema", &TwoSwarms::during_put);
  } catch (const std::exception& error) {
    run.report.failure("stall", error.what());
  }
}

}  // namespace waggle::bench
