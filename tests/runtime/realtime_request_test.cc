// A one-shot real-time request whose answer is lost together with its session.

#include <utility>

#include <boost/test/unit_test.hpp>

#include "client/message_port.h"
#include "client/request_client.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/session.h"

namespace waggle {
namespace {

// The first session ignores one packet and then ends. The second session answers.
class ForgetfulPort final : public MessagePort {
 public:
  Status send(const Message& message) override {
    if (holds_alternative<Hello>(message)) {
      Welcome welcome;
      welcome.session = SessionId(packets_ == 0 ? 1 : 2);
      reply_ = make_message(std::move(welcome));
    } else if (const auto* packet = get_if<RealtimePacket>(&message)) {
      if (++packets_ == 1) return {};
      reply_ = packet->session == SessionId(1) ? make_message(NoSession{packet->session})
                                               : make_message(*packet);
    }
    return {};
  }
  Result<MessagePtr> receive(std::chrono::milliseconds) override {
    return std::exchange(reply_, nullptr);
  }
  bool closed() const override { return false; }
  std::string name() const override { return "a forgetful port"; }

 private:
  MessagePtr reply_;
  int packets_ = 0;
};

Code outcome_with_writes(std::uint64_t writes) {
  const auto client = RequestClient::over(std::make_unique<ForgetfulPort>(), SwarmId("s"), 60'000);
  BOOST_REQUIRE(client);
  const auto reply = (*client)->ask_realtime(
      [&](std::uint64_t) { return RealtimePacket{{}, {}, writes, {}}; }, 60'000);
  return reply ? Code::kCommitted : reply.error().code;
}

BOOST_AUTO_TEST_CASE(only_a_realtime_read_is_repeated_in_a_new_session) {
  BOOST_CHECK(outcome_with_writes(0) == Code::kCommitted);
  BOOST_CHECK(outcome_with_writes(1) == Code::kUnknown);
}

}  // namespace
}  // namespace waggle
