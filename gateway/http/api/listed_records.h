#pragma once

// Writes the records of a "list" or "changes" reply as text while they arrive. A JSON tree would
// take many times their size.

#include <memory>
#include <string>

#include "gateway/http/transport/message.h"
#include "ops/operation.h"

namespace waggle::gateway::http {

class ListedRecords {
 public:
  // Does nothing for another operation.
  explicit ListedRecords(Request& request);

  // Moves them into the response, whose list is empty.
  void complete(Response& response) const;

 private:
  std::shared_ptr<std::string> items_;  // the request may run on another thread
};

}  // namespace waggle::gateway::http
