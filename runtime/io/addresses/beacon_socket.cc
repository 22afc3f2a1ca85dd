// The UDP side of discovery. CZMQ is optional: without it, both functions fail with kUnsupported.

#include <chrono>
#include <csignal>
#include <mutex>
#include <utility>

#include <fmt/format.h>

#include "runtime/io/addresses/beacon.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/blocked_signals.h"
#include "runtime/io/shared_library.h"

#ifdef WAGGLE_HAVE_CZMQ
#include <czmq.h>

namespace waggle {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kInterval{250};
constexpr milliseconds kSearchTime{3'000};
// Long enough after the first beacon to hear every other coordinator.
constexpr milliseconds kSettleTime = kInterval + milliseconds(100);

struct Czmq {
  SharedLibrary library{"libczmq.so.4"};
  WAGGLE_LIBRARY_FUNCTION(zactor_destroy);
  WAGGLE_LIBRARY_FUNCTION(zactor_new);
  WAGGLE_LIBRARY_FUNCTION(zactor_resolve);
  WAGGLE_LIBRARY_FUNCTION(zbeacon);
  WAGGLE_LIBRARY_FUNCTION(zframe_data);
  WAGGLE_LIBRARY_FUNCTION(zframe_destroy);
  WAGGLE_LIBRARY_FUNCTION(zframe_recv);
  WAGGLE_LIBRARY_FUNCTION(zframe_size);
  WAGGLE_LIBRARY_FUNCTION(zsock_send);
  WAGGLE_LIBRARY_FUNCTION(zsys_handler_set);
  WAGGLE_LIBRARY_FUNCTION(zsys_set_logstream);
};

const Czmq& czmq() {
  static const Czmq kLoaded;
  return kLoaded;
}

class BeaconSocket final : public Beacon {
 public:
  explicit BeaconSocket(std::uint16_t udp_port) {
    // CZMQ would otherwise take over SIGINT and SIGTERM, and log to standard output.
    static std::once_flag configured;
    std::call_once(configured, [] {
      czmq().zsys_handler_set(nullptr);
      czmq().zsys_set_logstream(nullptr);
    });
    const BlockedSignals blocked;  // a signal would stop the actor's thread
    actor_ = czmq().zactor_new(czmq().zbeacon, nullptr);
    if (actor_ != nullptr && czmq().zsock_send(actor_, "si", "CONFIGURE", int{udp_port}) == 0)
      address_ = receive();
  }
  ~BeaconSocket() override { czmq().zactor_destroy(&actor_); }
  BeaconSocket(const BeaconSocket&) = delete;
  BeaconSocket& operator=(const BeaconSocket&) = delete;

  // The address of the interface in use; empty if the socket could not be opened.
  [[nodiscard]] const std::string& address() const { return address_; }

  void publish(const std::string& bytes) {
    czmq().zsock_send(actor_, "sbi", "PUBLISH", bytes.data(), bytes.size(),
                      static_cast<int>(kInterval.count()));
  }

  // Returns the endpoints announced with this fingerprint, and stops at two.
  std::set<std::string> search(const std::string& fingerprint) {
    czmq().zsock_send(actor_, "sb", "SUBSCRIBE", kBeaconMagic.data(), kBeaconMagic.size());
    std::set<std::string> found;
    auto deadline = steady_clock::now() + kSearchTime;
    while (found.size() < 2) {
      const auto left = std::chrono::ceil<milliseconds>(deadline - steady_clock::now()).count();
      if (left <= 0) break;
      zmq_pollitem_t item{czmq().zactor_resolve(actor_), 0, ZMQ_POLLIN, 0};
      if (zmq_poll(&item, 1, left) <= 0) continue;
      const std::string sender = receive();
      const std::optional<Announcement> heard = Announcement::parse(receive());
      if (!heard || heard->fingerprint != fingerprint) continue;
      if (found.empty()) deadline = steady_clock::now() + kSettleTime;
      found.insert(fmt::format("tcp://{}:{}", sender, heard->port));
    }
    return found;
  }

 private:
  std::string receive() {
    zframe_t* frame = czmq().zframe_recv(actor_);
    if (frame == nullptr) return {};
    std::string bytes(czmq().zframe_data(frame),
                      czmq().zframe_data(frame) + czmq().zframe_size(frame));
    czmq().zframe_destroy(&frame);
    return bytes;
  }

  zactor_t* actor_ = nullptr;
  std::string address_;
};

std::unexpected<Error> no_beacon_socket(std::uint16_t udp_port) {
  return failed(Code::kUnavailable,
                fmt::format("cannot open UDP port {} on an interface that supports broadcasts; "
                            "choose the interface with ZSYS_INTERFACE",
                            udp_port));
}

}  // namespace

Result<std::unique_ptr<Beacon>> start_beacon(const std::string& endpoint,
                                             const std::string& fingerprint,
                                             std::uint16_t udp_port) {
  const Result<Endpoint> bound = parse_listen(endpoint, true);
  if (!bound) return std::unexpected(bound.error());
  if (udp_port == 0) return failed(Code::kRejected, "the beacon port must be between 1 and 65535");
  if (!bound->remote()) {
    return failed(Code::kRejected,
                  fmt::format("a beacon cannot announce {}, which other hosts cannot reach; listen "
                              "on an address such as tcp://0.0.0.0:4600",
                              endpoint));
  }
  if (const Status& loaded = czmq().library.status(); !loaded)
    return std::unexpected(loaded.error());
  auto beacon = std::make_unique<BeaconSocket>(udp_port);
  if (beacon->address().empty()) return no_beacon_socket(udp_port);
  const std::set<std::string> reachable{"*", "0.0.0.0", "[::]", beacon->address()};
  if (!reachable.contains(bound->host)) {
    return failed(Code::kRejected,
                  fmt::format("the beacon would be sent from {}, but the coordinator listens on "
                              "{}; choose the interface with ZSYS_INTERFACE",
                              beacon->address(), bound->host));
  }
  beacon->publish(Announcement{bound->port, fingerprint}.encode());
  return std::unique_ptr<Beacon>(std::move(beacon));
}

Result<std::set<std::string>> search_beacons(const std::string& fingerprint,
                                             std::uint16_t udp_port) {
  if (const Status& loaded = czmq().library.status(); !loaded)
    return std::unexpected(loaded.error());
  BeaconSocket listener(udp_port);
  if (listener.address().empty()) return no_beacon_socket(udp_port);
  return listener.search(fingerprint);
}

}  // namespace waggle

#else

namespace waggle {

constexpr const char* kNoCzmq = "LAN discovery needs CZMQ; install it and rebuild Waggle";

Result<std::unique_ptr<Beacon>> start_beacon(const std::string&, const std::string&,
                                             std::uint16_t) {
  return failed(Code::kUnsupported, kNoCzmq);
}

Result<std::set<std::string>> search_beacons(const std::string&, std::uint16_t) {
  return failed(Code::kUnsupported, kNoCzmq);
}

}  // namespace waggle

#endif
