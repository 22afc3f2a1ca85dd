#pragma once

// The list of sends, for code that visits all of them. Include it only in source files.

#include "base/open_variant_list.h"
#include "protocol/event.h"
#include "protocol/storage/store_reads.h"

namespace waggle {

template <>
struct Alternatives<Send>
    : AlternativeList<SendTo, Broadcast, OpenChannel, DropPeer, SendUp, JoinChannel, LeaveChannel,
                      Redial, SendReceipts, IgnorePeer, CloseChannel, SendHistory, LoadAncestor,
                      SendValues> {};

}  // namespace waggle
