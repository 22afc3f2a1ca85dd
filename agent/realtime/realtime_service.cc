#include "agent/realtime/realtime_service.h"

#include "agent/realtime/realtime_client.h"

namespace waggle::agent_core {
namespace {

class RealtimeService final : public Service {
 public:
  RealtimeService(Step& step, const SessionLink& link) : step_(step), link_(link) {}

  bool on_command(const Command& command) override {
    const auto* call = get_if<RealtimeCommand>(&command);
    if (call == nullptr) return false;
    if (!client_) client_ = std::make_unique<realtime::Client>(step_.options().agent.value());
    client_->advance(link_.session(), step_.now());
    client_->submit(*call);
    return true;
  }

  bool on_message(const Message& message) override {
    if (!client_) return false;
    client_->advance(link_.session(), step_.now());
    return client_->on_message(message);
  }

  void express(Instant now, ExpressActions& actions) override {
    if (!client_) return;
    client_->advance(link_.session(), now);
    if (link_.ended()) client_->close_all(link_.ended_error());
    client_->flush(actions);
  }

 private:
  Step& step_;
  const SessionLink& link_;
  std::unique_ptr<realtime::Client> client_;
};

}  // namespace

std::unique_ptr<Service> make_realtime_service(Step& step, const SessionLink& link) {
  return std::make_unique<RealtimeService>(step, link);
}

}  // namespace waggle::agent_core
