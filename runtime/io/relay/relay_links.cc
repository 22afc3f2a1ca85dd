#include "runtime/io/relay/relay_links.h"

#include <algorithm>
#include <cerrno>
#include <tuple>

#include <fmt/format.h>

#include "base/limits.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr std::size_t kMaxRelays = 1'024;
constexpr std::size_t kKeyTablePartBytes = std::size_t{1} << 20;
constexpr Millis kFullLinkRetry{1};
constexpr Millis kRelayLinkSweep{1'000};
constexpr Millis kRelayRefusalLogInterval{60'000};
constexpr int kMaxSilentSweeps = 30;
constexpr std::int64_t kLostRelayKeptMillis = 600'000;

}  // namespace

Result<std::string> RelayLinks::admit(std::string_view user_id, std::string name) const {
  if (options_.is_relay)
    return failed(Code::kDenied, "it is a relay itself; connect each relay to the coordinator");
  if (admission_ != nullptr) {
    const IdentityPtr who = admission_->find(user_id);
    if (who == nullptr) return failed(Code::kDenied, "the relay's key is not authorized any more");
    if (!who->swarm.empty())
      return failed(Code::kDenied, "the key of a relay must be authorized without --swarm");
    name = who->agent.value();
  }
  if (std::ranges::count(options_.accepted, name) > 0) return name;
  return failed(
      Code::kDenied,
      fmt::format("it does not accept the relay '{0}'; start it with --accept-relays {0}", name));
}

void RelayLinks::on_greeting(std::string_view routing_id, const Frame& frame) {
  const Result<RelayGreeting> greeting = decode_relay_greeting(frame.bytes());
  Result<std::string> name =
      greeting ? admit(frame.user_id(), greeting->name) : std::unexpected(greeting.error());
  const std::optional<std::uint64_t> known = recognize(routing_id, frame);
  if (name && !known && links_.size() >= kMaxRelays)
    name =
        failed(Code::kOverloaded, fmt::format("it has {} relays, which is the limit", kMaxRelays));
  if (!name) {
    if (known) links_.at(*known).ended = true;
    return refuse(routing_id, name.error());
  }
  Link& link = links_[known ? *known : ++last_number_];
  if (!known) {
    link.info = {last_number_, *name, {}, 0, SystemClock().now().wall_millis};
    link.routing_id = routing_id;
    link.user_id = frame.user_id();
    numbers_[link.routing_id] = last_number_;
  }
  link.info.address = greeting->address;
  link.info.agents = greeting->clients;
  link.info.full = greeting->full;
  std::erase_if(lost_, [&](const RelayInfo& lost) {
    return lost.name == *name && lost.address == greeting->address;
  });
  send({link.info.number, kLinkItself}, Frame(encode_relay_status(status_for(*greeting))));
}

void RelayLinks::refuse(std::string_view routing_id, const Error& reason) {
  if (options_.on_refusal && monotonic_now() >= next_refusal_log_) {
    next_refusal_log_ = monotonic_now() + kRelayRefusalLogInterval;
    options_.on_refusal("the coordinator refused a relay: " + reason.text);
  }
  Frame refusal(encode_relay_status({reason.text}));
  write(routing_id, kLinkItself, refusal);
}

RelayStatus RelayLinks::status_for(const RelayGreeting& greeting) const {
  if (admission_ == nullptr) return {.redirects = options_.redirects};
  const auto table = admission_->key_table();
  RelayStatus status{.keys_digest = table->digest,
                     .keys_size = table->bytes.size(),
                     .redirects = options_.redirects};
  if (greeting.keys_digest == table->digest)
    status.keys_offset = std::min(greeting.keys_held, status.keys_size);
  if (greeting.wants_keys)
    status.keys_part = table->bytes.substr(status.keys_offset, kKeyTablePartBytes);
  return status;
}

std::optional<std::uint64_t> RelayLinks::recognize(std::string_view routing_id,
                                                   const Frame& frame) {
  const auto number = numbers_.find(routing_id);
  if (number == numbers_.end()) return std::nullopt;
  Link& link = links_.at(number->second);
  link.silent_sweeps = 0;
  // A peer can choose its routing id, and so take that of a relay that has disconnected.
  if (frame.user_id() != link.user_id) link.ended = true;
  if (!link.ended) return number->second;
  remove_ended();
  return std::nullopt;
}

bool RelayLinks::send(RelayedPeer peer, Frame frame) {
  const auto found = links_.find(peer.relay);
  if (found == links_.end()) return false;
  Link& link = found->second;
  // The links share the bound. Each is sure of its part, so stalled ones do not stop the others.
  const bool within_share = link_has_room(link.queue.bytes() * links_.size(), frame);
  if (link.ended || (!within_share && !link_has_room(queued_bytes(), frame))) return false;
  if (peer.client != kLinkItself && frame.size() <= kSmallLinkFrameBytes) {
    link.batch.add({encode_reply_header(peer.client), frame.bytes()});
    if (link.batch.full()) flush(link);
    return true;
  }
  flush(link);  // the batch goes first
  link.queue.push(peer.client, std::move(frame));
  flush(link);
  return true;
}

bool RelayLinks::probe(std::uint64_t relay) {
  send({relay, kLinkItself}, Frame());
  const auto link = links_.find(relay);
  return link != links_.end() && !link->second.ended;
}

int RelayLinks::write(std::string_view routing_id, std::uint64_t client, Frame& frame) {
  int error = router_.send(routing_id, true);
  if (error == 0) error = router_.send(encode_reply_header(client), true);
  return error == 0 ? router_.send(frame) : error;
}

void RelayLinks::flush(Link& link) {
  if (link.batch.bytes() > 0) link.queue.push(kLinkBatch, link.batch.take());
  while (!link.ended && !link.queue.empty() && *link.unsent_bytes < limits::kPeerQueueBytes) {
    const auto& [client, next] = link.queue.front();
    Frame frame = next.size() > kSmallLinkFrameBytes ? next.counted_in(link.unsent_bytes) : next;
    const int error = write(link.routing_id, client, frame);
    if (error == EAGAIN) return;
    link.ended = error != 0;
    link.queue.pop();
  }
}

std::size_t RelayLinks::queued_bytes() const {
  std::size_t bytes = 0;
  for (const auto& [number, link] : links_) bytes += link.queue.bytes() + link.batch.bytes();
  return bytes;
}

void RelayLinks::retry() {
  if (std::ranges::any_of(links_, [](const auto& entry) { return !entry.second.queue.empty(); }))
    std::ignore = router_.events();  // makes the socket notice which links have room again
  for (auto& [number, link] : links_) flush(link);
  if (links_.empty() || monotonic_now() < next_sweep_) return;
  next_sweep_ = monotonic_now() + kRelayLinkSweep;
  for (auto& [number, link] : links_) {
    if (++link.silent_sweeps > kMaxSilentSweeps) link.ended = true;
    probe(number);
  }
  remove_ended();
}

Instant RelayLinks::next_retry() const {
  if (links_.empty()) return Instant::never();
  return queued_bytes() > 0 ? monotonic_now() + kFullLinkRetry : next_sweep_;
}

void RelayLinks::drop_revoked() {
  for (auto& [number, link] : links_)
    if (!admit(link.user_id, link.info.name)) link.ended = true;
  remove_ended();
}

void RelayLinks::remove_ended() {
  std::erase_if(links_, [this](const auto& entry) {
    const Link& link = entry.second;
    if (!link.ended) return false;
    numbers_.erase(link.routing_id);
    if (link.info.agents > 0) {
      lost_.emplace_back(link.info).lost_wall_millis = SystemClock().now().wall_millis;
      lost_.back().full = false;
    }
    if (lost_.size() > kMaxRelays) lost_.pop_front();
    return true;
  });
}

std::vector<RelayInfo> RelayLinks::list() const {
  std::vector<RelayInfo> relays;
  relays.reserve(links_.size());
  for (const auto& [number, link] : links_) relays.push_back(link.info);
  const std::int64_t oldest = SystemClock().now().wall_millis - kLostRelayKeptMillis;
  for (const RelayInfo& lost : lost_)
    if (lost.lost_wall_millis >= oldest) relays.push_back(lost);
  return relays;
}

}  // namespace waggle
