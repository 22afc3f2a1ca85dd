#include "coordinator/mail/mail_service.h"

#include <algorithm>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/hash.h"
#include "features/mail/limits.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

// Each forwarded message takes a commit. The next sweep continues with the rest.
constexpr std::size_t kForwardedPerStep = 1'024;
constexpr std::size_t kNamedIdsMax = 10;
constexpr std::size_t kNamedSkippedMax = 1'000;

AgentId named_agent(const Session& session, const AgentId& name) {
  return name.empty() || name.value() == kOwnName ? actor_of(session) : name;
}

std::string impersonation_text(const Session& session, const AgentId& agent) {
  return fmt::format("'{}' may not act as '{}'", actor_of(session).value(), agent.value());
}

std::string private_mailbox_text(const Session& session, const AgentId& agent) {
  return fmt::format("'{}' may not open the mailbox of '{}'", actor_of(session).value(),
                     agent.value());
}

std::string directory_full_text() {
  return fmt::format(
      "{} agents have a profile or mail, which is the limit; remove some with `waggle agent rm`",
      limits::kMailboxes);
}

std::string message_fingerprint(const StoredMessage& message, const std::string& body) {
  CanonicalBytes bytes(body.size() + 128);
  bytes.text(message.from.value());
  bytes.text(message.reply_to);
  bytes.text(body);
  return to_hex(bytes.hash().low);
}

// For a forwarded message whose id is taken by another one.
std::string substitute_id(const AgentId& instance, const std::string& id) {
  CanonicalBytes bytes(256);
  bytes.text(instance.value());
  bytes.text(id);
  return to_hex(bytes.hash().low);
}

}  // namespace

MailService::MailService(StepContext& step, Ledger& ledger, Members& members, AccessControl& access)
    : step_(step), ledger_(ledger), members_(members), access_(access), mailboxes_(step, ledger) {
  members_.set_has_mail([this](const AgentId& agent) { return mailboxes_.all().contains(agent); });
}

Outcome MailService::apply(const Session& session, const Mutation& mutation, const Author& author) {
  const Entry& entry = mutation.entries.front();
  if (is_profile_key(entry.key.value()))
    return std::holds_alternative<DeleteOp>(entry.op) ? forget(session, entry, author)
                                                      : describe(session, entry, author);
  mailboxes_.expire();
  return std::holds_alternative<SetRemoveOp>(entry.op) ? acknowledge(session, mutation, author)
                                                       : send(session, mutation, author);
}

// ---- sending -----------------------------------------------------------------------------------

Outcome MailService::send(const Session& session, const Mutation& mutation, const Author& author) {
  const Entry& entry = mutation.entries.front();
  Result<Envelope> envelope = read_envelope(entry);
  if (!envelope)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid, envelope.error().text);
  if (const std::size_t limit = step_.options().limits.small_value_bytes();
      body_of(entry).size() > limit)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kTooLarge,
                           fmt::format("the message has {} bytes; the limit is {} "
                                       "(limits.value_bytes)",
                                       body_of(entry).size(), limit));
  StoredMessage message{envelope->id, named_agent(session, envelope->from), envelope->reply_to};
  if (!may_act_as(session, message.from)) {
    std::string text = impersonation_text(session, message.from);
    access_.audit_denial(session, Act::kWrite, entry.key.value(), text);
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, std::move(text));
  }
  if (envelope->ttl_millis > 0)
    message.expires_wall_millis =
        std::min(static_cast<std::int64_t>(mutation.hlc.millis()), step_.wall_millis()) +
        envelope->ttl_millis;
  message.sent_earlier = ledger_.is_of_earlier_epoch(mutation);
  message.broadcast = envelope->to.value() == kAllMembers;
  message.fingerprint = message_fingerprint(message, body_of(entry));
  if (message.broadcast) return broadcast(session, mutation, envelope->capability, message, author);

  AgentId to = std::move(envelope->to);
  if (to.value() == kOriginalSender) {
    const Key asked = message_key(message.from, message.reply_to);
    const RecordPtr original =
        may_open_mailbox(session, message.from) ? ledger_.find(asked) : nullptr;
    to = original ? stored_message(asked, *original).from : AgentId();
    if (to.empty())
      return ledger_.refusal(entry.key, Code::kRejected, Reason::kUnknownRecipient,
                             fmt::format("the mailbox of '{}' has no message '{}', or no longer "
                                         "knows its sender; name the recipient",
                                         message.from.value(), message.reply_to));
  }
  if (std::optional<Outcome> outcome = check_delivery(session, mutation, to, message))
    return *std::move(outcome);
  if (std::optional<Outcome> full = mailboxes_.check_room(entry, 1)) return *std::move(full);
  members_.note_active(message.from);
  ledger_.commit({mailboxes_.deliver(to, body_of(entry), message)}, author);
  Outcome outcome = ledger_.committed();
  if (!members_.has_left(to)) return outcome;
  // It passes through the instance's mailbox, which keeps the order and recognizes repetitions.
  forward(to);
  report_delivery(
      outcome, 1,
      fmt::format("'{}' has left, so it goes to '{}'", to.value(), owner_of_instance(to).value()));
  return outcome;
}

