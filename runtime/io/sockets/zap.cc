#include "runtime/io/sockets/zap.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <sodium.h>
#include <zmq.hpp>

#include "base/hash.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/sockets/zmq_call.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {
namespace {

constexpr const char* kHandlerEndpoint = "inproc://zeromq.zap.01";
constexpr std::size_t kFramesMax = 16;
constexpr std::string_view kVersion = "1.0";

// One request of libzmq (RFC 27): version, request id, domain, address, identity, mechanism, and of
// CURVE the client's key, or of PLAIN its name and password.
struct Request {
  std::vector<std::string> frames;

  [[nodiscard]] std::string_view at(std::size_t index) const {
    return index < frames.size() ? std::string_view(frames[index]) : std::string_view();
  }
  [[nodiscard]] std::string_view id() const { return at(1); }
  [[nodiscard]] std::string_view domain() const { return at(2); }
  [[nodiscard]] std::string_view address() const { return at(3); }
  [[nodiscard]] std::string_view mechanism() const { return at(5); }
  [[nodiscard]] std::string_view key() const { return at(6); }
  [[nodiscard]] std::string_view password() const { return at(7); }
};

zmq::socket_t open_handler_socket(const ZmqContext& context) {
  zmq::socket_t socket;
  check_zmq([&] {
    socket = zmq::socket_t(context.get(), zmq::socket_type::rep);
    socket.set(zmq::sockopt::linger, 0);
    socket.bind(kHandlerEndpoint);
  });
  return socket;
}

// In the format of https://rfc.zeromq.org/spec/23/. Both are shorter than 128 bytes.
std::string encode_property(std::string_view name, std::string_view value) {
  return fmt::format("{:c}{}{}{:c}{}", name.size(), name, std::string(3, '\0'), value.size(),
                     value);
}

Request receive_request(zmq::socket_t& socket) {
  Request request;
  zmq::message_t frame;
  do {
    check_zmq([&] { static_cast<void>(socket.recv(frame)); });
    if (request.frames.size() < kFramesMax) request.frames.push_back(frame.to_string());
  } while (frame.more());
  return request;
}

void send_reply(zmq::socket_t& socket, const Request& request, std::string_view status,
                std::string_view text, std::string_view user_id, std::string_view properties = {}) {
  const std::array<std::string_view, 6> frames = {kVersion, request.id(), status,
                                                  text,     user_id,      properties};
  for (std::size_t i = 0; i < frames.size(); ++i) {
    const auto flags = i + 1 < frames.size() ? zmq::send_flags::sndmore : zmq::send_flags::none;
    check_zmq([&] { socket.send(zmq::buffer(frames[i]), flags); });
  }
}

}  // namespace

std::string zap_domain(const SwarmId& swarm) {
  return fmt::format("{}/{}", kZapDomain, swarm.value());
}

std::string user_id_of(const Key32& link) {
  return hex_of(link);
}

// ---- the table ---------------------------------------------------------------------------------

std::vector<IdentityPtr> Admission::replace(const std::vector<AuthorizedKey>& keys) {
  std::map<std::string, IdentityPtr, std::less<>> fresh;
  for (const AuthorizedKey& key : keys)
    fresh.emplace(user_id_of(key.key.link),
                  std::make_shared<const Identity>(
                      Identity{key.key.fingerprint(), key.agent, key.swarm, key.key.signing}));
  // The order of the lines makes no difference to the digest.
  std::vector<AuthorizedKey> sorted = keys;
  std::ranges::sort(sorted, {}, [](const AuthorizedKey& one) { return one.key.link; });
  std::string table = encode_key_table(sorted);
  const std::uint64_t digest = hash128(table).low;
  const std::lock_guard lock(mutex_);
  key_table_ = std::make_shared<const KeyTable>(KeyTable{digest, std::move(table)});
  std::vector<IdentityPtr> ended;
  for (const auto& [user_id, identity] : by_user_id_) {
    const auto now = fresh.find(user_id);
    if (now != fresh.end() && *now->second == *identity) {
      now->second = identity;
    } else {
      ended.push_back(identity);
      revoked_.insert_or_assign(user_id, identity);
    }
  }
  for (const auto& [user_id, identity] : fresh) revoked_.erase(user_id);
  by_user_id_ = std::move(fresh);
  return ended;
}

