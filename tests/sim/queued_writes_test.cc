// Agents edit one list without waiting for answers, while a validator refuses some of the edits and
// messages are lost, repeated and reordered. Each element is unique, so the final list shows
// whether every edit affected the elements that its writer chose. WAGGLE_QUEUE_SEEDS sets the
// number of runs.

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "protocol/calls/writes.h"
#include "resolver/update.h"
#include "tests/sim/small_world.h"

namespace waggle::sim {
namespace {

using QueuedElements = std::vector<std::string>;

class ListEditors {
 public:
  ListEditors(std::uint64_t seed, std::map<std::string, std::uint64_t>& totals)
      : random_(seed),
        path_(seed % 2, "field"),
        totals_(totals),
        world_(lossy_plan(seed), {.policies = refusing_policies(), .power_failures = false}) {
    world_.on_delivery = [this](std::size_t device, const Delivery& delivery) {
      take(device, delivery);
    };
    world_.run_for(10'000);
    for (std::size_t device = 0; device < SmallWorld::kDevices; ++device) read(device);
  }

  void step() {
    const std::size_t device = random_.chance(2, 3) ? 0 : random_.below(SmallWorld::kDevices);
    if (random_.chance(1, 3)) read(device);
    edit(device);
    if (random_.chance(1, 12)) world_.set_offline(device, random_.chance(1, 2));
    if (random_.chance(1, 3)) world_.run_for(random_.between(1, random_.chance(1, 4) ? 3'000 : 20));
    if (random_.chance(1, 40)) restart(device);
    if (random_.chance(1, 80)) world_.restart_coordinator();
  }

  void heal_and_check() {
    world_.network().heal();
    world_.run_for(120'000);
    read(0);
    const QueuedElements& result = copies_[0];
    std::set<std::string> expected;
    for (const auto& [request, edit] : edits_) {
      BOOST_TEST(edit.answers == 1, "request " << request.value());
      if (edit.committed && !edit.inserted.empty()) expected.insert(edit.inserted);
    }
    for (const auto& [request, edit] : edits_) {
      if (!edit.committed) continue;
      for (const std::string& element : edit.erased) expected.erase(element);
      check_place(edit, result);
    }
    BOOST_TEST((std::set(result.begin(), result.end()) == expected),
               story_ << fmt::format("expected the elements {}", expected));
    for (std::size_t device = 0; device < SmallWorld::kDevices; ++device) count(device);
  }

 private:
  struct Edit {
    std::string inserted;
    QueuedElements erased;
    QueuedElements before;  // in its writer's copy
    QueuedElements after;
    int answers = 0;
    bool committed = false;
    bool must_commit = false;
  };

  static Plan lossy_plan(std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.up = plan.down = plan.broadcast = {.lost = 60, .doubled = 50, .overtaken = 80};
    return plan;
  }

  [[nodiscard]] QueuedElements elements(const Record* record) const {
    const Value* const value = value_at(record, path_, ValueType::kList);
    return value != nullptr ? std::get<List>(*value).sequence.elements() : QueuedElements();
  }

  Policies refusing_policies() {
    Policy policy;
    policy.prefix = "list";
    policy.validator = std::make_shared<const Validator>([this](const Key&, const Value& value) {
      Record record;
      record.value = value;
      const bool bad = std::ranges::any_of(
          elements(&record), [](const std::string& element) { return element.starts_with("bad"); });
      return bad ? Status(failed(Code::kRejected, "bad")) : Status();
    });
    Policies policies;
    BOOST_REQUIRE(policies.add(policy));
    return policies;
  }

  static void check_place(const Edit& edit, const QueuedElements& result) {
    const auto place = std::ranges::find(result, edit.inserted);
    if (place == result.end()) return;
    for (const std::string& element : edit.before)
      BOOST_TEST(std::count(place, result.end(), element) == 0, element << " < " << edit.inserted);
    for (const std::string& element : edit.after)
      BOOST_TEST(std::count(result.begin(), place, element) == 0,
                 element << " > " << edit.inserted);
  }

  void take(std::size_t device, const Delivery& delivery) {
    if (const auto* done = get_if<ReadDone>(&delivery)) {
      copies_[device] = elements(done->changes.front().record.get());
      story_ +=
          fmt::format("{} reads {} at {}\n", device, copies_[device], done->at.revision.value());
      reading_ = false;
    } else if (const auto* queued = get_if<WriteQueued>(&delivery)) {
      requests_[{queued->incarnation, queued->seq}] = queued->request;
    } else if (const auto* failure = get_if<CommandFailed>(&delivery)) {
      ++edits_.at(failure->request).answers;
      story_ += fmt::format("{}: request {} fails\n", device, failure->request.value());
      ++totals_["ambiguous"];
    } else if (const auto* settled = get_if<WriteSettled>(&delivery)) {
      const RequestId request = requests_.at({settled->incarnation, settled->seq});
      story_ += fmt::format("{}: request {} is {} at {}\n", device, request.value(),
                            to_text(settled->outcome.code), settled->outcome.revision.value());
      Edit& edit = edits_.at(request);
      ++edit.answers;
      edit.committed = settled->outcome.code == Code::kCommitted;
      BOOST_TEST((edit.committed || !edit.must_commit), settled->outcome.text);
      BOOST_TEST((edit.committed || settled->outcome.returned), settled->outcome.text);
      ++totals_[edit.committed ? "committed" : "refused"];
    }
  }

  void read(std::size_t device) {
    request_ = request_.next();
    reading_ = true;
    world_.post(device, ReadCommand{request_, {Key("list")}, {}, {}});
    for (int turn = 0; reading_ && turn < 20'000; ++turn) world_.run_for(1);
    BOOST_REQUIRE(!reading_);
  }

  void edit(std::size_t device) {
    request_ = request_.next();
    QueuedElements& copy = copies_[device];
    Edit& edit = edits_[request_];
    const bool appends = random_.chance(1, 4);
    const std::size_t at = appends ? copy.size() : random_.below(copy.size() + 1);
    const std::size_t removed =
        random_.chance(1, 3) ? std::min<std::size_t>(random_.below(4), copy.size() - at) : 0;
    const bool bad = random_.chance(1, 6);
    if (removed == 0 || random_.chance(1, 2))
      edit.inserted = fmt::format("{}{}", bad ? "bad" : "e", request_.value());
    const auto first = copy.begin() + static_cast<std::ptrdiff_t>(at);
    const auto last = first + static_cast<std::ptrdiff_t>(removed);
    edit.before.assign(copy.begin(), first);
    edit.erased.assign(first, last);
    edit.after.assign(last, copy.end());
    edit.must_commit = appends && !bad;
    story_ += fmt::format("{}: request {} {} '{}' at {} and erases {}\n", device, request_.value(),
                          appends ? "appends" : "inserts", edit.inserted, at, edit.erased);
    const QueuedElements inserted(edit.inserted.empty() ? 0 : 1, edit.inserted);
    copy.insert(copy.erase(first, last), inserted.begin(), inserted.end());

    if (appends) {
      UpdateCommand command{
          request_, Key("list"), [this, inserted](const Record* current) {
            return std::vector{
                Entry{Key("list"), {}, append_op(current, path_, inserted, ValueType::kList), {}}};
          }};
      command.appends = true;
      return world_.post(device, std::move(command));
    }
    Op op = EditOp{{{at, removed, inserted}}, ValueType::kList};
    if (!path_.empty()) op = field_op(path_, std::move(op));
    world_.post(device, WriteCommand{request_, {Entry{Key("list"), {}, std::move(op), {}}}});
  }

  // The pause lets the application hear of everything that the agent has stored.
  void restart(std::size_t device) {
    world_.set_offline(device, true);
    world_.run_for(500);
    count(device);
    world_.restart(device);
    world_.set_offline(device, random_.chance(1, 2));
    read(device);
  }

  void count(std::size_t device) {
    for (const auto& [name, value] : world_.agent(device).counters()) totals_[name] += value;
  }

  Prng random_;
  std::vector<std::string> path_;
  std::map<std::string, std::uint64_t>& totals_;
  SmallWorld world_;
  RequestId request_;
  bool reading_ = false;
  std::string story_;  // shown if the result is wrong
  std::array<QueuedElements, SmallWorld::kDevices> copies_;
  std::map<RequestId, Edit> edits_;
  std::map<std::pair<Incarnation, Seq>, RequestId> requests_;
};

}  // namespace

BOOST_AUTO_TEST_CASE(edits_behind_refused_ones_affect_the_elements_that_their_writers_chose) {
  const char* const wanted = std::getenv("WAGGLE_QUEUE_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 40;
  std::map<std::string, std::uint64_t> totals;
  // In these, the writer reads other agents' edits before its own edit is refused.
  std::set<std::uint64_t> all = {505, 812, 1'107, 1'399};
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) all.insert(seed);
  for (const std::uint64_t seed : all) {
    BOOST_TEST_CONTEXT("seed " << seed) {
      ListEditors editors(seed, totals);
      for (int step = 0; step < 100; ++step) editors.step();
      editors.heal_and_check();
    }
  }
  for (const char* name :
       {"committed", "refused", "ambiguous", "writes_rebuilt", "writes_withdrawn"}) {
    BOOST_TEST_MESSAGE(name << ": " << totals[name]);
    BOOST_TEST(totals[name] > 0U, name);
  }
  BOOST_TEST(totals["writes_rebuilt"] > totals["writes_withdrawn"]);
}

}  // namespace waggle::sim
