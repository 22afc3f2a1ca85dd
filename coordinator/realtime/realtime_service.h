#pragma once

// Serves a swarm's real-time categories. They live in memory, and their packets leave through
// Core::express(), so they do not wait for the journal.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/claims.h"
#include "coordinator/admission/access_control.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::realtime {
class Category;
}

namespace waggle::coord {

class RealtimeService final : public SwarmService {
 public:
  RealtimeService(StepContext& step, AccessControl& access, const Claims& claims);
  ~RealtimeService() override;

  void on_packet(const Session& session, const RealtimePacket& message);
  void express(Instant now, ExpressActions& actions);

  void sweep() override;
  void on_clear() override;

 private:
  [[nodiscard]] Result<realtime::Category*> open(const Session& session, const std::string& name);
  [[nodiscard]] Instant since_start(Instant instant) const;

  StepContext& step_;
  AccessControl& access_;
  const Claims& claims_;
  std::map<std::string, std::unique_ptr<realtime::Category>> categories_;
  std::vector<Send> refusals_;
  Instant active_until_;
};

}  // namespace waggle::coord