Outcome MailService::broadcast(const Session& session, const Mutation& mutation,
                               const std::string& capability, const StoredMessage& message,
                               const Author& author) {
  const Entry& entry = mutation.entries.front();
  std::vector<AgentId> audience = members_.audience(capability);
  std::erase(audience, message.from);
  if (audience.empty() && !capability.empty())
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kUnknownRecipient,
                           fmt::format("no other agent has the capability '{}'; agents declare "
                                       "theirs with `waggle agent describe`",
                                       capability));
  if (audience.size() > limits::kBroadcastRecipients)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kTooMany,
                           fmt::format("the message has {} recipients and the limit is {}; write a "
                                       "key that they watch, or send it to a capability",
                                       audience.size(), limits::kBroadcastRecipients));
  if (audience.size() * body_of(entry).size() > limits::kBroadcastBytes)
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kTooLarge,
                           fmt::format("{} copies of the message exceed {} bytes; store it under a "
                                       "key and send its name",
                                       audience.size(), limits::kBroadcastBytes));
  std::vector<AgentId> recipients;
  std::size_t repeated = 0;
  std::vector<std::string> skipped;
  Outcome last_refusal;
  for (AgentId& agent : audience) {
    std::optional<Outcome> outcome =
        check_delivery(session, mutation, agent, message, recipients.size());
    if (!outcome) {
      recipients.push_back(std::move(agent));
    } else if (outcome->code == Code::kCommitted) {
      ++repeated;
    } else {
      skipped.push_back(fmt::format("'{}' ({})", agent.value(), to_text(outcome->reason)));
      last_refusal = *std::move(outcome);
    }
  }
  if (!skipped.empty() && skipped.size() == audience.size()) return last_refusal;
  if (const std::size_t all = skipped.size(); all > kNamedSkippedMax) {
    skipped.resize(kNamedSkippedMax);
    skipped.push_back(fmt::format("and {} more", all - kNamedSkippedMax));
  }

  if (!recipients.empty()) {
    if (std::optional<Outcome> full = mailboxes_.check_room(entry, recipients.size()))
      return *std::move(full);
    members_.note_active(message.from);
  }
  // The commits of one mutation become durable together.
  const std::size_t per_commit = std::clamp<std::size_t>(
      Mailboxes::kPageBytes / (body_of(entry).size() + 1), 1, Ledger::kChangesPerChunk);
  std::vector<Change> changes;
  for (const AgentId& agent : recipients) {
    if (changes.size() == per_commit) ledger_.commit_for_session(std::exchange(changes, {}));
    changes.push_back(mailboxes_.deliver(agent, body_of(entry), message));
  }
  if (!changes.empty()) ledger_.commit(std::move(changes), author);
  Outcome outcome = recipients.empty() ? ledger_.unchanged() : ledger_.committed();
  report_delivery(
      outcome, recipients.size() + repeated,
      skipped.empty() ? "" : fmt::format("not delivered to {}", fmt::join(skipped, ", ")));
  return outcome;
}

bool MailService::is_known_writer(const AgentId& agent) const {
  const RecordPtr profile = ledger_.find(profile_key(agent));
  return (!profile || profile->live()) && !ledger_.writers().through(agent).empty();
}

bool MailService::find_recipient(const AgentId& agent) {
  return members_.knows(agent) || (is_known_writer(agent) && members_.note(agent));
}

