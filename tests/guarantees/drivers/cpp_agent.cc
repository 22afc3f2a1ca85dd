// An application of the C++ library, with one thread per caller. It uses only the public headers.
//
//   waggle_guarantee_agent COORDINATOR ID DATA SUBSCRIPTION MAX_HZ FLUSH_AFTER_MS SYNC_EVERY_MS
//
// An input line has tab-separated fields: an id, the caller, an operation and its arguments.
// An output line is a reply in the format of docs/clients/json.md, with the same id.

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <mutex>
#include <optional>
#include <semaphore>
#include <span>
#include <sstream>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <waggle/agent.h>
#include <waggle/presence.h>
#include <waggle/tasks.h>

namespace {

using waggle::ContentKind;
using waggle::Expected;
using waggle::SwarmAgent;
using Arguments = std::span<const std::string>;
using Fields = std::string;  // the members of a JSON object, without the braces

constexpr std::chrono::seconds kTimeout{20};

std::chrono::milliseconds millis(const std::string& text) {
  return std::chrono::milliseconds(std::stoll(text));
}

std::string json_string(std::string_view text) {
  std::string json = "\"";
  for (const char character : text) {
    if (character == '"' || character == '\\') json += '\\';
    json += character == '\n' ? ' ' : character;
  }
  return json + '"';
}

Fields status_fields(waggle::StatusCode code, std::string_view text = {}) {
  return R"("code":)" + json_string(name_of(code)) + R"(,"text":)" + json_string(text);
}

template <typename T>
Fields reply_fields(const Expected<T>& result, const auto& describe) {
  return result ? describe(*result) : status_fields(result.error().code, result.error().text);
}

Fields reply_fields(const Expected<void>& result) {
  return result ? status_fields(waggle::StatusCode::kCommitted)
                : status_fields(result.error().code, result.error().text);
}

Fields record_fields(const waggle::StateItem& item) {
  if (!item.exists) return R"("exists":false)";
  const bool is_json = item.content == ContentKind::kJson;
  return R"("exists":true,"key":)" + json_string(item.key) + R"(,"version":)" +
         std::to_string(item.version) + R"(,"value":)" +
         (is_json ? item.bytes : json_string(item.bytes));
}

Fields grant_fields(const std::string& pattern, std::uint64_t token) {
  return R"("pattern":)" + json_string(pattern) + R"(,"token":)" + std::to_string(token);
}

// KEY
Fields get(SwarmAgent& agent, Arguments arguments) {
  const auto result = agent.get(arguments[0], 0, kTimeout);
  return reply_fields(result, record_fields);
}

// GLOB
Fields list(SwarmAgent& agent, Arguments arguments) {
  const auto result = agent.list(arguments[0], 0, kTimeout);
  return reply_fields(result, [](const waggle::ItemList& found) {
    std::string records;
    for (const waggle::StateItem& item : found.items)
      records.append(records.empty() ? "{" : ",{").append(record_fields(item)).append("}");
    return R"("records":[)" + records + "]";
  });
}

Fields write_fields(const waggle::WriteResult& write) {
  return status_fields(write.code, write.text) + R"(,"conflict":)" + json_string(write.conflict) +
         R"(,"changed":)" + (write.changed ? "true" : "false");
}

// The condition is "always", "unchanged", a version, the base @VERSION, or the dependency
// KEY=VERSION.
void add_condition(waggle::WriteGroup& group, const std::string& condition) {
  if (condition == "unchanged") {
    group.if_unchanged();
  } else if (condition.starts_with('@')) {
    group.base(std::stoull(condition.substr(1)));
  } else if (const std::size_t equals = condition.find('='); equals != std::string::npos) {
    group.depends_on(condition.substr(0, equals), std::stoull(condition.substr(equals + 1)));
  } else if (condition != "always") {
    group.if_version(std::stoull(condition));
  }
}

// KEY JSON CONDITION for each entry
Fields commit(SwarmAgent& agent, Arguments arguments) {
  waggle::WriteGroup group;
  for (std::size_t at = 0; at + 2 < arguments.size(); at += 3) {
    group.put_json(arguments[at], arguments[at + 1]);
    add_condition(group, arguments[at + 2]);
  }
  const auto result = agent.commit(group, kTimeout);
  return reply_fields(result, [](const waggle::WriteResult& write) {
    return status_fields(write.code, write.text);
  });
}

ContentKind content_named(std::string_view type) {
  if (type == "text") return ContentKind::kText;
  return type == "json" ? ContentKind::kJson : ContentKind::kBytes;
}

// KEY FILE VIA TYPE CONDITION TTL_MS. values.py describes this operation and the next four.
Fields begin_put(SwarmAgent& agent, Arguments arguments) {
  const std::string& key = arguments[0];
  const ContentKind content = content_named(arguments[3]);
  std::ifstream file(arguments[1], std::ios::binary);
  waggle::WriteGroup group;
  if (arguments[2] == "file") {
    group.put_stream(key, file, content);
  } else {
    std::ostringstream value;
    value << file.rdbuf();
    if (content == ContentKind::kText) group.put(key, value.view());
    if (content == ContentKind::kJson) group.put_json(key, value.view());
    if (content == ContentKind::kBytes) group.put_bytes(key, value.view());
  }
  add_condition(group, arguments[4]);
  if (arguments[5] != "0") group.ttl(millis(arguments[5]));
  const auto result = agent.write(group);
  return reply_fields(result, [](waggle::WriteTicket ticket) {
    return R"("ticket":)" + std::to_string(ticket.number);
  });
}

// TICKET
Fields end_put(SwarmAgent& agent, Arguments arguments) {
  const auto result = waggle::unchecked(agent.wait({std::stoull(arguments[0])}, kTimeout));
  return reply_fields(result, write_fields);
}

// KEY FILE VIA
Fields load(SwarmAgent& agent, Arguments arguments) {
  std::ofstream file(arguments[1], std::ios::binary);
  const auto result = arguments[2] == "file" ? agent.get_stream(arguments[0], file, 0, kTimeout)
                                             : agent.get(arguments[0], 0, kTimeout);
  return reply_fields(result, [&file](const waggle::StateItem& item) {
    Fields fields = item.exists ? R"("exists":true)" : R"("exists":false)";
    file << item.bytes;
    ContentKind content = item.content;
    if (content == ContentKind::kDetached && item.stub) {
      content = item.stub->content;
      fields += R"(,"size":)" + std::to_string(item.stub->size) + R"(,"hash":)" +
                json_string(item.stub->hash);
    }
    for (const std::string_view type : {"text", "json", "bytes"})
      if (content == content_named(type)) fields += R"(,"type":)" + json_string(type);
    return fields;
  });
}

// Belongs to the thread of one caller.
struct Follower {
  std::counting_semaphore<> changes{0};
  std::optional<waggle::ScopedWatch> watch;
};
thread_local std::optional<Follower> follower;

// KEY
Fields follow(SwarmAgent& agent, Arguments arguments) {
  Follower& started = follower.emplace();
  auto watch = agent.watch(arguments[0],
                           [&started](const waggle::StateChange&) { started.changes.release(); });
  if (!watch) return status_fields(watch.error().code, watch.error().text);
  started.watch.emplace(*std::move(watch));
  return status_fields(waggle::StatusCode::kCommitted);
}

Fields next_change(SwarmAgent& /*agent*/, Arguments /*arguments*/) {
  const bool arrived = follower && follower->changes.try_acquire_for(kTimeout);
  follower.reset();
  return status_fields(arrived ? waggle::StatusCode::kCommitted : waggle::StatusCode::kTimeout);
}

Fields delta(SwarmAgent& agent, Arguments /*arguments*/) {
  const auto result = agent.wait_attached(kTimeout);
  return reply_fields(result);
}

// PATTERN TTL_MS WAIT_MS
Fields claim(SwarmAgent& agent, Arguments arguments) {
  const auto result =
      agent.claim(arguments[0], {.ttl = millis(arguments[1]), .wait = millis(arguments[2])});
  return reply_fields(result, [](const waggle::HeldClaim& held) {
    return grant_fields(held.pattern, held.token) + R"(,"granted":)" +
           (held.repeated ? "false" : "true");
  });
}

// PATTERN
Fields claim_release(SwarmAgent& agent, Arguments arguments) {
  const auto result = agent.release_claim(arguments[0]);
  return reply_fields(result);
}

// ID AFTER RETRIES BACKOFF_MS
Fields task_add(SwarmAgent& agent, Arguments arguments) {
  const auto result =
      waggle::TaskBoard(agent).add({.title = arguments[0],
                                    .after = {arguments[1]},
                                    .retries = static_cast<unsigned>(std::stoul(arguments[2])),
                                    .backoff = millis(arguments[3]),
                                    .id = arguments[0]});
  return reply_fields(result,
                      [](const std::string& id) { return R"("task_id":)" + json_string(id); });
}

// GLOB TTL_MS WAIT_MS
Fields task_claim(SwarmAgent& agent, Arguments arguments) {
  const auto result = waggle::TaskBoard(agent).claim(
      {.ids = arguments[0], .ttl = millis(arguments[1]), .wait = millis(arguments[2])});
  return reply_fields(result, [](const waggle::HeldTask& task) {
    return grant_fields("~task/" + task.id, task.token) + R"(,"task_id":)" + json_string(task.id);
  });
}

// ID KEY TEXT
Fields task_done(SwarmAgent& agent, Arguments arguments) {
  const auto result = waggle::TaskBoard(agent).done(
      arguments[0], {.writes = {{.key = arguments[1], .text = arguments[2]}}});
  return reply_fields(result);
}

// KEY TIMEOUT_MS
Fields synchronize(SwarmAgent& agent, Arguments arguments) {
  const auto result =
      waggle::unchecked(agent.synchronize({arguments[0]}, {.timeout = millis(arguments[1])}));
  return reply_fields(result, [](const waggle::SyncResult& round) {
    return R"("outcome":)" + json_string(name_of(round.outcome));
  });
}

// Opens an element of a list with the field "position".
void append_position(std::string& list, const waggle::presence::Position& position) {
  list.append(list.empty() ? "" : ",").append(R"({"position":[)");
  list.append(std::to_string(position.coordinates[0])).append(",");
  list.append(std::to_string(position.coordinates[1])).append("]");
}

// SPACE, and "past" or "now"
Fields presence_near(SwarmAgent& agent, Arguments arguments) {
  const auto result =
      waggle::Presence(agent).query({.space = arguments[0], .past = arguments[1] == "past"});
  return reply_fields(result, [](const waggle::presence::Matches& matches) {
    std::string entities;
    for (const waggle::presence::Sighting& seen : matches.entities) {
      append_position(entities, seen.position);
      entities.append(seen.predicted ? R"(,"predicted":{}})" : "}");
    }
    return R"("entities":[)" + entities + "]";
  });
}

// SPACE ENTITY
Fields presence_trail(SwarmAgent& agent, Arguments arguments) {
  const auto result = waggle::Presence(agent).trail({arguments[0], arguments[1]});
  return reply_fields(result, [](const waggle::presence::Trail& trail) {
    std::string points;
    for (const waggle::presence::TrailPoint& point : trail.points) {
      append_position(points, point.position);
      points.append("}");
    }
    return R"("points":[)" + points + "]";
  });
}

std::string execute(SwarmAgent& agent, Arguments line) {
  static const std::map<std::string, Fields (*)(SwarmAgent&, Arguments)> operations = {
      {"get", get},
      {"list", list},
      {"commit", commit},
      {"begin_put", begin_put},
      {"end_put", end_put},
      {"load", load},
      {"follow", follow},
      {"next_change", next_change},
      {"delta", delta},
      {"claim", claim},
      {"claim_release", claim_release},
      {"task_add", task_add},
      {"task_claim", task_claim},
      {"task_done", task_done},
      {"presence_near", presence_near},
      {"presence_trail", presence_trail},
      {"sync", synchronize}};
  return R"({"id":)" + line[0] + "," + operations.at(line[2])(agent, line.subspan(3)) + "}";
}

// A thread that runs jobs in order.
class Caller {
 public:
  void post(std::function<void()> job) {
    const std::scoped_lock lock(mutex_);
    jobs_.push_back(std::move(job));
    posted_.notify_one();
  }

