#pragma once

// `--on-change CMD` and `--on-proposal CMD`: runs a command for each change, in order and on a
// thread of its own, so that a slow command holds up nothing. Changes run strictly one at a time;
// a proposal does not wait for a slow run (runtime/agent/handler_pool.h). The change is JSON on its
// standard input (a file in memory, so a command that never reads it does no harm); its standard
// output goes to our standard error, since ours carries data, and of a proposal it is the answer.
//
// A change is finished only when its command exits with 0. Until then the command is repeated,
// with a growing pause, and later changes wait.
//
// Bound: beyond kQueueMax waiting changes or kQueueBytesMax the oldest is dropped, which is
// reported.
//
// Thread safety: one thread uses it; `wake` is called from its own threads.

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "base/json/json_document.h"
#include "ops/child.h"
#include "protocol/calls/reads.h"
#include "runtime/agent/handler_pool.h"

namespace waggle::cli {

class OnChange {
 public:
  static constexpr std::size_t kQueueMax = 4'096;
  static constexpr std::size_t kQueueBytesMax = std::size_t{64} << 20;
  static constexpr std::size_t kProposalRunsMax = 16;  // at once
  static constexpr std::size_t kAnswerBytes = 4'096;   // what is read of an answer
  enum class Of : std::uint8_t { kChange, kProposal };

  // `environment` is added to that of this process for each run.
  OnChange(std::string command, Environment environment, std::function<void()> wake,
           Of of = Of::kChange);
  ~OnChange();
  OnChange(const OnChange&) = delete;
  OnChange& operator=(const OnChange&) = delete;

  // take_received() returns `received` once the command has started.
  void add(std::string key, std::uint64_t revision, const Json& change,
           std::optional<ReceivedCommand::Item> received = {});
  [[nodiscard]] ReceivedCommand take_received();
  // The key and revision of each change that has finished since the last call.
  [[nodiscard]] std::vector<std::pair<Key, Revision>> take_handled();
  // True if add() would drop no change to make room for any one record.
  [[nodiscard]] bool has_room();
  // The answer for this key is no longer needed, so its run is killed if another needs the place.
  void retire(const std::string& key);
  // What is worth telling since the last call: runs that failed, changes that were dropped.
  [[nodiscard]] std::vector<Json> take_reports();
  // What the runs that went well printed since the last call, by key. Only of proposals.
  [[nodiscard]] std::vector<std::pair<std::string, std::string>> take_answers();
  // Nothing waits and nothing runs.
  [[nodiscard]] bool idle();
  // Ends a running command (TERM, a second later KILL) and gives up what waits. Gives its number.
  std::size_t stop();

 private:
  struct Waiting {
    std::string key;
    std::uint64_t revision = 0;
    std::string input;
    std::optional<ReceivedCommand::Item> received;
  };
  struct Child {
    std::string key;
    bool retired = false;
  };
  void kill_retired_if_full();
  void signal_children(int signal);
  void run_until_finished(const Waiting& change);
  // Returns true if the command has exited with 0.
  bool run(const Waiting& change);
  // Starts the command. -1: could not be.
  pid_t spawn(const Waiting& change, int answer);
  [[nodiscard]] std::string event(std::string_view what) const;
  void report(Json event);

  const std::string command_;
  const Environment environment_;
  const std::function<void()> wake_;
  const Of of_;

  std::mutex mutex_;
  std::condition_variable stop_requested_;
  // Guarded by mutex_:
  std::vector<Json> reports_;
  ReceivedCommand received_;
  std::vector<std::pair<Key, Revision>> handled_;
  std::vector<std::pair<std::string, std::string>> answers_;
  std::uint64_t dropped_ = 0;         // since the last report
  std::map<pid_t, Child> children_;   // running, not yet reaped
  std::size_t unfinished_ = 0;        // changes that wait or run
  std::size_t unfinished_bytes_ = 0;  // of those, and of any that were dropped
  bool stopping_ = false;

  HandlerPool runs_;
};

}  // namespace waggle::cli
