// The orders of the smallest world, exhausted: two agents that write two keys at about the same
// time, and whatever can happen next happens in every order. A frame arrives, or an application
// writes; so often as the bound allows a frame is lost or comes twice, or time passes while frames
// are on their way, so that they are sent again. Whatever the checkers watch holds each time, and
// afterwards all is quiet and equal.
//
//   up, down and broadcast of each agent: a leg keeps its order, so the first frame of each may be
//   the next one. Time stands still while anything can happen.
//
// A depth-first search without stored states: a history is the list of its choices, and each one
// begins anew and repeats the choices of the one before it up to the last that had another way.
//
// Of two choices that touch neither the same process nor the same leg only one order is taken: they
// lead to the same (sleep sets, P. Godefroid 1996). A test below compares that with all orders.
//
// WAGGLE_FAULTS=2 allows more of them, WAGGLE_DEPTH=9 ends the search after so many choices: then
// frames arrive as they were sent. The short tier ends it after six.
// WAGGLE_HISTORY="puts: a1-writes a1-up" tells that one.

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <set>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "protocol/calls/writes.h"
#include "tests/sim/random_world.h"
#include "tests/sim/world.h"
#include "tests/tier.h"

namespace waggle::sim {
namespace {

constexpr std::size_t kAgents = 2;
constexpr Leg kLegs[] = {Leg::kUp, Leg::kDown, Leg::kBroadcast};

// What the applications write, one after another.
struct Work {
  std::string name;
  std::size_t faults = 0;  // in each history, at most
  std::vector<std::vector<Entry>> writes[kAgents];
};

enum class What : std::uint8_t { kWrites, kArrives, kTwice, kLost, kWaits };

struct Choice {
  What what = What::kWaits;
  std::size_t agent = 0;
  Leg leg = Leg::kUp;  // of a frame
  friend bool operator==(const Choice&, const Choice&) = default;