Outcome MailService::unknown_recipient(const Entry& entry, const AgentId& agent) const {
  return ledger_.refusal(entry.key, Code::kRejected, Reason::kUnknownRecipient,
                         fmt::format("there is no agent '{}' in swarm '{}'; an agent gets a "
                                     "mailbox when it joins, describes itself or receives",
                                     agent.value(), ledger_.id().value()));
}

std::optional<Outcome> MailService::check_delivery(const Session& session, const Mutation& mutation,
                                                   const AgentId& to, const StoredMessage& message,
                                                   std::size_t earlier_copies) {
  const Entry& entry = mutation.entries.front();
  const Key key = message_key(to, message.id);
  if (Violation text = access_.check(session, Act::kWrite, key.value()))
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (to == message.from ? !members_.note_active(to) : !find_recipient(to))
    return unknown_recipient(entry, to);
  if (const RecordPtr earlier = ledger_.find(key)) {
    const StoredMessage stored = stored_message(key, *earlier);
    if (stored.fingerprint == message.fingerprint || (stored.marked && mutation.was_lost())) {
      Outcome outcome = ledger_.unchanged();
      report_delivery(outcome, 1, "this message was sent before");
      return outcome;
    }
    if (stored.marked)
      return ledger_.refusal(entry.key, Code::kConflict, Reason::kInvalid,
                             fmt::format("'{}' has acknowledged a message with the id '{}' before "
                                         "a restore; if this is another one, choose a different id",
                                         to.value(), message.id));
    // A late reply, acknowledgement or retry must not be taken for one of the new message. Only the
    // sender of a message that was discarded may use its id again.
    if (!stored.fingerprint.empty() || (!stored.from.empty() && stored.from != message.from))
      return ledger_.refusal(
          entry.key, Code::kConflict, Reason::kInvalid,
          fmt::format("'{}' has received another message with the id '{}'; choose a "
                      "different id",
                      to.value(), message.id));
  }
  if (message.expires_wall_millis != 0 && message.expires_wall_millis <= step_.wall_millis())
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kExpired,
                           fmt::format("the message expired {} ms before it could be delivered",
                                       step_.wall_millis() - message.expires_wall_millis));
  if (!members_.has_left(to) || !mailboxes_.has_room(to, body_of(entry).size()))
    return mailboxes_.check_mailbox(entry, to, members_.is_present(to), earlier_copies);
  const AgentId owner = owner_of_instance(to);
  if (find_recipient(owner))
    return mailboxes_.check_mailbox(entry, owner, members_.is_present(owner), earlier_copies);
  return ledger_.refusal(entry.key, Code::kRejected, Reason::kUnknownRecipient,
                         fmt::format("'{}' has left, and there is no agent '{}' to take its "
                                     "messages",
                                     to.value(), owner.value()));
}

// ---- instances that have left ------------------------------------------------------------------

void MailService::forward(const AgentId& instance) {
  const AgentId owner = owner_of_instance(instance);
  if (!mailboxes_.all().contains(instance) || !members_.has_left(instance) || !step_.writable() ||
      !find_recipient(owner))
    return;
  for (std::size_t moved = 0; moved < kForwardedPerStep && mailboxes_.all().contains(instance);
       ++moved) {
    const Key key = message_key(instance, mailboxes_.all().at(instance).ids.begin()->second);
    const RecordPtr record = ledger_.find(key);
    StoredMessage message = stored_message(key, *record);
    const Key target = message_key(owner, message.id);
    const RecordPtr earlier = ledger_.find(target);
    const StoredMessage there = earlier ? stored_message(target, *earlier) : StoredMessage();
    // The agent needs neither a second copy of a broadcast nor one that it sent itself.
    const bool redundant =
        (earlier && (there.fingerprint == message.fingerprint || there.marked)) ||
        (message.broadcast && message.from == owner);
    if (!redundant && !mailboxes_.has_room(owner, size_of(*record->value))) return;
    std::vector<Change> changes = {mailboxes_.remove(key, *record, true)};
    if (!redundant) {
      while (ledger_.find(message_key(owner, message.id)))
        message.id = substitute_id(instance, message.id);
      message.sent_to = instance;
      changes.push_back(mailboxes_.deliver(owner, register_of(record.get())->bytes, message));
    }
    ledger_.commit(std::move(changes));
  }
}

