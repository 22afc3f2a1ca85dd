#include "tests/sim/offer_script.h"

#include <algorithm>
#include <array>
#include <map>
#include <stdexcept>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/check.h"
#include "protocol/all_calls.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "tests/sim/apps/numbers.h"
#include "tests/sim/small_world.h"

namespace waggle::sim {
namespace {

class OfferScript {
 public:
  OfferScript(std::uint64_t seed, bool disturbed, bool trace)
      : disturbed_(disturbed),
        trace_(trace),
        has_handlers_(seed % 2 == 0),
        random_(seed),
        faults_(~seed),
        world_(plan_, {.policies = draw_policies(), .asks_application = has_handlers_}) {
    world_.on_delivery = std::bind_front(&OfferScript::deliver, this);
    world_.network().set_tap(std::bind_front(&OfferScript::passes, this));
    world_.run_for(500);
    put(0, "merge/shared", R"({"f0":0,"f1":0,"f2":0})");
    put(0, "merge/own", "0");
    world_.run_for(100);
  }

  // Returns what the applications saw. Throws at a violation.
  std::string step() {
    switch (random_.below(has_handlers_ ? 6 : 4)) {
      case 0:
      case 1:
        compete();
        break;
      case 2:
        edit_busy_key();
        break;
      case 3:
        mix_puts_and_offers();
        break;
      default:
        repeat_reports();
    }
    std::ranges::sort(seen_);
    return fmt::format("{}", fmt::join(std::exchange(seen_, {}), "; "));
  }

 private:
  enum class Fault : std::uint8_t {
    kNone,
    kSlowAnswer,
    kLostAnswer,
    kLostWrite,
    kCutAfterAnswer,
    kCrash
  };
  static constexpr std::size_t kDevices = SmallWorld::kDevices;

  Policies draw_policies() {
    constexpr std::array kFallbacks{Strategy::kKeep, Strategy::kLww, Strategy::kFww,
                                    Strategy::kCrdt};
    Policies policies;
    for (const Strategy strategy : {Strategy::kQuorum, Strategy::kFww, Strategy::kCrdt,
                                    Strategy::kMerge, Strategy::kVector}) {
      Policy policy;
      policy.prefix = to_text(strategy);
      policy.strategy = strategy;
      if (strategy == Strategy::kMerge || strategy == Strategy::kVector)
        policy.otherwise = kFallbacks[random_.below(kFallbacks.size())];
      WAGGLE_CHECK(policies.add(policy).has_value());
    }
    return policies;
  }

