#pragma once

// Constructs and connects the components of one swarm. Each depends only on those above it, and
// none refers back to the Swarm.
//
// To add a service, derive it from SwarmService, make it a member, list it in `services`
// (swarm.cc), and route its messages in router.cc.

#include <vector>

#include "coordinator/admission/view_history.h"
#include "coordinator/claims/claim_service.h"
#include "coordinator/claims/claimants.h"
#include "coordinator/mail/mail_service.h"
#include "coordinator/offers/early_decisions.h"
#include "coordinator/offers/last_offers.h"
#include "coordinator/presence/presence_service.h"
#include "coordinator/proposals/proposal_service.h"
#include "coordinator/realtime/realtime_service.h"
#include "coordinator/rounds/round_committer.h"
#include "coordinator/rounds/round_journal.h"
#include "coordinator/schedules/schedule_service.h"
#include "coordinator/services/activity.h"
#include "coordinator/services/ephemeral_service.h"
#include "coordinator/services/key_expiry.h"
#include "coordinator/services/lost_agents.h"
#include "coordinator/services/publisher.h"
#include "coordinator/services/restores.h"
#include "coordinator/services/retention.h"
#include "coordinator/services/subscription_service.h"
#include "coordinator/services/tree_service.h"
#include "coordinator/services/wait_service.h"
#include "coordinator/tasks/task_service.h"
#include "coordinator/values/value_service.h"
#include "coordinator/writes/write_pipeline.h"

namespace waggle::coord {

struct Swarm {
  Swarm(StepContext& step, AccessControl& access, SwarmRow row);

  // Calls a hook on every service, for example notify(&SwarmService::tick).
  template <typename Hook, typename... Args>
  void notify(Hook hook, const Args&... args) const {
    for (SwarmService* service : services) (service->*hook)(args...);
  }
  // Applies what a migration or a restore has left to do, and rebuilds the services' state.
  void restore();
  // Stores and broadcasts what the current group changed.
  void finish_group();
  // Keeps SwarmRow::public_through up to date.
  void note_if_public();

  std::vector<SwarmService*> services;  // in the order in which hooks run
  // SwarmMap maintains these two.
  bool touched = false;
  Instant wake = Instant::never();

  Ledger ledger;
  Members members;
  SpentOffers spent_offers;
  EarlyDecisions early_decisions;
  LastOffers last_offers{ledger.tables()};
  WriteJobs jobs;
  ReadFilter filter;
  ViewHistory views{ledger};
  Publisher publisher;
  PresenceService presence;
  ClaimService claims;
  RealtimeService realtime;
  CommitGate gate;
  WriteRules rules;
  Restores restores;
  ResendGuard resends;
  RemoteOutboxes outboxes;
  TaskTable tasks;
  TaskService task_service;
  ScheduleService schedules;
  ProposalRules proposal_rules;
  ProposalService proposals;
  MailService mail;
  WaitService waits;
  ConflictService conflicts;
  ValueService values;
  EphemeralService ephemeral;
  SubscriptionService subscriptions;
  Retention retention;
  KeyExpiry expiry;
  TreeService trees;
  AncestorLoader ancestors;
  KeyWriter key_writer;
  DryRuns dry_runs;
  WritePipeline writes;
  RoundCommitter committer;
  RoundJournal journal;
  LostAgents lost_agents;
  Claimants claimants;
  Activity activity;
};

}  // namespace waggle::coord
