#pragma once

// The list of messages, for code that visits all of them. Include it only in source files.

#include "base/open_variant_list.h"
#include "protocol/messages/admin.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"
#include "protocol/messages/subscriptions.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/values.h"
#include "protocol/messages/writes.h"

namespace waggle {

template <>
struct Alternatives<Message>
    : AlternativeList<Hello, Welcome, Refused, Attached, NoSession, Fenced, Bye, AgentHeartbeat,
                      HeartbeatAck, Heartbeat, Submit, SubmitResult, StateUpdate, DeltaRequest,
                      DeltaChunk, StateRequest, StateResponse, OfferResult, SyncRequest, SyncReport,
                      Query, QueryResult, CompactRequest, CompactResult, ErrorReply, EphemeralWrite,
                      EphemeralResult, EphemeralUpdate, EphemeralRequest, EphemeralState,
                      ClaimRequest, ClaimResult, DeleteSwarmRequest, DeleteSwarmResult,
                      RelayRequest, SubscriptionPoll, SubscriptionUpdate, PresenceRequest,
                      PresenceReply, PresenceAck, RealtimePacket, Withdraw, UploadRequest,
                      UploadResult, ValueRequest, ValueResult> {};

}  // namespace waggle
