#include "runtime/io/local_peers.h"

#include <algorithm>
#include <deque>
#include <map>
#include <mutex>
#include <utility>

#include "capnp/codec.h"
#include "protocol/messages/writes.h"
#include "runtime/io/polling/wake_signal.h"

namespace waggle {
namespace {

// A receiver counts on the codec to expand a run of results.
MessagePtr with_expanded_results(MessagePtr message) {
  const auto* submitted = get_if<SubmitResult>(message.get());
  if (submitted == nullptr || std::ranges::none_of(submitted->results, &MutationResult::followers))
    return message;
  SubmitResult expanded{submitted->session, submitted->epoch, {}};
  for (const MutationResult& run : submitted->results) expand_run(run, expanded.results);
  return make_message(std::move(expanded));
}

}  // namespace

// What waits for one port.
struct LocalPort::Queue {
  PeerId peer;
  std::mutex mutex;
  WakeSignal arrived;
  std::deque<MessagePtr> messages;  // guarded by mutex
  bool closed = false;              // guarded by mutex
  std::function<void()> notify;     // guarded by mutex

  // REQUIRES: mutex is held.
  void announce() {
    arrived.notify();
    if (notify) notify();
  }
};

// What waits for the coordinator, and who there is. Lock order: this mutex, then a queue's.
struct LocalPort::Inbox {
  explicit Inbox(std::size_t max) : messages_max(max) {}
  const std::size_t messages_max;
  WakeFd wake;
  std::mutex mutex;
  std::deque<Event> events;  // guarded by mutex, as what follows
  std::map<PeerId, std::shared_ptr<Queue>> queues;
  std::uint64_t next_peer = 1;
  bool closed = false;

  // REQUIRES: mutex is held.
  void push(Event event) {
    if (events.empty()) wake.wake();
    events.push_back(std::move(event));
  }
};

// ---- LocalPort ---------------------------------------------------------------------------------

LocalPort::LocalPort(std::shared_ptr<Inbox> inbox, std::shared_ptr<Queue> queue)
    : inbox_(std::move(inbox)), queue_(std::move(queue)) {}

LocalPort::~LocalPort() {
  const std::lock_guard lock(inbox_->mutex);
  // Bound: one event for each port ever opened and not yet reported, beyond messages_max.
  if (inbox_->queues.erase(queue_->peer) > 0) inbox_->push(PeerLost{queue_->peer});
}

const PeerId& LocalPort::peer() const {
  return queue_->peer;
}

Status LocalPort::send(const Message& message) {
  const std::string frame = encode(message);
  Result<Message> checked = trusted_ ? decode(frame) : decode_from_agent(frame);
  if (!checked) return std::unexpected(std::move(checked.error()));
  MessagePtr sent = make_message(std::move(*checked));
  const std::lock_guard lock(inbox_->mutex);
  if (inbox_->closed) return failed(Code::kUnavailable, "the coordinator is shut down");
  if (inbox_->events.size() >= inbox_->messages_max) {
    return failed(Code::kOverloaded, "the coordinator has " +
                                         std::to_string(inbox_->events.size()) +
                                         " queued messages; retry later");
  }
  inbox_->push(Received{.peer = queue_->peer,
                        .message = std::move(sent),
                        .who = who_,
                        .bytes = trusted_ ? 0 : frame.size(),
                        .inner = trusted_});
  return {};
}

MessagePtr LocalPort::receive(std::chrono::milliseconds timeout) {
  std::unique_lock lock(queue_->mutex);
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + timeout;
  // The signal may still be set for a message that was already taken.
  for (bool signaled = true; signaled && !queue_->closed && queue_->messages.empty();) {
    lock.unlock();
    signaled = queue_->arrived.wait_interruptibly(
        std::chrono::ceil<std::chrono::milliseconds>(deadline - steady_clock::now()));
    lock.lock();
  }
  if (queue_->messages.empty()) return nullptr;
  MessagePtr message = std::move(queue_->messages.front());
  queue_->messages.pop_front();
  lock.unlock();
  return with_expanded_results(std::move(message));
}

void LocalPort::on_arrival(std::function<void()> notify) {
  const std::lock_guard lock(queue_->mutex);
  queue_->notify.swap(notify);
  if (queue_->closed || !queue_->messages.empty()) queue_->announce();
}

bool LocalPort::closed() const {
  const std::lock_guard lock(queue_->mutex);
  return queue_->closed;
}

// ---- LocalPeers --------------------------------------------------------------------------------

LocalPeers::LocalPeers(const Options& options)
    : options_(options), inbox_(std::make_shared<LocalPort::Inbox>(options.inbox_messages)) {}

LocalPeers::~LocalPeers() {
  close();
}

void LocalPeers::close() {
  const std::lock_guard lock(inbox_->mutex);
  inbox_->closed = true;
  for (const auto& [peer, queue] : inbox_->queues) {
    const std::lock_guard queue_lock(queue->mutex);
    queue->closed = true;
    queue->announce();
  }
  inbox_->queues.clear();
}

std::unique_ptr<LocalPort> LocalPeers::open() {
  auto queue = std::make_shared<LocalPort::Queue>();
  const std::lock_guard lock(inbox_->mutex);
  queue->peer = PeerId(std::string(kLocalPeerPrefix) + std::to_string(inbox_->next_peer++));
  queue->closed = inbox_->closed;
  if (!queue->closed) inbox_->queues.emplace(queue->peer, queue);
  return std::unique_ptr<LocalPort>(new LocalPort(inbox_, std::move(queue)));
}

std::unique_ptr<LocalPort> LocalPeers::open_as(IdentityPtr who) {
  std::unique_ptr<LocalPort> port = open();
  port->trusted_ = false;
  port->who_ = std::move(who);
  return port;
}

void LocalPeers::take(std::vector<Event>& events, std::size_t max) {
  const std::lock_guard lock(inbox_->mutex);
  for (; max > 0 && !inbox_->events.empty(); --max) {
    events.push_back(std::move(inbox_->events.front()));
    inbox_->events.pop_front();
  }
}

bool LocalPeers::has_work() const {
  const std::lock_guard lock(inbox_->mutex);
  return !inbox_->events.empty();
}

void LocalPeers::deliver(const PeerId& peer, const MessagePtr& message) {
  const std::lock_guard lock(inbox_->mutex);
  const auto found = inbox_->queues.find(peer);
  if (found == inbox_->queues.end()) return;
  LocalPort::Queue& queue = *found->second;
  const std::lock_guard queue_lock(queue.mutex);
  if (queue.messages.size() >= options_.queue_messages) {
    queue.messages.clear();
    inbox_->push(PeerLost{peer});
    return;
  }
  queue.messages.push_back(message);
  queue.announce();
}

void LocalPeers::drop(const PeerId& peer) {
  const std::lock_guard lock(inbox_->mutex);
  const auto found = inbox_->queues.find(peer);
  if (found == inbox_->queues.end()) return;
  const std::lock_guard queue_lock(found->second->mutex);
  found->second->messages.clear();
}

int LocalPeers::fd() const {
  return inbox_->wake.fd();
}

}  // namespace waggle
