#pragma once

// Serves a swarm's real-time categories. They live in memory, and their packets leave through
// Core::express(), so they do not wait for the journal.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/swarm_service.h"
#include "features/claims/claims.h"
#include "protocol/messages/realtime.h"

namespace waggle::realtime {
class Category;
}

namespace waggle::coord {

class RealtimeService final : public SwarmService {
 public:
  RealtimeService(StepContext& step, const Ledger& ledger, AccessControl& access,
                  const Claims& claims);
  ~RealtimeService() override;

  void on_packet(const Session& session, const RealtimePacket& message);
  // Returns false if it has nothing more to do until the next packet.
  bool express(Instant now, ExpressActions& actions);
  // True if no open category has accepted an update.
  [[nodiscard]] bool unused() const;

  void restore() override;
  void sweep() override;
  void on_clear() override;

 private:
  using Categories = std::map<std::string, std::unique_ptr<realtime::Category>>;

  [[nodiscard]] Result<realtime::Category*> open(const Session& session, const std::string& name);
  // Closes the vacant category that has been idle longest. False if there is none.
  bool close_vacant();
  Categories::iterator close(Categories::iterator category);
  [[nodiscard]] Instant since_start(Instant instant) const;

  StepContext& step_;
  const Ledger& ledger_;
  AccessControl& access_;
  const Claims& claims_;
  Categories categories_;
  // New categories start above the versions of closed ones, so an old version never matches.
  std::uint64_t closed_version_ = 0;
  // Each session's last packet to a closed category. A late copy must not apply its updates again.
  std::map<SessionId, std::uint64_t> closed_packets_;
  std::vector<Send> refusals_;
  Instant active_until_;
};

}  // namespace waggle::coord