  [[nodiscard]] bool of_frame() const { return what != What::kWrites && what != What::kWaits; }
  // The process that does something; none where a frame is lost.
  [[nodiscard]] std::size_t process() const {
    if (what == What::kLost) return SIZE_MAX;
    return of_frame() && leg == Leg::kUp ? kAgents : agent;
  }
  [[nodiscard]] std::string text() const {
    if (what == What::kWaits) return "time-passes";
    if (what == What::kWrites) return fmt::format("a{}-writes", agent + 1);
    return fmt::format("a{}-{}{}", agent + 1, to_text(leg),
                       what == What::kTwice  ? "-twice"
                       : what == What::kLost ? "-lost"
                                             : "");
  }
};

// Whichever is first, the other one is still possible, and both lead to the same. A frame that is
// sent goes to the end of a leg, which is not where one is taken.
bool commute(const Choice& one, const Choice& other) {
  if (one.what == What::kWaits || other.what == What::kWaits) return false;
  if (one.of_frame() && other.of_frame() && one.agent == other.agent && one.leg == other.leg)
    return false;
  return one.process() != other.process() || one.process() == SIZE_MAX;
}

// The smallest world, once both agents are attached and all is quiet.
class HeldWorld {
 public:
  HeldWorld(const Work& work, std::size_t faults, bool told)
      : work_(work), faults_left_(faults), world_(plan(), told) {
    world_.start_coordinator();
    for (std::size_t n = 0; n < kAgents; ++n) world_.start_agent(n);
    world_.run_for(1'000);
    BOOST_TEST_REQUIRE(world_.restless() == "");
    for (std::size_t n = 0; n < kAgents; ++n) sessions_[n] = world_.agent(n).session();
    world_.keep_what_is_heard();
    world_.network().set_holder([this](Leg leg, std::size_t peer, std::function<void()> arrive) {
      for (std::size_t n = 0; n < kAgents; ++n)
        if (world_.peer(n) == peer) on(n, leg).push_back({++sent_, std::move(arrive)});
    });
  }

  // What may happen next; nothing: all is done.
  [[nodiscard]] std::vector<Choice> open() {
    std::vector<Choice> open = possible();
    if (!open.empty() || world_.restless().empty()) return open;
    pass_time();  // until somebody misses an answer
    return possible();
  }

  void take(const Choice& choice) {
    if (choice.what == What::kTwice || choice.what == What::kLost || choice.what == What::kWaits)
      --faults_left_;
    if (choice.what == What::kWaits) {
      pass_time();
    } else if (choice.what == What::kWrites) {
      write(choice.agent);
    } else {
      std::deque<Held>& leg = on(choice.agent, choice.leg);
      const std::function<void()> arrive = leg.front().arrive;
      if (choice.what != What::kTwice) leg.pop_front();
      if (choice.what != What::kLost) arrive();
    }
    finish_moment();
    // A new session would change the legs themselves, and then fewer choices commute.
    for (std::size_t n = 0; n < kAgents; ++n)
      BOOST_TEST_REQUIRE((world_.agent(n).session() == sessions_[n]));
  }

  // What everybody was told so far, in the order in which each was.
  [[nodiscard]] std::string told() const {
    std::string text;
    for (std::size_t n = 0; n < kAgents; ++n)
      for (const Delivery& delivery : world_.heard(n))
        text += fmt::format("a{} {}\n", n + 1, describe(delivery));
    return text;
  }

  // The rest happens as it comes, then all must be quiet and equal.
  [[nodiscard]] const std::vector<Finding>& end() {
    world_.network().set_holder(nullptr);
    std::vector<Held> rest;
    for (auto& legs : held_)
      for (std::deque<Held>& leg : legs) rest.insert(rest.end(), leg.begin(), leg.end());
    std::ranges::sort(rest, {}, &Held::number);
    for (Held& frame : rest) world_.timeline().after(1, std::move(frame.arrive));
    for (std::size_t n = 0; n < kAgents; ++n)
      while (written_[n] < work_.writes[n].size()) write(n);
    if (findings().empty()) (void)heal_and_check(world_, [this] { return !findings().empty(); });
    return findings();
  }
  [[nodiscard]] const std::vector<Finding>& findings() { return world_.story().findings(); }

 private:
  struct Held {
    std::uint64_t number = 0;
    std::function<void()> arrive;
  };
  static Plan plan() {
    Plan plan = Plan::calm(kAgents);
    plan.seed = 1;
    plan.beat_millis = 5'000;
    return plan;
  }
  std::deque<Held>& on(std::size_t agent, Leg leg) {
    return held_[agent][static_cast<std::size_t>(leg)];
  }

  // Losses are first: they commute with most, so that later ways need not try them again.
  [[nodiscard]] std::vector<Choice> possible() {
    std::vector<Choice> possible;
    const auto of_frames = [&](What what) {
      for (std::size_t n = 0; n < kAgents; ++n)
        for (const Leg leg : kLegs)
          if (!on(n, leg).empty()) possible.push_back({what, n, leg});
    };
    if (faults_left_ > 0) {
      of_frames(What::kLost);
      of_frames(What::kTwice);
      if (!possible.empty()) possible.push_back({});
    }
    of_frames(What::kArrives);
    for (std::size_t n = 0; n < kAgents; ++n)
      if (written_[n] < work_.writes[n].size()) possible.push_back({What::kWrites, n});
    return possible;
  }

  void write(std::size_t n) {
    (void)world_.command(n, WriteCommand{{}, work_.writes[n][written_[n]++], {}, {}});
  }
  // Until a frame is sent: beats are, if nothing else is.
  void pass_time() {
    const std::uint64_t before = sent_;
    const std::int64_t longest = world_.now() + 2 * world_.plan().beat_millis;
    while (sent_ == before && world_.step(longest)) {
    }
    finish_moment();
  }
  void finish_moment() {
    while (world_.step(world_.now())) {
    }
  }

  const Work& work_;
  std::size_t faults_left_;
  World world_;
  SessionId sessions_[kAgents];
  std::size_t written_[kAgents] = {};
  std::uint64_t sent_ = 0;
  std::deque<Held> held_[kAgents][3];
};

std::size_t number_of(const char* variable, std::size_t otherwise) {
  const char* text = std::getenv(variable);
  return text != nullptr ? std::strtoull(text, nullptr, 10) : otherwise;
}

class Search {
 public:
  Search(const Work& work, bool reduces, std::size_t depth = SIZE_MAX)
      : work_(work), reduces_(reduces), depth_(depth) {}

  // False: a history broke something, which is told.
  bool run() {
    do {
      if (!next()) return false;
    } while (turn_back());
    BOOST_TEST_MESSAGE(work_.name << ": " << histories_ << " histories, the longest of " << longest_
                                  << " choices; " << left_ << " were left as known");
    return true;
  }
  [[nodiscard]] const std::set<std::string>& told() const { return told_; }
  [[nodiscard]] std::uint64_t histories() const { return histories_; }

 private:
  struct Fork {
    std::vector<Choice> open;
    std::vector<Choice> asleep;  // that would lead to what was seen from an earlier fork
    std::size_t at = 0;
  };

  // What sleeps behind the choice that is taken here.
  [[nodiscard]] std::vector<Choice> asleep_behind(const Fork& fork) const {
    std::vector<Choice> asleep;
    if (!reduces_) return asleep;
    const auto keep = [&](const Choice& one) {
      if (commute(one, fork.open[fork.at])) asleep.push_back(one);
    };
    std::ranges::for_each(fork.asleep, keep);
    std::for_each_n(fork.open.begin(), fork.at, keep);
    return asleep;
  }

