#pragma once

// Writes the records of a "list" or "changes" reply as text while they arrive. A JSON tree would
// take many times their size.

#include <memory>
#include <string>

#include "ops/operation.h"

namespace waggle::cli {

class ListedRecords {
 public:
  ListedRecords() = default;
  // Does nothing for another operation.
  explicit ListedRecords(Request& request);

  // Moves them into the JSON text of a successful reply, whose list is empty.
  void complete(std::string& reply) const;

 private:
  std::shared_ptr<std::string> items_;  // the request may run on another thread
};

}  // namespace waggle::cli
