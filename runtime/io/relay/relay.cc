#include "runtime/io/relay/relay.h"

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "runtime/io/polling/poll_set.h"
#include "runtime/io/relay/relay_sessions.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kRelayTick{50};
constexpr Millis kRelayFullPeriod{60'000};

// Relays on different machines often listen on the same wildcard address.
std::string shown_address(Endpoint bound) {
  std::array<char, 256> host{};
  const bool wildcard = bound.host == "*" || bound.host == "0.0.0.0" || bound.host == "[::]";
  if (wildcard && gethostname(host.data(), host.size() - 1) == 0) bound.host = host.data();
  return bound.text();
}

class RelayServer {
 public:
  explicit RelayServer(const RelayOptions& options)
      : options_(options),
        context_({.io_threads = options.io_threads}),
        address_(shown_address(options.listen)),
        forwarder_(context_, options.keys, hooks()),
        directory_(forwarder_, options.coordinators,
                   options.keys ? user_id_of(options.keys->own->pub().link) : "") {}

  // It listens only once it has the key table, because a denied agent gives up.
  Status run() {
    for (PollSet poll_set(forwarder_); !keys_.applied;
         poll_set.wait(monotonic_now() + kRelayTick)) {
      if (refusal_) return std::unexpected(*refusal_);
      if (options_.should_stop()) return {};
      turn_upstream();
    }
    Status listening = listen();
    if (listening) serve();
    return listening;
  }

 private:
  struct KeyDownload {
    std::uint64_t digest = 0;
    std::string bytes{};
    bool applied = false;
  };

  Forwarder::Hooks hooks() {
    Forwarder::Hooks all;
    all.has_moved = [this](const auto& destination) { return directory_.has_moved(destination); };
    all.on_closed = [this](const PeerId& peer, const auto&) { sessions_->on_route_closed(peer); };
    all.on_reply = [this](const PeerId& peer, const Frame& frame) {
      sessions_->on_reply(peer, frame);
    };
    // A client ignores a message that does not name its session.
    all.keep_alive = [this](const PeerId& peer) {
      agents_->send(SendTo{peer, make_message(HeartbeatAck{})});
    };
    all.greeting = [this](const std::string& owner) {
      return RelayGreeting{.name = options_.name,
                           .address = address_,
                           .wants_keys = owner == directory_.home(),
                           .keys_digest = keys_.digest,
                           .keys_held = keys_.bytes.size(),
                           .full = check_full()};
    };
    all.on_status = std::bind_front(&RelayServer::on_status, this);
    all.checks_default_address = options_.default_address && options_.keys == nullptr;
    return all;
  }

  // True if a connection found no room in the last minute. Warns when that begins.
  bool check_full() {
    if (agents_ == nullptr) return false;
    const Instant now = monotonic_now();
    const std::uint64_t refused = agents_->connections().refused;
    if (std::exchange(refused_connections_, refused) == refused) return now < full_until_;
    if (now >= full_until_)
      options_.on_warning(
          "this relay is full and refuses connections; raise its open file limit (LimitNOFILE), or "
          "add a relay");
    full_until_ = now + kRelayFullPeriod;
    return true;
  }

  Status listen() {
    if (options_.keys != nullptr)
      handler_.emplace(context_, admission_, [this](const ZapHandler::Refusal& refusal) {
        options_.on_warning(
            fmt::format("refused a connection from {}: {}", refusal.address, refusal.why));
      });
    auto opened = ZmqCoordinatorTransport::open(
        context_, {.listen = options_.listen,
                   .channel_port_low = options_.channel_port_low,
                   .channel_port_high = options_.channel_port_high,
                   .key = options_.keys ? options_.keys->own : nullptr,
                   .admission = &admission_,
                   .peer_queue_bytes = options_.peer_queue_bytes,
                   .relays = {.is_relay = true},
                   .users = options_.users});
    if (!opened) return to_status(opened);
    agents_ = std::move(*opened);
    address_ = shown_address(agents_->endpoint());
    fanout_.emplace(context_, options_, *agents_);
    sessions_.emplace(*agents_, forwarder_, directory_, *fanout_);
    agents_->set_sink(std::bind_front(&RelaySessions::on_request, &*sessions_));
    options_.on_ready(agents_->endpoint());
    return {};
  }

  void serve() {
    PollSet poll_set({agents_.get(), &forwarder_, &*fanout_});
    while (!options_.should_stop()) {
      std::vector<Event> events;
      agents_->receive(events, limits::kEventsPerTurn);
      for (const Event& event : events) handle(event);
      fanout_->turn(monotonic_now());
      turn_upstream();
      sessions_->turn(monotonic_now());
      poll_set.wait(monotonic_now() + kRelayTick);
    }
    forwarder_.say_goodbye();
  }

  void handle(const Event& event) {
    if (const auto* lost = std::get_if<PeerLost>(&event)) sessions_->on_peer_lost(lost->peer);
    if (const auto* subscribed = std::get_if<Subscribed>(&event))
      fanout_->on_subscribed(*subscribed);
    if (const auto* channel = std::get_if<ChannelFailed>(&event))
      options_.on_warning(channel->text);
    if (const auto* malformed = std::get_if<Malformed>(&event)) sessions_->on_malformed(*malformed);
  }

  void turn_upstream() {
    if (const Status linked = directory_.turn(monotonic_now()); !linked)
      on_failure(directory_.home(), linked.error());
    forwarder_.turn(monotonic_now());
  }

  void on_status(const std::string& owner, const Result<RelayStatus>& status) {
    if (!status) return on_failure(owner, status.error());
    if (problems_.erase(owner) > 0) options_.on_recovery("linked to the coordinator at " + owner);
    if (owner == directory_.home()) download_keys(*status);
    if (status->redirects && sessions_) directory_.stay_listed();
  }

  void on_failure(const std::string& owner, const Error& error) {
    std::string text = fmt::format("cannot use the coordinator at {}: {}", owner, error.text);
    if (error.code == Code::kUnavailable && directory_.is_shard(owner))
      text += "; a relay must reach the shards' ports, which are among the nodes' broadcast_ports";
    if (problems_.size() > 2 * kMaxEndpoints) problems_.clear();
    if (agents_ == nullptr && error.code != Code::kUnavailable)
      refusal_ = {error.code, text};
    else if (std::exchange(problems_[owner], text) != text)
      options_.on_warning(text);
  }

  void download_keys(const RelayStatus& status) {
    if (status.keys_digest != keys_.digest) keys_ = {status.keys_digest};
    if (keys_.applied || status.keys_offset != keys_.bytes.size()) return;
    keys_.bytes += status.keys_part;
    if (keys_.bytes.size() < status.keys_size) {
      std::ignore = forwarder_.greet(directory_.home());
      return;
    }
    const Result<std::vector<AuthorizedKey>> table = decode_key_table(keys_.bytes);
    if (!table) return on_failure(directory_.home(), table.error());
    keys_.applied = true;
    const std::vector<IdentityPtr> ended = admission_.replace(*table);
    if (agents_ == nullptr) return;
    for (const IdentityPtr& who : ended) agents_->shut_out(who->swarm);
    sessions_->on_keys_changed(admission_);
  }

  const RelayOptions& options_;
  ZmqContext context_;
  std::string address_;
  Admission admission_;
  KeyDownload keys_;
  std::optional<Error> refusal_;
  std::uint64_t refused_connections_ = 0;
  Instant full_until_;
  std::map<std::string, std::string> problems_;  // the last warning about each endpoint
  Forwarder forwarder_;
  OwnerDirectory directory_;
  // Set once it listens.
  std::optional<ZapHandler> handler_;
  std::unique_ptr<ZmqCoordinatorTransport> agents_;
  std::optional<Fanout> fanout_;
  std::optional<RelaySessions> sessions_;
};

}  // namespace

Status run_relay(const RelayOptions& options) {
  return RelayServer(options).run();
}

}  // namespace waggle
