// Opens the coordinator's ROUTER socket, and connects the transport to the event loop.

#include "runtime/io/sockets/zmq_coordinator.h"

#include <algorithm>
#include <utility>

namespace waggle {
namespace {

using Authentication = ConnectionGuard::Authentication;

Authentication authentication_of(const ZmqCoordinatorTransport::Options& options) {
  if (options.key != nullptr) return Authentication::kKeys;
  const bool open = !options.users || options.users->includes_everyone() || options.listen.remote();
  return open ? Authentication::kNone : Authentication::kUsers;
}

}  // namespace

Result<std::unique_ptr<ZmqCoordinatorTransport>> ZmqCoordinatorTransport::open(
    const ZmqContext& context, const Options& options) {
  Result<Socket> router =
      Socket::open(context, zmq::socket_type::router,
                   {.send_high_water = options.peer_send_messages,
                    .frame_bytes_max = static_cast<std::int64_t>(limits::kFrameBytes),
                    .ipv6 = is_ipv6(options.listen)});
  if (!router) return std::unexpected(std::move(router.error()));
  router->set(zmq::sockopt::router_mandatory, 1);
  router->set(zmq::sockopt::router_handover, 0);
  if (options.key != nullptr) router->serve_curve(*options.key, std::string(kZapDomain));
  const Authentication authentication = authentication_of(options);
  if (authentication == Authentication::kUsers) router->serve_numbered();
  auto guard = std::make_unique<ConnectionGuard>(context, authentication);
  // In this order, so that the guard sees the first connection too.
  Status listening = guard->watch(*router, /*explains=*/true);
  if (listening) listening = router->bind(options.listen);
  if (!listening) {
    router->close();
    return std::unexpected(std::move(listening.error()));
  }
  return std::unique_ptr<ZmqCoordinatorTransport>(
      new ZmqCoordinatorTransport(context, options, std::move(guard), std::move(*router)));
}

ZmqCoordinatorTransport::ZmqCoordinatorTransport(const ZmqContext& context, const Options& options,
                                                 std::unique_ptr<ConnectionGuard> guard,
                                                 Socket router)
    : context_(context),
      options_(options),
      checks_users_(authentication_of(options) == Authentication::kUsers),
      guard_(std::move(guard)),
      router_(std::move(router)),
      endpoint_(options.listen),
      relays_(router_, options.key != nullptr ? options.admission : nullptr, options.relays),
      flows_({options.peer_queue_bytes, options.all_queue_bytes},
             {.write = [this](const PeerId& peer,
                              const Frame& frame) { return send_frame(peer, frame); },
              .on_disconnected = [this](const PeerId& peer) { disconnected_.insert(peer); },
              .on_overflow = [this](const PeerId& peer) { lose(peer); }},
             counters_) {
  if (endpoint_.kind == Endpoint::Kind::kTcp) endpoint_.port = router_.bound_port();
}

// NOLINTNEXTLINE(bugprone-exception-escape): only if memory runs out, which ends the process anyway
ZmqCoordinatorTransport::~ZmqCoordinatorTransport() {
  relays_.retry();  // sends the last replies
  attach(nullptr);
}

void ZmqCoordinatorTransport::attach(FdWatch* watch) {
  const auto each_fd = [this](auto&& tell) {
    tell(router_.fd());
    for (const auto& [swarm, channel] : channels_) tell(channel.socket.fd());
    if (options_.local != nullptr) tell(options_.local->fd());
  };
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->forget(fd); });
  watch_ = watch;
  for (const auto& [fd, channel] : channel_fds_) awake_channels_.insert(fd);
  if (watch_ != nullptr) each_fd([this](int fd) { watch_->watch(fd); });
}

bool ZmqCoordinatorTransport::has_work() {
  if (!own_.empty() || !in_line_.empty() || !disconnected_.empty()) return true;
  if (options_.local != nullptr && options_.local->has_work()) return true;
  const auto holds_a_message = [](Socket& socket) {
    return socket.may_receive() && (socket.events() & ZMQ_POLLIN) != 0;
  };
  if (holds_a_message(router_)) return true;
  return std::ranges::any_of(
      awake_channels_, [&](int fd) { return holds_a_message(channel_fds_.at(fd)->second.socket); });
}

void ZmqCoordinatorTransport::spoke(int fd) {
  if (router_.fd() == fd) router_.spoke();
  if (const auto channel = channel_fds_.find(fd); channel != channel_fds_.end()) {
    channel->second->second.socket.spoke();
    awake_channels_.insert(fd);
  }
}

// Without a loop nobody says that a descriptor spoke, so every socket is looked at.
bool ZmqCoordinatorTransport::worth_a_look(const Socket& socket) const {
  return watch_ == nullptr || socket.may_receive();
}

}  // namespace waggle
