#pragma once

// Collects an agent's warnings. Declare it before the agent.

#include <string>
#include <string_view>

#include "base/mutex.h"
#include "tests/cpp/scratch.h"

namespace waggle::test {

class WarningLog {
 public:
  AgentEvents events(AgentEvents others = {}) {
    others.on_warning = [this](const std::string& warning) {
      const MutexLock lock(mutex_);
      text_ += warning + '\n';
    };
    return others;
  }
  std::string text() {
    const MutexLock lock(mutex_);
    return text_;
  }
  bool gets(std::string_view part) {
    return eventually([&] { return text().contains(part); });
  }

 private:
  Mutex mutex_;
  std::string text_ WAGGLE_GUARDED_BY(mutex_);
};

// A needless wait in its destructor hangs the test.
inline AgentConfig patient_member(const StateSynchronizer& hive, std::string id) {
  AgentConfig config = member(hive, std::move(id));
  config.drain_timeout = std::chrono::milliseconds::max();
  return config;
}

}  // namespace waggle::test