IdentityPtr Admission::find(std::string_view user_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = by_user_id_.find(user_id);
  return found == by_user_id_.end() ? nullptr : found->second;
}

IdentityPtr Admission::find_revoked(std::string_view user_id) const {
  const std::lock_guard lock(mutex_);
  const auto found = revoked_.find(user_id);
  return found == revoked_.end() ? nullptr : found->second;
}

void Admission::admit_nodes(const PublicKey& coordinator) {
  const std::lock_guard lock(mutex_);
  node_user_id_ = user_id_of(coordinator.link);
}

bool Admission::is_node(std::string_view user_id) const {
  const std::lock_guard lock(mutex_);
  return !user_id.empty() && user_id == node_user_id_;
}

std::size_t Admission::size() const {
  const std::lock_guard lock(mutex_);
  return by_user_id_.size();
}

std::set<std::string> Admission::fingerprints() const {
  const std::lock_guard lock(mutex_);
  std::set<std::string> keys;
  for (const auto& [user_id, identity] : by_user_id_) keys.insert(identity->key);
  return keys;
}

std::shared_ptr<const Admission::KeyTable> Admission::key_table() const {
  const std::lock_guard lock(mutex_);
  return key_table_;
}

// ---- the handler -------------------------------------------------------------------------------

ZapHandler::ZapHandler(const ZmqContext& context, const Admission& admission,
                       std::function<void(const Refusal&)> refused)
    : admission_(admission), refused_(std::move(refused)), answers_(open_handler_socket(context)) {
  thread_ = std::thread([this] { run(); });
}

ZapHandler::~ZapHandler() {
  stop_.wake();
  thread_.join();
}

void ZapHandler::run() {
  std::array<zmq::pollitem_t, 2> items = {
      {{answers_.handle(), 0, ZMQ_POLLIN, 0}, {nullptr, stop_.fd(), ZMQ_POLLIN, 0}}};
  while (true) {
    check_zmq([&] { zmq::poll(items); });
    if (items[1].revents != 0) break;
    if (items[0].revents == 0) continue;
    const Request request = receive_request(answers_);
    const bool curve = request.mechanism() == "CURVE" && request.key().size() == 32;
    const std::string user_id = curve ? hex_of(request.key()) : std::string();
    const IdentityPtr identity = curve ? admission_.find(user_id) : nullptr;
    const bool enters =
        identity != nullptr &&
        (request.domain() == kZapDomain ||
         (!identity->swarm.empty() ? request.domain() == zap_domain(identity->swarm)
                                   : request.domain().starts_with(fmt::format("{}/", kZapDomain))));
    const bool node = request.domain() == kZapDomain && admission_.is_node(user_id);
    if (request.at(0) == kVersion && (enters || node)) {
      send_reply(answers_, request, "200", "OK", user_id);
      continue;
    }
    send_reply(answers_, request, "400", "not authorized", {});
    if (!refused_) continue;
    const IdentityPtr revoked = admission_.find_revoked(user_id);
    refused_({std::string(request.address()), identity != nullptr ? identity : revoked, user_id,
              std::string(request.domain()),
              !curve                ? "no key was presented"
              : identity != nullptr ? "its key is not authorized for this swarm"
              : revoked != nullptr  ? "its key was revoked"
                                    : "its key is not authorized"});
  }
}

KeylessZap::KeylessZap(const ZmqContext& context) : answers_(open_handler_socket(context)) {}

// Closing would free the address only later, and the context may get another handler at once.
KeylessZap::~KeylessZap() {
  static_cast<void>(try_zmq([&] { answers_.unbind(kHandlerEndpoint); }));
}

void KeylessZap::answer(const std::function<std::uint64_t()>& number) {
  const Request request = receive_request(answers_);
  const std::string_view expected = request.domain();
  const std::string_view given = request.password();
  const bool has_password = given.size() == expected.size() &&
                            sodium_memcmp(given.data(), expected.data(), given.size()) == 0;
  // Safety: without an address libzmq sets no descriptor on the frames, so the peer could set one.
  if (request.address().empty() || (request.mechanism() != "NULL" && !has_password))
    return send_reply(answers_, request, "400", "not authorized", {});
  send_reply(answers_, request, "200", "OK", {},
             encode_property(kHandshakeProperty, std::to_string(number())));
}

}  // namespace waggle