  bool next() {
    HeldWorld world(work_, work_.faults, false);
    for (std::size_t depth = 0; depth < depth_ && world.findings().empty(); ++depth) {
      if (depth == path_.size()) {
        Fork fork{world.open(), {}};
        if (fork.open.empty()) break;
        if (depth > 0) fork.asleep = asleep_behind(path_.back());
        std::erase_if(fork.open, [&](const Choice& one) {
          return std::ranges::find(fork.asleep, one) != fork.asleep.end();
        });
        if (fork.open.empty()) {
          ++left_;
          return true;
        }
        path_.push_back(std::move(fork));
      } else {
        (void)world.open();  // time passes as it did
      }
      world.take(path_[depth].open[path_[depth].at]);
    }
    ++histories_;
    longest_ = std::max(longest_, path_.size());
    told_.insert(world.told());
    const std::vector<Finding>& findings = world.end();
    if (findings.empty()) return true;
    std::string choices;
    for (const Fork& fork : path_) choices += " " + fork.open[fork.at].text();
    BOOST_ERROR(findings.front().checker << ": " << findings.front().text << "\nWAGGLE_HISTORY=\""
                                         << work_.name << ":" << choices << "\"");
    return false;
  }

  // To the last choice that has another way. False: there is none.
  bool turn_back() {
    while (!path_.empty() && ++path_.back().at == path_.back().open.size()) path_.pop_back();
    return !path_.empty();
  }

  const Work& work_;
  const bool reduces_;
  const std::size_t depth_;
  std::vector<Fork> path_;
  std::set<std::string> told_;
  std::uint64_t histories_ = 0;
  std::uint64_t left_ = 0;
  std::size_t longest_ = 0;
};

Entry put(const char* key, const char* text, Expect expect = {}) {
  return {Key(key), std::move(expect), PutOp{ContentType::kText, text}, {}};
}
Entry add(const Key& key, std::int64_t amount) {
  return {key, {}, IncrOp{amount}, {}};
}
// Of its own counter it is known what an agent must see (checker `views`).
std::vector<Entry> add_to_all(const char* agent, std::int64_t amount) {
  return {add(group_pair(0).first, amount), add(group_pair(0).second, amount),
          add(own_counter(AgentId(agent)), amount)};
}

// With one fault each history is about ten times as many, so fewer is written there.
const std::vector<Work>& works() {
  const Key counter = own_counter(AgentId("a1"));
  const Entry removal{Key("r/0"), {}, DeleteOp{}, {}};
  const Entry elements{Key("s/0"), {}, SetAddOp{{"e1", "e2"}}, {}};
  const Entry fewer{Key("s/0"), {}, SetRemoveOp{{"e1"}}, {}};
  static const std::vector<Work> works = {
      {"puts", 1, {{{put("r/0", "1")}}, {{put("r/0", "2", ExpectUnchanged{})}}}},
      {"groups", 1, {{add_to_all("a1", 1)}, {add_to_all("a2", 2)}}},
      {"put-and-delete", 1, {{{put("r/0", "1")}}, {{removal, add(Key("c/0"), 1)}}}},
      {"two-by-one", 1, {{{put("r/0", "1")}, {add(counter, 1)}}, {}}},
      {"four-puts",
       0,
       {{{put("r/0", "1")}, {put("r/0", "2", ExpectUnchanged{})}}, {{put("r/0", "3")}, {removal}}}},
      {"three-groups", 0, {{add_to_all("a1", 1), add_to_all("a1", 2)}, {add_to_all("a2", 3)}}},
      {"kept", 0, {{{put("k/0", "1")}, {put("k/0", "2")}}, {{put("k/0", "3")}}}},
      {"sets", 0, {{{elements}, {fewer}}, {{elements}}}},
  };
  return works;
}

// One history, told; behind its choices all goes as it comes.
void tell(const std::string& history) {
  std::istringstream words(history);
  std::string word;
  words >> word;
  const auto work =
      std::ranges::find(works(), word, [](const Work& one) { return one.name + ":"; });
  BOOST_TEST_REQUIRE((work != works().end()));
  HeldWorld world(*work, SIZE_MAX, true);
  while (words >> word) {
    const std::vector<Choice> open = world.open();
    const auto choice = std::ranges::find(open, word, &Choice::text);
    BOOST_TEST_REQUIRE((choice != open.end()), word << " is not possible here");
    world.take(*choice);
  }
  for (const Finding& finding : world.end()) BOOST_ERROR(finding.checker << ": " << finding.text);
}

}  // namespace

BOOST_AUTO_TEST_CASE(no_order_of_frames_and_writes_breaks_anything) {
  if (const char* history = std::getenv("WAGGLE_HISTORY")) return tell(history);
  for (Work work : works()) {
    work.faults = number_of("WAGGLE_FAULTS", work.faults);
    if (!Search(work, true, number_of("WAGGLE_DEPTH", tier::pick(6, SIZE_MAX))).run()) return;
  }
}

BOOST_AUTO_TEST_CASE(the_orders_that_are_left_out_tell_nobody_anything_else,
                     *boost::unit_test::label("long")) {
  const Work works[] = {{"orders", 0, {{add_to_all("a1", 1)}, {add_to_all("a2", 2)}}},
                        {"faults", 1, {{add_to_all("a1", 1)}, {}}}};
  for (const Work& work : works) {
    Search all(work, false), fewer(work, true);
    BOOST_TEST_REQUIRE((all.run() && fewer.run()));
    BOOST_TEST(fewer.histories() < all.histories());
    BOOST_TEST((fewer.told() == all.told()));
  }
}

}  // namespace waggle::sim
