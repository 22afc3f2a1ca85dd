#include "rounds.h"

#include <stdexcept>

#include "tasks.h"

namespace word_count {
namespace {

constexpr const char* kReports = "report/*";
constexpr const char* kAgreedWords = "agreed/words";
constexpr const char* kMistakenAgent = "agent-4";
constexpr std::chrono::seconds kRoundTime{60};

template <typename T>
T must(waggle::Expected<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  return *std::move(result);
}

// Counts the agent's finished slices again, so the report is complete after a crash too. That makes
// its totals saved ones, which is the default.
std::vector<waggle::StateOffer> own_report(waggle::SwarmAgent& agent) {
  Counts total;
  std::map<char, std::set<std::string>> words_by_initial;
  for (const waggle::StateItem& item : must(agent.list("task/*")).items) {
    const Task task = task_of(item.bytes);
    if (task.state != "done" || task.by != agent.id()) continue;
    const std::string text = read_slice(task.slice);
    const Counts slice = count(text);
    total = {total.lines + slice.lines, total.words + slice.words, total.bytes + slice.bytes};
    for (auto& [letters, words] : vocabulary(text)) words_by_initial[letters.front()].merge(words);
  }
  constexpr auto kCounter = waggle::ItemType::kCounter;
  std::vector<waggle::StateOffer> offers = {
      {.key = "report/lines", .value = std::to_string(total.lines), .crdt = kCounter},
      {.key = "report/words", .value = std::to_string(total.words), .crdt = kCounter},
      {.key = "report/bytes", .value = std::to_string(total.bytes), .crdt = kCounter}};
  // These name no type: the crdt strategy joins arrays by union.
  for (const auto& [initial, words] : words_by_initial)
    offers.push_back({std::string("report/vocabulary/") + initial, nlohmann::json(words).dump()});
  return offers;
}

}  // namespace

std::vector<waggle::StateOffer> local_state(waggle::SwarmAgent& agent,
                                            const waggle::RoundRequest& request) {
  if (request.keys.front() == kReports) return own_report(agent);
  if (request.keys.front() != kAgreedWords) return {};
  const std::int64_t words = must(agent.get("report/words")).number;
  return {{kAgreedWords, std::to_string(agent.id() == kMistakenAgent ? words + 1 : words)}};
}

nlohmann::json settle_reports(waggle::SwarmAgent& boss, const Counts& expected,
                              std::size_t distinct_words,
                              const std::function<void(const std::string&)>& say) {
  using std::to_string;
  const auto run = [&](const char* keys) {
    return must(boss.synchronize({keys}, {.timeout = kRoundTime}));
  };

  const waggle::SyncResult first = run(kReports);
  const auto number = [&](const char* key) { return must(boss.get(key, first.head)).number; };
  const Counts merged{number("report/lines"), number("report/words"), number("report/bytes")};
  std::size_t distinct = 0;
  for (const waggle::StateItem& item : must(boss.list("report/vocabulary/*")).items)
    distinct += nlohmann::json::parse(item.bytes).size();
  say("crdt round: the agents' own reports merge to " + to_string(merged.lines) + " lines, " +
      to_string(merged.words) + " words, " + to_string(merged.bytes) + " bytes, " +
      to_string(distinct) + " different words");
  if (merged != expected || distinct != distinct_words)
    throw std::runtime_error("the merged reports differ from wc");

  const waggle::SyncResult second = run(kReports);
  if (second.outcome != waggle::SyncOutcome::kUnchanged || second.head != first.head)
    throw std::runtime_error("repeating the round changed the state");
  say("that matches wc; a second round changes nothing (revision " + to_string(second.head) + ")");

  const std::string agreed = must(boss.get(kAgreedWords, run(kAgreedWords).head)).bytes;
  if (agreed != to_string(expected.words)) throw std::runtime_error("the quorum chose " + agreed);
  say(std::string("quorum round: ") + kMistakenAgent + " holds " + to_string(merged.words + 1) +
      " words and is outvoted; the swarm agrees on " + agreed);
  return {{"lines", merged.lines},
          {"words", merged.words},
          {"bytes", merged.bytes},
          {"different_words", distinct},
          {"second_round", waggle::name_of(second.outcome)},
          {"quorum_words", std::stoll(agreed)}};
}

}  // namespace word_count
