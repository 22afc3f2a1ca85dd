#include "gateway/http/api/stable_writer.h"

#include <utility>

#include <fmt/format.h>

#include "base/prng.h"

namespace waggle::cli::http {
namespace {

class StableWriterPort final : public MessagePort {
 public:
  StableWriterPort(std::unique_ptr<MessagePort> port, const std::string& writer)
      : port_(std::move(port)),
        agent_(fmt::format("{}-{}", kClientPrefix, writer)),
        stable_(Prng(hash128(writer).low).id<Incarnation>()) {}

  Status send(const Message& original) override {
    Message message = original;
    if (auto* hello = std::get_if<Hello>(&message)) hello->agent = agent_;
    if (auto* submit = std::get_if<Submit>(&message)) {
      submit->confirmed.clear();  // confirming an outcome would discard it
      for (Mutation& mutation : submit->mutations) {
        clients_own_ = std::exchange(mutation.incarnation, stable_);
        for (OwnThrough& own : mutation.context.own_through) own.incarnation = stable_;
      }
    }
    return port_->send(message);
  }

  Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    Result<MessagePtr> message = port_->receive(timeout);
    const auto* original = message ? std::get_if<SubmitResult>(message->get()) : nullptr;
    if (original == nullptr) return message;
    SubmitResult reply = *original;
    for (MutationResult& result : reply.results) result.incarnation = clients_own_;
    return make_message(std::move(reply));
  }

  [[nodiscard]] bool closed() const override { return port_->closed(); }
  [[nodiscard]] std::string name() const override { return port_->name(); }

 private:
  std::unique_ptr<MessagePort> port_;
  AgentId agent_;
  Incarnation stable_;
  Incarnation clients_own_;
};

}  // namespace

std::unique_ptr<MessagePort> with_stable_writer(std::unique_ptr<MessagePort> port,
                                                const std::string& name) {
  return std::make_unique<StableWriterPort>(std::move(port), name);
}

}  // namespace waggle::cli::http
