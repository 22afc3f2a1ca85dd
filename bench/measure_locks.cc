// A lock, taken and given back by one client over loopback, each step on disk before it is
// answered: Waggle's claim beside Redis (SET NX PX and a compared DEL, with every write synced) and
// etcd (a transaction that puts where nothing is, and a delete), in the same run. Servers that are
// not installed are left out.
//
// What differs: a claim and an etcd key have a token that only grows, so that a late holder can be
// refused; a lock of Redis has none. etcd is asked through its JSON gateway over HTTP/1.1, which
// costs it more than gRPC would; its own disk write is the larger part.

#include <filesystem>
#include <fstream>
#include <stdexcept>
#include <string>

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "bench/claims.h"
#include "bench/other_servers.h"
#include "bench/process.h"
#include "bench/rows.h"
#include "bench/swarm.h"

namespace waggle::bench {
namespace {

// One request of Redis (RESP 2) and the first line of its answer.
std::string ask_redis(Connection& server, std::initializer_list<std::string_view> words) {
  std::string request;
  append_redis_command(request, words);
  server.send(request);
  return server.line();
}

std::string ask_etcd(Connection& server, const char* what, const std::string& json) {
  server.send(
      fmt::format("POST /v3/kv/{} HTTP/1.1\r\nHost: localhost\r\nContent-Type: "
                  "application/json\r\nContent-Length: {}\r\n\r\n{}",
                  what, json.size(), json));
  const std::string status = server.line();
  std::size_t length = 0;
  while (true) {
    const std::string header = server.line();
    if (header.empty()) break;
    constexpr std::string_view kLength = "Content-Length: ";
    if (header.starts_with(kLength)) length = std::stoul(header.substr(kLength.size()));
  }
  std::string body = server.bytes(length);
  if (!status.starts_with("HTTP/1.1 200"))
    throw std::runtime_error(fmt::format("etcd: {} {}", status, body));
  return body;
}

void require(bool fine, const std::string& what, const std::string& answer) {
  if (!fine) throw std::runtime_error(fmt::format("{}: {}", what, answer));
}

// Of the block device below TMPDIR, by all processes; 0 if the kernel does not count them.
double device_flushes() {
  constexpr int kFlushesField = 16;
  struct stat info{};
  if (stat(std::filesystem::temp_directory_path().c_str(), &info) != 0) return 0;
  std::ifstream counters(
      fmt::format("/sys/dev/block/{}:{}/stat", major(info.st_dev), minor(info.st_dev)));
  double value = 0;
  for (int field = 0; field < kFlushesField; ++field) counters >> value;
  return counters ? value : 0;
}

template <typename Take, typename Release, typename Write>
void measure(Run& run, const std::string& name, const Take& take, const Release& release,
             const Write& write) {
  constexpr int kWarmUp = 50;
  const int turns = run.quick ? 300 : 3'000;
  Samples takes;
  Samples pairs;
  Samples writes;
  double flushes = 0;
  for (int i = -kWarmUp; i < turns; ++i) {
    if (i == 0) flushes = device_flushes();
    const std::string value = random_value(256);
    const double begin = now_micros();
    take();
    const double taken = now_micros();
    release();
    const double released = now_micros();
    write(value);
    if (i < 0) continue;
    takes.push_back(taken - begin);
    pairs.push_back(released - begin);
    writes.push_back(now_micros() - released);
  }
  flushes = (device_flushes() - flushes) / (3 * turns);
  run.report.add({.name = name + ".take",
                  .value = summarise(takes),
                  .unit = "us",
                  .parts = {{"device flushes a step", fmt::format("{:.2f}", flushes)}}});
  run.report.add({.name = name + ".take_release", .value = summarise(pairs), .unit = "us"});
  run.report.add({.name = name + ".write", .value = summarise(writes), .unit = "us"});
}

void measure_waggle(Run& run) {
  const ScratchDirectory scratch;
  Coordinator coordinator(scratch.path("store"));
  ZmqContext context;
  Peer peer(context, coordinator.endpoint(), "~client-locker");
  FenceToken token;
  measure(
      run, "locks.waggle",
      [&] {
        peer.send(claim_request(peer, ClaimVerb::kTake, "bench/lock"));
        token = claim_granted(peer).token;
      },
      [&] {
        peer.send(claim_request(peer, ClaimVerb::kRelease, "bench/lock", token));
        (void)claim_granted(peer);
      },
      [&](const std::string& value) { (void)peer.write("bench/key", value); });
}

void measure_redis(Run& run) {
  const OtherServer server(OtherServer::Kind::kRedis);
  Connection redis(server);
  constexpr std::string_view kRelease =
      "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 "
      "end";
  measure(
      run, "locks.redis",
      [&] {
        const std::string answer =
            ask_redis(redis, {"SET", "bench/lock", "me", "NX", "PX", "60000"});
        require(answer == "+OK", "redis: SET", answer);
      },
      [&] {
        const std::string answer = ask_redis(redis, {"EVAL", kRelease, "1", "bench/lock", "me"});
        require(answer == ":1", "redis: EVAL", answer);
      },
      [&](const std::string& value) {
        const std::string answer = ask_redis(redis, {"SET", "bench/key", value});
        require(answer == "+OK", "redis: SET", answer);
      });
}

void measure_etcd(Run& run) {
  const OtherServer server(OtherServer::Kind::kEtcd);
  Connection etcd(server);
  const std::string key = "YmVuY2gvbG9jaw==";  // bench/lock
  measure(
      run, "locks.etcd",
      [&] {
        const std::string answer = ask_etcd(
            etcd, "txn",
            fmt::format(R"({{"compare":[{{"key":"{0}","target":"CREATE","create_revision":"0"}}],)"
                        R"("success":[{{"request_put":{{"key":"{0}","value":"bWU="}}}}]}})",
                        key));
        require(answer.find("\"succeeded\":true") != std::string::npos, "etcd: txn", answer);
      },
      [&] {
        const std::string answer =
            ask_etcd(etcd, "deleterange", fmt::format(R"({{"key":"{}"}})", key));
        require(answer.find("\"deleted\":\"1\"") != std::string::npos, "etcd: delete", answer);
      },
      [&](const std::string& value) {
        const std::string base64(value.size() / 3 * 4, 'e');
        (void)ask_etcd(etcd, "put", fmt::format(R"({{"key":"a2V5","value":"{}"}})", base64));
      });
}

}  // namespace

void measure_locks(Run& run) {
  const bool redis = OtherServer::installed(OtherServer::Kind::kRedis);
  const bool etcd = OtherServer::installed(OtherServer::Kind::kEtcd);
  const auto wanted = [&](const char* of) {
    return run.wanted(fmt::format("locks.{}.take", of)) ||
           run.wanted(fmt::format("locks.{}.take_release", of));
  };
  if (!wanted("waggle") && !wanted("redis") && !wanted("etcd")) return;
  run.report.section(
      "locks",
      fmt::format("one client takes a lock, releases it and writes a key, each step synced{}{}",
                  !redis ? "; redis-server is not installed" : "",
                  !etcd ? "; etcd is not installed" : ""));
  const auto one = [&](const char* name, const auto& measured) {
    try {
      measured();
    } catch (const std::exception& error) {
      run.report.failure(std::string("locks.") + name, error.what());
    }
  };
  if (wanted("waggle")) one("waggle", [&] { measure_waggle(run); });
  if (wanted("redis") && redis) one("redis", [&] { measure_redis(run); });
  if (wanted("etcd") && etcd) one("etcd", [&] { measure_etcd(run); });
}

}  // namespace waggle::bench
