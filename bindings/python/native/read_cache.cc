#include "bindings/python/native/read_cache.h"

#include "protocol/calls/reads.h"
#include "protocol/calls/writes.h"
#include "protocol/values/detached.h"

namespace waggle::python {

void ReadCache::apply(const Delivery& delivery) {
  if (const auto* changed = get_if<StateChanged>(&delivery)) {
    if (changed->cleared || changed->source == ChangeSource::kSnapshot) clear();
    cursor_ = changed->to;
    store(changed->changes);
  } else if (const auto* read = get_if<ReadDone>(&delivery); read != nullptr && !read->loaded) {
    cursor_ = read->at;
    if (!read->pending) store(read->changes);
  } else if (const auto* settled = get_if<WriteSettled>(&delivery)) {
    if (settled->outcome.revision) last_write_ = settled->outcome.revision;
    // After a refusal, only a read by the agent core tells it what later positions refer to.
    if (settled->outcome.code != Code::kCommitted) clear();
  }
}

void ReadCache::store(const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    if (change.record && change.record->live() && !change.record->ephemeral &&
        stubs_in(change).empty()) {
      records_.insert_or_assign(change.key.value(), change.record);
    } else {
      records_.erase(change.key.value());
    }
  }
}

RecordPtr ReadCache::find(const std::string& key) const {
  const auto found = records_.find(key);
  return found == records_.end() || cursor_.revision < last_write_ ? nullptr : found->second;
}

}  // namespace waggle::python