 private:
  void run(const std::stop_token& stop) {
    std::unique_lock lock(mutex_);
    while (posted_.wait(lock, stop, [this] { return !jobs_.empty(); })) {
      const std::function<void()> job = std::move(jobs_.front());
      jobs_.pop_front();
      lock.unlock();
      job();
      lock.lock();
    }
  }

  std::mutex mutex_;
  std::condition_variable_any posted_;
  std::deque<std::function<void()>> jobs_;
  std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

waggle::AgentConfig make_config(Arguments arguments) {
  waggle::AgentConfig config{
      .coordinator = arguments[0], .swarm = "default", .agent = arguments[1], .data = arguments[2]};
  if (!arguments[3].empty())
    config.subscriptions = {
        {.patterns = {arguments[3]}, .options = {.max_hz = std::stod(arguments[4])}}};
  if (arguments[5] != "0")
    config.interval = {.flush_after = millis(arguments[5]), .sync_every = millis(arguments[6])};
  return config;
}

std::vector<std::string> split_at_tabs(const std::string& line) {
  std::vector<std::string> fields;
  std::istringstream stream(line);
  for (std::string field; std::getline(stream, field, '\t');) fields.push_back(field);
  return fields;
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() != 7) {
    std::cerr << "expected 7 arguments; see tests/guarantees/drivers/cpp_agent.cc\n";
    return 2;
  }
  const auto agent = SwarmAgent::open(make_config(arguments));
  if (!agent) {
    std::cerr << agent.error().text << '\n';
    return 1;
  }
  std::cin.tie(nullptr);  // reading must not flush what another thread writes
  std::mutex output;
  std::map<std::string, Caller> callers;
  for (std::string line; std::getline(std::cin, line);) {
    const std::vector<std::string> fields = split_at_tabs(line);
    callers[fields.at(1)].post([&agent, &output, fields] {
      const std::string reply = execute(**agent, fields);
      const std::scoped_lock lock(output);
      std::cout << reply << '\n' << std::flush;
    });
  }
  return 0;
}
