#include "ops/ordering/footprint.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "agent/writing/write_start.h"
#include "base/glob.h"
#include "base/json/json_document.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_pattern.h"
#include "features/presence/calls.h"
#include "features/tree/calls.h"
#include "protocol/all_calls.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"

namespace waggle::cli {
namespace {

// As long as the agent core waits for a connection before it gives up a round.
constexpr Millis kRoundPatience{10'000};

void add_key_or_glob(Footprint& touched, const std::string& pattern) {
  if (is_plain_key(pattern)) {
    touched.add_key(Key(pattern));
  } else {
    touched.add_glob(pattern.starts_with(tree::kKeyPrefix) ? std::string(glob_prefix(pattern)) + '*'
                                                           : pattern);
  }
}

// A task's report commits its "writes" along with it.
void add_reported_writes(Footprint& touched, const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  if (put == nullptr || !put->bytes.contains(R"("writes")")) return;
  const Json report = parse_json(put->bytes).value_or(Json());
  const Json* const writes = report.find("writes");
  if (writes == nullptr || writes->array() == nullptr) return;
  for (const Json& write : *writes->array())
    if (const Json* key = write.find("key"); key != nullptr && key->text() != nullptr)
      touched.add_key(Key(*key->text()));
}

void describe_command(Footprint& touched, const WriteCommand& write) {
  touched.changes = true;
  touched.kind = Footprint::Kind::kWrite;
  for (const Entry& entry : write.entries) {
    touched.add_key(entry.key);
    for (const Dependency& dependency : entry.dependencies) touched.add_key(dependency.key);
    if (is_task_key(entry.key.value())) add_reported_writes(touched, entry.op);
    if (is_decision_key(entry.key.value())) touched.has_side_effects = true;
  }
}

void describe_write(Footprint& touched, const Key& key) {
  touched.add_key(key).changes = true;
  touched.kind = Footprint::Kind::kWrite;
}

void describe_command(Footprint& touched, const UpdateCommand& update) {
  describe_write(touched, update.key);
}

void describe_command(Footprint& touched, const EphemeralCommand& write) {
  describe_write(touched, write.key);
}

void describe_command(Footprint& touched, const TreeCommand& call) {
  touched.add_prefix(tree::key_prefix(call.call->tree)).changes = call.is_edit;
  for (const Dependency& dependency : call.call->dependencies) touched.add_key(dependency.key);
  if (call.is_edit) touched.kind = Footprint::Kind::kWrite;
}

void describe_command(Footprint& touched, const ReadCommand& read) {
  for (const Key& key : read.keys) touched.add_key(key);
  if (read.keys.empty()) touched.add_glob(read.glob.empty() ? "*" : read.glob);
  // A later call may be the one that commits the revision.
  if (read.at_least) touched.hold = Footprint::Hold::kUntilStarted;
}

void describe_command(Footprint& touched, const ClaimCommand& claim) {
  touched.changes = true;
  touched.skips_own_keys = true;
  if (is_path_claim(claim.pattern)) {
    touched.add_prefix(claim_key(kPathClaims).value());
    return;
  }
  add_key_or_glob(touched, claim_key(claim.pattern).value());
  // A report on any task can make the requested one ready.
  if (claim.verb == ClaimVerb::kTake && is_task_key(claim.pattern)) touched.add_prefix(kTaskKeys);
  // A plain renewal does not affect the keys, and a delay could cost the claim.
  if (claim.verb != ClaimVerb::kRenew || claim.checkpoint) add_key_or_glob(touched, claim.pattern);
}

void describe_command(Footprint& touched, const OfferCommand& offer) {
  touched.add_key(offer.key).changes = true;
  touched.kind = Footprint::Kind::kOffer;
  touched.hold = Footprint::Hold::kUntilStarted;
}

void describe_command(Footprint& touched, const SyncCommand& sync) {
  for (const Key& key : sync.keys) add_key_or_glob(touched, key.value());
  if (sync.all) touched.add_glob("*");
  touched.changes = !sync.dry_run;
  touched.route = Footprint::Route::kRound;
  touched.skips_own_keys = true;
  touched.patience = sync.timeout_millis > 0 ? Millis{sync.timeout_millis} : kRoundPatience;
  if (sync.min_offers > 0) touched.kind = Footprint::Kind::kWaitingRound;
}

void describe_command(Footprint& /*touched*/, const WithdrawCommand& /*withdrawal*/) {}

void describe_command(Footprint& touched, const AwaitCommand& wait) {
  touched.hold = Footprint::Hold::kUntilStarted;
  touched.add_prefix(wait.query.subject == AwaitSubject::kTasks ? kTaskKeys : kMailKeys);
  if (wait.query.subject == AwaitSubject::kInbox)
    touched.add_prefix(kProposalKeys).add_prefix(kVoteKeys);
}

void describe_command(Footprint& touched, const PresenceCommand& call) {
  touched.add_prefix(presence::kEntityKeys).changes = presence::writes_in(*call.call) > 0;
}

// It may drop keys from the replica that earlier calls need, and add those that later ones need.
void describe_command(Footprint& touched, const SubscriptionCommand& subscription) {
  touched.add_glob("*").changes = subscription.verb != SubscriptionCommand::Verb::kList;
  touched.kind = Footprint::Kind::kLocal;
  touched.hold = touched.changes ? Footprint::Hold::kUntilStarted : Footprint::Hold::kNever;
}

// It changes what the later writes of its keys are checked against.
void describe_command(Footprint& touched, const ReceivedCommand& received) {
  touched.kind = Footprint::Kind::kLocal;
  for (const ReceivedCommand::Item& item : received.items) {
    if (const auto* start = std::get_if<std::shared_ptr<WriteStart>>(item.note.get())) {
      for (const Entry& entry : (*start)->entries) describe_write(touched, entry.key);
    } else if (const auto* listed = std::get_if<Listed>(item.note.get())) {
      touched.add_glob(listed->scan.glob.empty() ? "*" : listed->scan.bounding_glob());
    } else if (!item.key.empty()) {
      touched.add_key(item.key);
    }
  }
  touched.changes = true;
  touched.hold = Footprint::Hold::kUntilStarted;
}

void describe_command(Footprint& touched, const CatchUpCommand& /*catch_up*/) {
  touched.add_glob("*").hold = Footprint::Hold::kNever;
}

void describe_command(Footprint& touched, const RefusedCommand& call) {
  if (!call.resend) return;
  touched.add_glob("*").changes = true;
  touched.kind = Footprint::Kind::kLocal;
}

// These touch no key.
void describe_command(Footprint& /*touched*/, const BacklogCommand& /*call*/) {}
void describe_command(Footprint& /*touched*/, const RealtimeCommand& /*call*/) {}
void describe_command(Footprint& /*touched*/, const StatusCommand& /*status*/) {}
void describe_command(Footprint& /*touched*/, const UploadFailedCommand& /*failure*/) {}
void describe_command(Footprint& /*touched*/, const ResumeCommand& /*resume*/) {}
void describe_command(Footprint& /*touched*/, const StateReplyCommand& /*reply*/) {}
void describe_command(Footprint& /*touched*/, const LeaveCommand& /*leave*/) {}

}  // namespace

Footprint& Footprint::add_key(const Key& key) {
  if (key.value().starts_with(tree::kKeyPrefix))
    if (const std::optional<tree::KeyParts> parts = tree::parse_key(key))
      return add_prefix(tree::key_prefix(parts->tree));
  keys_.push_back(key.value());
  return *this;
}

Footprint& Footprint::add_glob(std::string glob) {
  if (globs_.empty() || globs_.back() != glob) globs_.push_back(std::move(glob));
  return *this;
}

void Footprint::sort_keys() {
  if (keys_.size() > 1) std::ranges::sort(keys_);
}

bool Footprint::skips(std::string_view glob, std::string_view name) const {
  return skips_own_keys && is_own_key(name) && !is_own_key(glob);
}

bool Footprint::globs_match(const std::vector<std::string>& keys) const {
  for (const std::string& glob : globs_)
    for (const std::string& key : keys)
      if (!skips(glob, key) && glob_match(glob, key)) return true;
  return false;
}

bool Footprint::overlaps(const Footprint& other) const {
  if (other.keys_.size() < keys_.size()) return other.overlaps(*this);
  for (const std::string& key : keys_)
    if (std::ranges::binary_search(other.keys_, key)) return true;
  for (const std::string& mine : globs_)
    for (const std::string& theirs : other.globs_)
      if (!skips(mine, theirs) && !other.skips(theirs, mine) && globs_overlap(mine, theirs))
        return true;
  return globs_match(other.keys_) || other.globs_match(keys_);
}

Footprint footprint_of(const Command& command) {
  Footprint touched;
  visit_alternative([&](const auto& one) { describe_command(touched, one); }, command);
  return touched;
}

}  // namespace waggle::cli
