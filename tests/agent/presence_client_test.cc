#include "agent/presence/presence_client.h"

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

namespace waggle::presence::presence_client_test {
namespace {

constexpr std::int64_t kWallTime = 7'000'000;

// A client whose coordinator accepts every call, always at kWallTime.
struct ClientBench {
  void submit(const std::string& entity, double x, const SettingsPtr& settings = nullptr,
              std::optional<Prediction> prediction = {}) {
    request = request.next();
    client.submit({request, make_call(SetCall{.space = "s",
                                              .updates = {{{entity, Position::xy(x, 0)}}},
                                              .settings = settings,
                                              .prediction = std::move(prediction)})},
                  now, actions);
  }

  // The updates that the client sends, such as "a1 a2? ". "?" marks a prediction.
  std::string exchange() {
    std::string sent;
    for (client.flush(session, now, actions); !actions.send.empty();
         client.flush(session, now, actions))
      for (const Send& send : std::exchange(actions.send, {}))
        if (const auto* asked = get_if<PresenceRequest>(get_as<SendUp>(send).message.get()))
          sent += answer(*asked);
    return sent;
  }

  std::string answer(const PresenceRequest& asked) {
    std::string sent;
    std::string payload;
    const std::vector<Call> calls = decode_calls(asked.payload).value();
    for (const Call& call : calls) {
      if (std::holds_alternative<BlockCall>(call.what)) {
        sent += "block ";
        payload += encode(Response{});
        continue;
      }
      const auto& set = std::get<SetCall>(call.what);
      for (const Update& update : set.updates)
        sent += update.move.entity +
                std::to_string(static_cast<int>(update.move.position.coordinates[0])) +
                (set.prediction ? "? " : " ");
      payload += encode(Response{.system = System::kCartesian2, .matches = {{}, false, kWallTime}});
    }
    client.on_reply({session, asked.request, ++replies, payload}, now, actions);
    return sent;
  }

  // The updates that the client sends when it gets a new session after this time.
  std::string restored_after(Millis delay) {
    now = now + delay;
    session = session.next();
    replies = 0;
    return exchange();
  }

  Client client;
  Actions actions;
  Instant now{1'000};
  SessionId session{1};
  RequestId request;
  std::uint64_t replies = 0;
};

SettingsPtr with_privacy(Privacy privacy) {
  return std::make_shared<const Settings>(Settings{.privacy = std::move(privacy)});
}

BOOST_FIXTURE_TEST_SUITE(presence_client_test, ClientBench)

BOOST_AUTO_TEST_CASE(coalescing_neither_delays_a_prediction_nor_reorders_it_with_real_updates) {
  submit("a", 1, std::make_shared<const Settings>(Settings{.power_mode = PowerMode::kLowPower}));
  submit("a", 2);
  BOOST_TEST(exchange() == "a1 ");
  submit("a", 3, nullptr, Prediction{1, Duration(500)});
  submit("a", 4);
  submit("a", 5);
  BOOST_TEST(exchange() == "a2 a3? a4 ");
}

BOOST_AUTO_TEST_CASE(a_new_session_restores_the_real_state_and_then_a_running_prediction) {
  submit("a", 1);
  submit("a", 2, nullptr, Prediction{1, Duration(500)});
  BOOST_TEST(exchange() == "a1 a2? ");
  BOOST_TEST(restored_after(Millis{499}) == "a1 a2? ");
  BOOST_TEST(restored_after(Millis{1}) == "a1 ");
}

BOOST_AUTO_TEST_CASE(an_entity_that_was_only_predicted_is_restored_until_the_prediction_expires) {
  submit("a", 1, nullptr, Prediction{1, Duration(500)});
  BOOST_TEST(exchange() == "a1? ");
  BOOST_TEST(restored_after(Millis{499}) == "a1? ");
  BOOST_TEST(restored_after(Millis{1}) == "");
}

BOOST_AUTO_TEST_CASE(an_entity_is_not_restored_after_its_timetable_has_ended) {
  submit("a", 1,
         std::make_shared<const Settings>(Settings{.timetable = Timetable{{0, kWallTime + 500}}}));
  BOOST_TEST(exchange() == "a1 ");
  BOOST_TEST(restored_after(Millis{499}) == "a1 ");
  BOOST_TEST(restored_after(Millis{1}) == "");
}

BOOST_AUTO_TEST_CASE(failed_privacy_blocks_exactly_the_updates_before_the_next_that_succeeds) {
  submit("a", 1);
  submit("a", 2, with_privacy({.precision = -1}));
  submit("a", 3);
  submit("b", 3);
  submit("a", 4, with_privacy({.precision = 1}));
  submit("a", 5);
  submit("a", 6, with_privacy({.precision = -1}));
  submit("a", 7);
  submit("a", 8);
  BOOST_TEST(exchange() == "a1 block b3 a4 a5 block ");
}

BOOST_AUTO_TEST_CASE(the_held_move_of_a_blocked_entity_is_neither_sent_nor_restored) {
  submit("a", 1,
         std::make_shared<const Settings>(
             Settings{.coalescing = Coalescing{.min_interval = Duration(500)}}));
  submit("a", 2);
  submit("a", 3, with_privacy({.precision = -1}));
  BOOST_TEST(exchange() == "a1 block ");
  now = now + Millis{600};
  BOOST_TEST(exchange() == "");
  BOOST_TEST(restored_after(Millis{1}) == "a1 ");
  submit("a", 4, with_privacy({.precision = 1}), Prediction{0.5, Duration(1'000)});
  BOOST_TEST(exchange() == "a4? ");
}

BOOST_AUTO_TEST_CASE(a_blocked_entity_is_restored_without_its_prediction) {
  submit("a", 1);
  submit("a", 2, nullptr, Prediction{1, Duration(500)});
  submit("a", 3, with_privacy({.precision = -1}));
  BOOST_TEST(exchange() == "a1 a2? block ");
  BOOST_TEST(restored_after(Millis{1}) == "a1 ");
}

BOOST_AUTO_TEST_CASE(privacy_that_timed_out_blocks_updates_unless_it_still_took_effect) {
  submit("sent", 1, with_privacy({.precision = 1}));
  client.flush(session, now, actions);
  actions.send.clear();
  submit("unsent", 1, with_privacy({.precision = 1}));
  now = now + kCallTimeout;
  submit("sent", 2);
  submit("unsent", 2);
  BOOST_TEST(exchange() == "sent1 sent2 ");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::presence::presence_client_test
