#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "base/time.h"
#include "protocol/messages/queries.h"

namespace waggle {

// The sender's side of an AwaitQuery, for agents and clients: it joins the pages of the answer and
// decides when the wait is over.
class AwaitProgress {
 public:
  AwaitProgress(AwaitQuery query, Instant now);

  [[nodiscard]] Instant until() const { return until_; }
  void extend_to(Instant until) { until_ = std::max(until_, until); }
  // The query to send now.
  [[nodiscard]] AwaitQuery next(Instant now) const;
  // Returns the final result, or nothing if the next query should be sent.
  [[nodiscard]] std::optional<QueryResult> take(QueryResult result, Instant now);

 private:
  AwaitQuery query_;
  Instant until_;
  std::map<std::string, Change> settled_tasks_;  // by id
};

}  // namespace waggle
