#include "ops/executor/listed_records.h"

#include <span>
#include <utility>

#include "ops/json/record_json.h"

namespace waggle::cli {

ListedRecords::ListedRecords(Request& request) {
  const Paging paging = request.operation->paging;
  if (paging != Paging::kChanges && paging != Paging::kKeys) return;
  items_ = std::make_shared<std::string>();
  request.take_records = [paging, keys_only = request.arguments.flag("keys_only"),
                          items = items_](std::span<const Change> changes) {
    if (paging == Paging::kChanges)
      append_changes(*items, changes);
    else
      append_records(*items, changes, keys_only);
    return true;
  };
}

void ListedRecords::complete(std::string& reply) const {
  if (!items_ || items_->empty()) return;
  // No other list follows that one.
  reply.insert(reply.rfind(']'), std::exchange(*items_, {}));
}

}  // namespace waggle::cli