std::optional<Key> MailService::forwarded_copy(const AgentId& instance,
                                               const std::string& id) const {
  if (!is_instance(instance)) return std::nullopt;
  for (const std::string& name : {id, substitute_id(instance, id)}) {
    Key key = message_key(owner_of_instance(instance), name);
    const RecordPtr copy = ledger_.find(key);
    if (copy && copy->live() && stored_message(key, *copy).sent_to == instance) return key;
  }
  return std::nullopt;
}

// ---- receiving ---------------------------------------------------------------------------------

Result<AgentId> MailService::open(const Session& session, const AwaitQuery& query) {
  AgentId agent = named_agent(session, query.mailbox);
  if (Status valid = check_mailbox_name(agent); !valid) return std::unexpected(valid.error());
  if (!may_open_mailbox(session, agent)) {
    std::string text = private_mailbox_text(session, agent);
    access_.audit_denial(session, Act::kRead, mailbox_key(agent).value(), text);
    return failed(Code::kDenied, std::move(text));
  }
  mailboxes_.expire();
  if (query.subject != AwaitSubject::kMessages || session.role == Role::kObserver) return agent;
  if (session.role == Role::kClient ? !members_.note_receiver(agent) : !members_.note(agent))
    return failed(Code::kRejected, directory_full_text());
  return agent;
}

Outcome MailService::acknowledge(const Session& session, const Mutation& mutation,
                                 const Author& author) {
  const Entry& entry = mutation.entries.front();
  const MailAddress address = address_of(entry.key);
  const AgentId agent = named_agent(session, address.agent);
  const std::vector<std::string>& ids = std::get<SetRemoveOp>(entry.op).elements;
  if (const Result<Entry> valid = ack_entry(agent, ids); !valid || !address.id.empty())
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid,
                           valid ? "a message is not a set" : valid.error().text);
  Violation denial;
  if (!may_open_mailbox(session, agent)) {
    denial = private_mailbox_text(session, agent);
    access_.audit_denial(session, Act::kWrite, entry.key.value(), *denial);
  } else if (!same_owner(actor_of(session), agent)) {
    denial = access_.check_pattern(session, Act::kWrite, message_key(agent, "*").value());
  }
  if (denial)
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(denial));

  // A tombstone makes a repeated acknowledgement succeed.
  std::set<Key> keys;
  std::vector<std::string_view> unknown;
  std::vector<Change> changes;
  for (const std::string& id : ids) {
    const Key key = message_key(agent, id);
    const RecordPtr record = ledger_.find(key);
    if (record && record->live()) {
      // A mark does not apply to another message that was given this id after the restore.
      if (!mutation.was_lost() || record->version <= mutation.resends->revision ||
          stored_message(key, *record).sent_earlier)
        keys.insert(key);
    } else if (const std::optional<Key> copy = forwarded_copy(agent, id)) {
      keys.insert(*copy);
    } else if (!record && mutation.was_lost()) {
      // The message was lost too, and its sender may send it again.
      changes.push_back(
          {key, ledger_.system_record(std::nullopt,
                                      to_metadata({.id = {}, .from = {}, .marked = true}))});
    } else if (!record) {
      unknown.push_back(id);
    }
  }
  for (const Key& key : keys) changes.push_back(mailboxes_.remove(key, *ledger_.find(key), true));
  step_.count("messages_acknowledged", keys.size());
  if (unknown.empty()) {
    if (changes.empty()) return ledger_.unchanged();
    ledger_.commit(std::move(changes), author);
    return ledger_.committed();
  }
  // One wrong id must not cause the handled messages to be delivered again.
  if (!keys.empty()) ledger_.commit_for_session(std::move(changes));
  const std::size_t named = std::min(unknown.size(), kNamedIdsMax);
  Outcome outcome = ledger_.refusal(
      entry.key, Code::kRejected, Reason::kInvalid,
      fmt::format("the mailbox of '{}' has no message {}{}{}", agent.value(),
                  fmt::join(std::span(unknown).first(named), ", "),
                  named < unknown.size() ? fmt::format(" and {} more", unknown.size() - named) : "",
                  unknown.size() < ids.size() ? "; the others are acknowledged" : ""));
  outcome.changed = !keys.empty();
  return outcome;
}

// ---- profiles ----------------------------------------------------------------------------------

