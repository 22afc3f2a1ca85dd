#pragma once

// Actions for which the host reads the coordinator's store.

#include <memory>

#include "protocol/event.h"
#include "protocol/messages/queries.h"
#include "protocol/queries/history.h"

namespace waggle {

// Coordinator -> one peer: the answer to a question that only the store can answer. The host reads
// the receipts and fills them in.
struct SendReceipts {
  static constexpr SendKind kKind{8};
  PeerId peer;
  std::shared_ptr<const QueryResult> result;
  std::shared_ptr<const ReceiptScan> scan;
};
// The host completes `result` from the store's operation log and sends it.
struct SendHistory {
  static constexpr SendKind kKind{11};
  PeerId peer;
  std::shared_ptr<const QueryResult> result;
  std::shared_ptr<const HistoryRead> read;
};
// The host sends with_values() of the message; see protocol/values/value_answers.h.
struct SendValues {
  static constexpr SendKind kKind{13};
  PeerId peer;
  SwarmId swarm;
  MessagePtr message;
  Packing compression = Packing::kNone;
};
// The host runs an AncestorQuery on the store's operation log and steps an AncestorLoaded.
struct LoadAncestor {
  static constexpr SendKind kKind{12};
  std::shared_ptr<const HistoryRead> read;
};

}  // namespace waggle
