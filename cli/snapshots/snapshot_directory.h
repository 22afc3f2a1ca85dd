#pragma once

// The files of scheduled snapshots, named waggle-TIME-SERIES.wsnap. A series is one epoch of a
// coordinator, or one cluster. Snapshots of other series are never deleted, so a server that starts
// on an empty disk cannot rotate out the backups of its predecessor.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/status.h"

namespace waggle::cli {

class SnapshotDirectory {
 public:
  // Paths by Unix time in seconds, newest first.
  using Files = std::map<std::int64_t, std::string, std::greater<>>;

  SnapshotDirectory(std::string path, std::string series)
      : path_(std::move(path)), series_(std::move(series)) {}

  [[nodiscard]] std::string path_for(std::int64_t seconds) const;
  // The snapshots of this series. Creates the directory if its parent exists.
  [[nodiscard]] Result<Files> list() const;
  // The log for the erasures of that day; see memory/snapshot/erasures.h.
  [[nodiscard]] std::string erasure_log(std::int64_t seconds) const;
  // Deletes the logs that are older than the snapshots of every series.
  [[nodiscard]] Status delete_old_erasure_logs() const;
  // Deletes what killed writers left behind, and runs `work` as the directory's only writer. Does
  // nothing while another process writes there.
  [[nodiscard]] Status try_exclusively(const std::function<Status()>& work) const;
  // Runs `work` beside a writer that does not finish. Does nothing while another process does so.
  [[nodiscard]] Status try_as_substitute(const std::function<Status()>& work) const;

 private:
  [[nodiscard]] Status for_each_name(const std::function<void(const std::string&)>& visit) const;

  const std::string path_;
  const std::string series_;
};

}  // namespace waggle::cli
