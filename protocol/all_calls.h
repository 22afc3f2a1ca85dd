#pragma once

// The lists of commands and deliveries, for code that visits all of them. Include it only in source
// files.

#include "base/open_variant_list.h"
#include "protocol/calls/backlog.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/link.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/realtime.h"
#include "protocol/calls/resume.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/tree.h"
#include "protocol/calls/waits.h"
#include "protocol/calls/writes.h"
#include "protocol/sessions/interval.h"

namespace waggle {

template <>
struct Alternatives<Command>
    : AlternativeList<WriteCommand, UpdateCommand, EphemeralCommand, ClaimCommand, OfferCommand,
                      ReadCommand, SyncCommand, CatchUpCommand, StatusCommand, LeaveCommand,
                      StateReplyCommand, SubscriptionCommand, PresenceCommand, RealtimeCommand,
                      TreeCommand, ReceivedCommand, AwaitCommand, WithdrawCommand, RefusedCommand,
                      UploadFailedCommand, ResumeCommand, BacklogCommand> {};

template <>
struct Alternatives<Delivery>
    : AlternativeList<Alarm, AccessNote, WriteQueued, CommandFailed, WriteSettled, ReadDone,
                      StateChanged, CaughtUp, LinkChanged, OfferSettled, SyncDone, WritesLost,
                      DigestMismatch, StatusDone, EphemeralSettled, EphemeralChanged,
                      WriteOverruled, ClaimDone, ClaimWaits, ClaimGained, ClaimLost, StateRequested,
                      SubscriptionsListed, SubscriptionExpired, PresenceDelivery, RealtimeDelivery,
                      TreeDelivery, RecoveryStep, AwaitDone, RefusedListed, Progress, UploadWanted,
                      ResumeChanged> {};

}  // namespace waggle
