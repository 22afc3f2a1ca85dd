#include "agent/presence/presence_service.h"

#include "agent/presence/presence_client.h"

namespace waggle::agent_core {
namespace {

class PresenceService final : public Service {
 public:
  PresenceService(Step& step, const SessionLink& link) : step_(step), link_(link) {}

  bool on_command(const Command& command) override {
    const auto* call = get_if<PresenceCommand>(&command);
    if (call == nullptr) return false;
    client().submit(*call, step_.now(), step_.actions());
    return true;
  }

  void on_resume(const ResumeCommand& command) override {
    using enum ResumeEntry::Kind;
    for (const ResumeEntry& entry : command.entries)
      if (entry.kind == kEntity || entry.kind == kEntitySettings)
        client().resume(entry, step_.clocks());
    if (client_ && command.complete) client_->finish_resuming(step_.now());
  }

  bool on_message(const Message& message) override {
    if (!client_) return false;
    if (const auto* reply = get_if<PresenceReply>(&message)) {
      client_->on_reply(*reply, step_.now(), step_.actions());
      save_changes();
      return true;
    }
    const auto* error = get_if<ErrorReply>(&message);
    return error != nullptr && client_->on_error(*error, step_.now(), step_.actions());
  }

  [[nodiscard]] Instant next_wake() const override {
    return client_ ? client_->next_wake() : Instant::never();
  }

  void tick() override { finish(); }

  void finish() override {
    if (!client_) return;
    if (link_.ended()) {
      client_->fail_all(link_.ended_error(), step_.now(), step_.actions());
    } else {
      client_->time_out_after(step_.after_transfers({}));
      client_->flush(link_.session(), step_.now(), step_.actions());
      save_changes();
    }
  }

 private:
  presence::Client& client() {
    if (!client_) client_ = std::make_unique<presence::Client>(step_.resumable());
    return *client_;
  }

  void save_changes() {
    if (step_.resumable())
      client_->save_changes(step_.clocks(), std::bind_front(&Step::save, &step_));
  }

  Step& step_;
  const SessionLink& link_;
  std::unique_ptr<presence::Client> client_;
};

}  // namespace

std::unique_ptr<Service> make_presence_service(Step& step, const SessionLink& link) {
  return std::make_unique<PresenceService>(step, link);
}

}  // namespace waggle::agent_core