  // A spent offer that counted again would undo the deletion, or vote in a later round.
  void compete() {
    const std::string key = std::array{"quorum", "quorum", "fww", "crdt", "lww"}[random_.below(5)];
    std::uint32_t offers = 0;
    for (std::size_t n = 0; n < kDevices; ++n) {
      if (random_.chance(1, 4)) continue;
      offer(n, key, std::to_string(random_.below(2)));
      ++offers;
    }
    const std::size_t caller = random_.below(kDevices);
    draw_fault();
    // An offer that the caller replaced before its outcome arrived would get none.
    const bool offers_again = random_.chance(1, 2);
    start_round(caller, key, random_.chance(1, 4) ? offers : 0);
    seen_.emplace_back(await_report() == RoundOutcome::kResolved ? "resolved" : "not resolved");
    seen_.push_back("first " + value(key));
    if (offers_again && was_disturbed_ && (victim_ == caller || fault_ != Fault::kSlowAnswer))
      world_.run_for(3'000);
    if (random_.chance(1, 2)) {
      call(caller, read_key(Key(key)));
      write(caller, key, DeleteOp{});
    }
    if (offers_again) offer(caller, key, std::to_string(random_.below(2)));
    start_round(caller, key);
    finish_round();
    seen_.push_back("second " + value(key));
  }

  void edit_busy_key() {
    const std::string key = "merge/shared";
    const auto edited = [&](std::size_t n) {
      call(n, read_key(Key(key)));
      std::array<int, kDevices> fields = fields_;
      fields[n] = ++edits_;
      return document(fields);
    };
    offer(0, key, edited(0));
    const int offered = edits_;
    // Each asking waits for device 1, and device 2 writes meanwhile.
    fault_ = Fault::kSlowAnswer;
    victim_ = 1;
    start_round(0, key);
    for (int left = 2; left > 0; --left) {
      put(2, key, edited(2));
      fields_[2] = edits_;
    }
    finish_round();
    fields_[0] = offered;
    start_round(0, key);
    finish_round();
    require(key, document(fields_), "an edit of a busy key was lost");
  }

  void mix_puts_and_offers() {
    const std::string key = "merge/own";
    call(0, read_key(Key(key)));
    draw_fault();
    std::string last;
    const std::uint64_t round_after = random_.below(3);
    for (std::uint64_t n = 0; n < 3; ++n) {
      last = std::to_string(random_.below(2));
      if (random_.chance(1, 2))
        offer(0, key, last);
      else
        put(0, key, last);
      if (n == round_after) start_round(1, key);
    }
    finish_round();
    start_round(1, key);
    finish_round();
    require(key, last, "an agent's puts and offers changed their order");
    seen_.clear();  // a slow round changes which of them the puts supersede
  }

  void repeat_reports() {
    const std::string key =
        std::array{"merge/report", "vector/report", "lww/report"}[random_.below(3)];
    const std::size_t reporter = random_.below(2);
    const std::string changed = std::to_string(++edits_);
    reports_[reporter][key] = changed;
    draw_fault();
    start_round(2, key);
    finish_round();
    if (key.starts_with("lww")) {
      require(key, changed, "a changed report lost to a repeated one");
    } else if (random_.chance(2, 3)) {
      call(2, read_key(Key(key)));
      if (random_.chance(1, 2)) write(2, key, DeleteOp{});
      if (random_.chance(1, 2)) put(2, key, "0");
    }
    const std::string before = value(key);
    start_round(2, key);
    finish_round();
    require(key, before, "repeated reports changed a value");
    seen_ = {before};  // the outcomes of reports are not repeated after a cut
  }

  static std::string document(const std::array<int, kDevices>& fields) {
    return fmt::format(R"({{"f0":{},"f1":{},"f2":{}}})", fields[0], fields[1], fields[2]);
  }
  [[nodiscard]] std::string value(const std::string& key) const {
    const auto held =
        register_of(world_.coordinator().swarm(SwarmId("hive"))->find(Key(key)).get());
    return held ? held->bytes : "absent";
  }
  void require(const std::string& key, const std::string& expected, const char* rule) const {
    if (value(key) != expected)
      throw std::runtime_error(
          fmt::format("{}: {} is {}, not {}", rule, key, value(key), expected));
  }

  void call(std::size_t n, Command command) {
    set_request(command, request_ = request_.next());
    world_.post(n, std::move(command));
    world_.run_for(30);
  }
  void offer(std::size_t n, const std::string& key, const std::string& json) {
    say(fmt::format("{} offers {} for {}", n, json, key));
    call(n, OfferCommand{{}, Key(key), Register{ContentType::kJson, json}});
  }
  void write(std::size_t n, const std::string& key, Op op) {
    call(n, WriteCommand{{}, {{Key(key), {}, std::move(op), {}}}});
  }
  void put(std::size_t n, const std::string& key, const std::string& json) {
    write(n, key, PutOp{ContentType::kJson, json});
  }
  void start_round(std::size_t n, const std::string& key, std::uint32_t min_offers = 0) {
    SyncCommand sync;
    sync.keys = {Key(key)};
    sync.min_offers = min_offers;
    sync.timeout_millis = 8'000;
    report_.reset();
    call(n, std::move(sync));
  }
  RoundOutcome await_report() {
    for (int left = 1'000; !report_ && left > 0; --left) world_.run_for(30);
    if (!report_) throw std::runtime_error("a round was never reported");
    const RoundOutcome outcome = *report_;
    if (fault_ != Fault::kSlowAnswer) fault_ = Fault::kNone;
    while (is_cut_ || is_dying_) world_.run_for(30);
    return outcome;
  }
  void finish_round() {
    await_report();
    fault_ = Fault::kNone;
    world_.run_for(std::exchange(was_disturbed_, false) ? 3'000 : 50);
  }

  void draw_fault() {
    if (!disturbed_) return;
    fault_ = static_cast<Fault>(1 + faults_.below(std::to_underlying(Fault::kCrash)));
    victim_ = faults_.below(kDevices);
    say(fmt::format("fault {} of {}", std::to_underlying(fault_), victim_));
  }

  bool passes(Leg leg, std::size_t peer, const MessagePtr& message) {
    if (trace_ && !is_one_of<Heartbeat, HeartbeatAck>(*message))
      say(fmt::format("  {} {}: {}", to_text(leg), peer, describe(*message)));
    if (is_dying_ || (is_cut_ && peer == victim_)) return false;
    const bool is_answer = peer == victim_ && holds_alternative<StateResponse>(*message);
    const bool strikes = fault_ == Fault::kCrash ? is_one_of<StateUpdate, SyncReport>(*message)
                         : fault_ == Fault::kLostWrite ? holds_alternative<Submit>(*message)
                                                       : is_answer;
    if (fault_ == Fault::kNone || !strikes) return true;
    was_disturbed_ = true;
    const Fault fault = fault_ == Fault::kSlowAnswer ? fault_ : std::exchange(fault_, Fault::kNone);
    if (fault == Fault::kSlowAnswer)
      world_.after(300, [=, this] { world_.network().put_back(leg, peer, message); });
    is_cut_ = fault == Fault::kCutAfterAnswer;
    is_dying_ = fault == Fault::kCrash;
    if (is_cut_ || is_dying_) world_.after(is_cut_ ? 200 : 1, [this] { recover(); });
    return is_cut_;
  }

  void recover() {
    if (is_dying_) world_.restart_coordinator();
    for (std::size_t n = 0; n < kDevices; ++n)
      if (is_dying_ || n == victim_) {
        world_.network().reconnect(n);
        world_.reconnect_after(n, faults_.between(1, 100));
      }
    is_cut_ = is_dying_ = false;
  }

  void deliver(std::size_t n, const Delivery& delivery) {
    if (trace_) say(fmt::format("{}: {}", n, describe(delivery)));
    if (const auto* asked = get_if<StateRequested>(&delivery)) {
      std::vector<OfferCommand> offers;
      for (const auto& [key, json] : reports_[n])
        offers.push_back({{}, Key(key), Register{ContentType::kJson, json}});
      world_.post(n, StateReplyCommand{asked->round, std::move(offers)});
    } else if (const auto* settled = get_if<OfferSettled>(&delivery)) {
      seen_.push_back(
          fmt::format("{} of {} is {}", settled->key.value(), n, to_text(settled->fate)));
    } else if (const auto* done = get_if<SyncDone>(&delivery)) {
      report_ = done->report.outcome;
    }
  }

  void say(const std::string& line) const {
    if (trace_) fmt::print("{} {}\n", disturbed_ ? "disturbed" : "plain", line);
  }

  const bool disturbed_;
  const bool trace_;
  const bool has_handlers_;
  const Plan plan_ = Plan::calm(kDevices);
  Prng random_;
  Prng faults_;
  Fault fault_ = Fault::kNone;
  std::size_t victim_ = 0;
  bool is_cut_ = false;
  bool is_dying_ = false;
  bool was_disturbed_ = false;
  RequestId request_;
  int edits_ = 0;
  std::array<int, kDevices> fields_ = {};  // of merge/shared
  std::array<std::map<std::string, std::string>, kDevices> reports_;
  std::optional<RoundOutcome> report_;
  std::vector<std::string> seen_;
  SmallWorld world_;
};

}  // namespace

std::optional<std::string> check_offer_script(std::uint64_t seed, bool trace) {
  OfferScript plain(seed, false, trace);
  OfferScript disturbed(seed, true, trace);
  try {
    for (int left = 4; left > 0; --left) {
      const std::string expected = plain.step();
      if (const std::string seen = disturbed.step(); seen != expected)
        return fmt::format("a fault during a round changed the result: [{}], not [{}]", seen,
                           expected);
    }
  } catch (const std::runtime_error& violation) {
    return violation.what();
  }
  return std::nullopt;
}

}  // namespace waggle::sim