Outcome MailService::describe(const Session& session, const Entry& entry, const Author& author) {
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  const AgentId agent = named_agent(session, address_of(entry.key).agent);
  const auto* put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr || put->type != ValueType::kRegister || !address_of(entry.key).id.empty())
    return refused(
        Code::kRejected, Reason::kReserved,
        fmt::format("keys that begin with '{}' are reserved; use `waggle agent describe`",
                    kProfileKeys));
  if (is_reserved_agent(agent) || !check_mailbox_name(agent))
    return refused(Code::kRejected, Reason::kInvalid,
                   "a profile needs the name of an agent; give it with --as");
  const Key key = profile_key(agent);
  if (Violation text = may_act_as(session, agent) ? access_.check(session, Act::kWrite, key.value())
                                                  : impersonation_text(session, agent))
    return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
  const RecordPtr before = ledger_.find(key);
  Profile profile = profile_of(before.get()).value_or(Profile{});
  if (Status valid = update_profile(profile, put->bytes); !valid)
    return refused(Code::kRejected, Reason::kInvalid, std::move(valid.error().text));
  Register value{ContentType::kJson, to_json(profile)};
  if (value == register_of(before.get())) return ledger_.unchanged();
  if (!members_.note_active(agent))
    return refused(Code::kRejected, Reason::kTooMany, directory_full_text());
  members_.set_capabilities(agent, std::move(profile.capabilities));
  ledger_.commit({{key, ledger_.system_record(std::move(value), {})}}, author);
  return ledger_.committed();
}

Outcome MailService::forget(const Session& session, const Entry& entry, const Author& author) {
  const AgentId agent = named_agent(session, address_of(entry.key).agent);
  const Key key = profile_key(agent);
  Violation denial;
  if (!may_open_mailbox(session, agent) && !overrides_owner(session, key.value()))
    denial = fmt::format(
        "only '{}' itself can remove its profile and mailbox, or a command without a key, or an "
        "agent that an access rule allows to administer '{}'",
        agent.value(), key.value());
  if (!denial && !session.rights->allows(Act::kAdminister, key.value()))
    denial = access_.check(session, Act::kWrite, key.value());
  if (denial)
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kNotAllowed, *std::move(denial));
  std::vector<AgentId> removed = members_.with_instances(agent);
  if ((removed.empty() && !is_known_writer(agent)) || !address_of(entry.key).id.empty())
    return ledger_.unchanged();

  std::vector<Key> messages;
  for (const AgentId& one : removed)
    if (const auto found = mailboxes_.all().find(one); found != mailboxes_.all().end())
      for (const auto& [version, id] : found->second.ids) messages.push_back(message_key(one, id));
  mailboxes_.discard(messages);
  for (const AgentId& one : removed) members_.forget(one);
  std::erase(removed, agent);
  ledger_.commit_in_chunks(removed, [this](const AgentId& instance) {
    return Change{profile_key(instance), ledger_.system_record(std::nullopt, {})};
  });
  ledger_.commit({{key, ledger_.system_record(std::nullopt, {})}}, author);
  Outcome outcome = ledger_.committed();
  if (!messages.empty())
    outcome.text = fmt::format("unacknowledged messages deleted: {}", messages.size());
  return outcome;
}

// ---- hooks -------------------------------------------------------------------------------------

void MailService::restore() {
  for (const std::string_view prefix : {kMailKeys, kProfileKeys}) {
    for (const Key& key : ledger_.state().keys_after(prefix, {}, SIZE_MAX)) {
      const RecordPtr record = ledger_.find(key);
      if (!record->live()) continue;
      const MailAddress address = address_of(key);
      if (prefix == kProfileKeys) {
        if (std::optional<Profile> profile = profile_of(record.get()))
          members_.set_capabilities(address.agent, std::move(profile->capabilities));
      } else if (!address.id.empty()) {
        mailboxes_.restore(key, *record);
      }
    }
  }
  mailboxes_.restore_deliveries();
}

void MailService::sweep() {
  mailboxes_.expire();
  // A copy, because forwarding empties mailboxes.
  for (const AgentId& instance : std::set(mailboxes_.instances())) forward(instance);
}

void MailService::on_session_ended(const Session& ended, const Session* /*successor*/) {
  forward(ended.agent);
}

}  // namespace waggle::coord
