#include <array>
#include <map>
#include <ranges>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "protocol/calls/presence.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/presence_checker.h"

namespace waggle::sim {
namespace {

// Each agent watches the origin and the surroundings of one entity.
constexpr std::array kWatchCenters{"", "a1-0"};

class PresenceTracker final : public Application {
 public:
  using Application::Application;

  // Coalesced updates are sent up to 10 s late.
  [[nodiscard]] bool busy() const override {
    return Application::busy() || (may_still_converge() && !first_difference().empty());
  }
  void at_end(const std::vector<AgentSeen>& /*agents*/) override {
    if (const std::string difference = first_difference(); !difference.empty())
      truth_.found("presence", difference);
  }

 private:
  struct Tracker {
    std::map<RequestId, presence::Move> updates;  // without a position: removed
    std::map<std::string, Positions> views;       // by watch
    std::map<RequestId, presence::CallPtr> predictions;
    RequestId answered;  // the last update that succeeded
  };

  static std::string watch_name(const std::string& around) { return "w" + around; }

  static std::string listed(const Positions& positions) {
    std::string text;
    for (const auto& [entity, at] : positions)
      text += fmt::format(" {}({},{})", entity, at.coordinates[0], at.coordinates[1]);
    return text.empty() ? " nothing" : text;
  }

  void start(std::size_t n) override {
    trackers_[n] = {};
    for (const char* around : kWatchCenters) watch_later(n, around);
    if (!plan_.observes(n)) move_later(n);
  }

  void watch_later(std::size_t n, const std::string& around) {
    later(n, 500, [this, n, around] {
      const std::array<DeliveryOptions, 3> deliveries{
          {{},
           {.consistency = ConsistencyLevel::kSpatial},
           {.min_interval = Millis{300}, .bytes_per_second = 800}}};
      const presence::WatchCall watch{watch_name(around), area(around), deliveries.at(n % 3)};
      ask(n, PresenceCommand{{}, presence::make_call(watch)},
          [this, n, around](const Delivery& delivery) {
            if (holds_alternative<CommandFailed>(delivery)) watch_later(n, around);
          });
    });
  }

  void move_later(std::size_t n) {
    later(n, 1'000, [this, n] {
      if (faults_over()) return;
      move(n);
      move_later(n);
    });
  }

  void move(std::size_t n) {
    const std::uint64_t number = random_.below(4);
    const auto coordinate = [this] { return static_cast<double>(random_.between(-12, 12)); };
    presence::Move move{fmt::format("{}-{}", name(n), number),
                        {presence::System::kCartesian2, {coordinate(), coordinate(), 0}}};
    presence::SetCall set{"yard", {{move}}, settings_for(move.entity, number == 2)};
    if (random_.chance(1, 5)) set.prediction = presence::Prediction{0.5, kLongPrediction};
    presence::CallPtr call = presence::make_call(set);
    if (random_.chance(1, 6)) {
      call = presence::make_call(presence::RemoveCall{"yard", {move.entity}});
      move.position = {};
    }
    send(n, move, call);
    truth_.story.count("presence updates");
  }

  void send(std::size_t n, const presence::Move& move, const presence::CallPtr& call) {
    const RequestId request = ask(n, PresenceCommand{{}, call});
    trackers_[n].updates[request] = move;
    if (const auto* set = std::get_if<presence::SetCall>(&call->what); set && set->prediction)
      trackers_[n].predictions[request] = call;
  }

  // A failed call blocks a private entity, and a reconnect then ends its prediction. As the manual
  // advises, the application gives the privacy settings again.
  void repeat_prediction_later(std::size_t n, const std::string& entity) {
    later(n, 1'000, [this, n, entity] {
      const Tracker& tracker = trackers_[n];
      for (const auto& [request, move] : tracker.updates | std::views::reverse) {
        if (move.entity != entity) continue;
        if (tracker.predictions.contains(request)) send(n, move, tracker.predictions.at(request));
        return;
      }
    });
  }

  // A private entity cannot be restored after a reconnect while the disk has no room at all.
  [[nodiscard]] bool is_lost_for_lack_of_room(const presence::WatchEvent& event) const {
    return event.kind == presence::EventKind::kLost && is_shy(event.sighting.entity) &&
           truth_.chronicle.ran_out_of_room && event.text.ends_with("the disk is full");
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    Tracker& tracker = trackers_[n];
    // A call that was sent takes effect even if it times out.
    if (const auto* failure = get_if<CommandFailed>(&delivery);
        failure != nullptr && failure->error.code != Code::kTimeout) {
      if (const auto failed = tracker.updates.extract(failure->request);
          failed && is_shy(failed.mapped().entity))
        repeat_prediction_later(n, failed.mapped().entity);
    }
    const auto* batch = get_if<PresenceDelivery>(&delivery);
    if (batch == nullptr || world_.agent(n).link() == Link::kEnded) return;
    if (tracker.updates.contains(batch->request)) tracker.answered = batch->request;
    for (const presence::WatchEvent& event : batch->response->events) {
      if (is_lost_for_lack_of_room(event))
        std::erase_if(tracker.updates, [&](const auto& update) {
          return update.first <= tracker.answered && update.second.entity == event.sighting.entity;
        });
      else if (!replay_event(event, tracker.views[event.watch]))
        truth_.found("presence",
                     fmt::format("{}: watch '{}' has an impossible event for '{}' {}", name(n),
                                 event.watch, event.sighting.entity, event.text));
    }
  }

  // Empty if every watch shows the last updates of the running processes.
  [[nodiscard]] std::string first_difference() const {
    Positions all;
    for (const Tracker& tracker : trackers_)
      for (const auto& [request, move] : tracker.updates) all[move.entity] = move.position;
    std::erase_if(all, [](const auto& entry) { return !entry.second; });
    for (const char* around : kWatchCenters) {
      for (std::size_t n = 0; n < trackers_.size(); ++n) {
        const auto owns = [&](const std::string& entity) {
          return entity.starts_with(name(n) + "-");
        };
        const Positions expected = within_area(visible_to(all, owns), around);
        const auto view = trackers_[n].views.find(watch_name(around));
        if (view == trackers_[n].views.end() || view->second != expected)
          return fmt::format("{}: watch '{}' shows{} instead of{}", name(n), watch_name(around),
                             view == trackers_[n].views.end() ? " no result" : listed(view->second),
                             listed(expected));
      }
    }
    return {};
  }

  std::vector<Tracker> trackers_ = std::vector<Tracker>(plan_.agents);
};

}  // namespace

std::unique_ptr<Checker> make_presence_tracker(World& world) {
  return std::make_unique<PresenceTracker>(world);
}

}  // namespace waggle::sim
