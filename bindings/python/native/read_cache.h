#pragma once

// An index of a full replica's durable records, kept current from the agent's deliveries. It lets
// a read skip the round trip to the agent's thread, and shares the records with the replica.

#include <string>
#include <unordered_map>

#include "protocol/event.h"

namespace waggle::python {

class ReadCache {
 public:
  void apply(const Delivery& delivery);
  void clear() { records_.clear(); }
  // Null means that the agent must be asked. Ignores writes that are not yet acknowledged.
  [[nodiscard]] RecordPtr find(const std::string& key) const;
  [[nodiscard]] const Cursor& cursor() const { return cursor_; }

 private:
  void store(const std::vector<Change>& changes);

  std::unordered_map<std::string, RecordPtr> records_;
  Cursor cursor_;
  Revision last_write_;  // an acknowledgement can arrive before the change itself
};

}  // namespace waggle::python
