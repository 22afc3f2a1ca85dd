#include "gateway/http/api/stable_writer.h"

#include <utility>

#include "protocol/messages/session.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"

namespace waggle::gateway::http {
namespace {

// A RequestClient sends consecutive mutations, starting with the first that has no outcome.
class StableWriterPort final : public MessagePort {
 public:
  StableWriterPort(std::unique_ptr<MessagePort> port, StableWriter& writer)
      : port_(std::move(port)), writer_(writer) {}

  Status send(const Message& original) override {
    Message message = original;
    if (auto* hello = get_if<Hello>(&message)) {
      hello->agent = writer_.client;
      hello->incarnations = {writer_.process};
    }
    if (auto* submit = get_if<Submit>(&message)) renumber(*submit);
    return port_->send(message);
  }

  Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    Result<MessagePtr> message = port_->receive(timeout);
    const Message* received = message ? message->get() : nullptr;
    if (const auto* chunk = get_if<DeltaChunk>(received); chunk != nullptr && chunk->complete)
      writer_.stored = chunk->applied;
    const auto* original = get_if<SubmitResult>(received);
    if (original == nullptr) return message;
    SubmitResult reply{original->session, original->epoch, {}};
    for (const MutationResult& run : original->results) expand_run(run, reply.results);
    for (MutationResult& result : reply.results) {
      // The reply to an earlier, longer batch may go beyond what the client now awaits.
      if (result.incarnation != writer_.incarnation || result.seq != writer_.seq ||
          result.seq > last_sent_)
        continue;
      result.incarnation = clients_own_.incarnation;
      result.seq = clients_own_.seq;
      if (!result.outcome.final()) continue;
      writer_.seq = writer_.seq.next();
      clients_own_.seq = clients_own_.seq.next();
    }
    return make_message(std::move(reply));
  }

  [[nodiscard]] bool busy() const override { return port_->busy(); }
  [[nodiscard]] bool closed() const override { return port_->closed(); }
  [[nodiscard]] std::string name() const override { return port_->name(); }

 private:
  void renumber(Submit& submit) {
    std::vector<OwnThrough> earlier;
    if (writer_.seq > Seq(1))
      earlier.push_back({writer_.incarnation, Seq(writer_.seq.value() - 1)});
    // Confirming an outcome discards it.
    submit.confirmed = writer_.keeps_outcomes ? std::vector<OwnThrough>() : earlier;
    clients_own_ = {submit.mutations.front().incarnation, submit.mutations.front().seq};
    for (Seq seq = writer_.seq; Mutation& mutation : submit.mutations) {
      mutation.incarnation = writer_.incarnation;
      last_sent_ = mutation.seq = std::exchange(seq, seq.next());
      if (!mutation.context.own_through.empty()) mutation.context.own_through = earlier;
    }
  }

  std::unique_ptr<MessagePort> port_;
  StableWriter& writer_;
  Seq last_sent_;
  OwnThrough clients_own_;  // the client's number for the write that is `writer_.seq`
};

}  // namespace

std::unique_ptr<MessagePort> with_stable_writer(std::unique_ptr<MessagePort> port,
                                                StableWriter& writer) {
  return std::make_unique<StableWriterPort>(std::move(port), writer);
}

}  // namespace waggle::gateway::http
