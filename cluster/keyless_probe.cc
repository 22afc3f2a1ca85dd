#include "cluster/keyless_probe.h"

#include <list>
#include <utility>

#include "capnp/codec.h"
#include "cluster/sleep.h"
#include "protocol/messages/session.h"
#include "runtime/io/sockets/zmq_socket.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kKeylessTimeout{2'000};
constexpr Millis kKeylessPoll{10};
constexpr std::int64_t kMaxKeylessReplyBytes = 65'536;

struct KeylessProbe {
  Socket socket;
  bool sent = false;
};

// A hello would make a node of schema version 1 place the swarm that it names.
bool exchange_heartbeat(KeylessProbe& probe) {
  if (!probe.sent) {
    AgentHeartbeat heartbeat;
    heartbeat.session = SessionId(1);
    probe.sent = probe.socket.send(encode(Message(heartbeat)), false) == 0;
  }
  Frame frame;
  bool more = false;
  if (!probe.socket.receive(frame, more)) return false;
  const Result<Message> reply = decode(frame.bytes());
  return reply && holds_alternative<NoSession>(*reply);
}

}  // namespace

bool all_answer_without_key(const std::vector<std::string>& addresses) {
  const ZmqContext context;
  std::list<KeylessProbe> waiting;
  for (const std::string& address : addresses) {
    const Result<Endpoint> node = parse_dial(address);
    if (!node || node->kind != Endpoint::Kind::kTcp) return false;
    Result<Socket> socket =
        Socket::open(context, zmq::socket_type::dealer, {.frame_bytes_max = kMaxKeylessReplyBytes});
    if (!socket) return false;
    socket->set(zmq::sockopt::linger, 0);
    if (!socket->connect(*node)) return false;
    waiting.push_back({std::move(*socket)});
  }
  const Instant began = monotonic_now();
  while (!waiting.empty() && monotonic_now() < began + kKeylessTimeout) {
    sleep_for(kKeylessPoll, {});
    for (KeylessProbe& probe : waiting) probe.socket.check_name(monotonic_now(), began);
    waiting.remove_if(exchange_heartbeat);
  }
  return waiting.empty();
}

}  // namespace waggle::cluster
