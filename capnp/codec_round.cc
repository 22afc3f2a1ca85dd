// Rounds.

#include "base/limits.h"
#include "capnp/codec.h"
#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

void write_asked(wire::AskedKey::Builder to, const AskedKey& asked) {
  to.setKey(text_of(asked.key));
  to.setVersion(asked.version.value());
  write_hash(to.getContent(), asked.content);
}

AskedKey read_asked(wire::AskedKey::Reader from) {
  return {.key = read_key(from.getKey()),
          .version = read_revision(from.getVersion()),
          .content = read_hash(from.getContent())};
}

void write_answer(wire::Answer::Builder to, const Answer& answer) {
  to.setKey(text_of(answer.key));
  to.setKind(number_of(answer.kind));
  if (answer.kind != AnswerKind::kOffer) return;
  to.setContent(number_of(answer.offer.value.content));
  to.setBasedOn(answer.offer.based_on.value());
  to.setHlc(answer.offer.hlc.bits);
  to.setBytes(data_of(answer.offer.value.bytes));
  const OfferHints& hints = answer.offer.hints;
  if (hints.crdt) to.setCrdt(number_of(*hints.crdt));
  to.setTotal(number_of(hints.total));
  to.setTimestamped(hints.timestamp.has_value());
  to.setTimestamp(hints.timestamp.value_or(Hlc{}).bits);
  write_list(hints.clock, [&](unsigned size) { return to.initClock(size); }, write);
  const OfferBasis& basis = answer.offer.basis;
  to.setBaseSource(std::to_underlying(basis.source));
  if (basis == OfferBasis{basis.source} && answer.offer.serial == Hlc{}) return;
  wire::OfferBasis::Builder more = to.initBasis();
  more.setAbsentAt(basis.absent_at.value());
  more.setIncarnation(basis.own.incarnation.value());
  more.setSeq(basis.own.seq.value());
  more.setSince(basis.since.bits);
  more.setSinceHead(basis.since_head.value());
  more.setLastWrite(basis.last_write.value());
  more.setCreates(basis.creates);
  more.setPutSince(basis.put_since);
  more.setSerial(answer.offer.serial.bits);
}

OfferBasis read_offer_basis(wire::Answer::Reader from) {
  if (from.getBaseSource() > std::to_underlying(OfferBasis::Source::kExplicit))
    refuse(fmt::format("base source: unknown value {}", from.getBaseSource()));
  OfferBasis basis{static_cast<OfferBasis::Source>(from.getBaseSource())};
  if (!from.hasBasis()) return basis;
  const wire::OfferBasis::Reader more = from.getBasis();
  basis.absent_at = read_revision(more.getAbsentAt());
  basis.own = {Incarnation(more.getIncarnation()), Seq(more.getSeq())};
  basis.since = {more.getSince()};
  basis.since_head = read_revision(more.getSinceHead());
  basis.last_write = Seq(more.getLastWrite());
  basis.creates = more.getCreates();
  basis.put_since = more.getPutSince();
  return basis;
}

Answer read_answer(wire::Answer::Reader from) {
  Answer answer{
      .key = read_key(from.getKey()), .kind = read_enum<AnswerKind>(from.getKind()), .offer = {}};
  if (answer.kind == AnswerKind::kOffer)
    answer.offer = {
        .value = {read_enum<ContentType>(from.getContent()), read_bytes(from.getBytes())},
        .based_on = read_revision(from.getBasedOn()),
        .hlc = {from.getHlc()},
        .hints = {read_optional_type(from.getCrdt()),
                  from.getTimestamped() ? std::optional(Hlc{from.getTimestamp()}) : std::nullopt,
                  read_clock(from.getClock()), read_enum<TotalKind>(from.getTotal())},
        .basis = read_offer_basis(from),
        .serial = {from.getBasis().getSerial()}};
  return answer;
}

void write_offer_outcome(wire::OfferOutcome::Builder to, const OfferOutcome& outcome) {
  to.setKey(text_of(outcome.key));
  to.setHlc(outcome.hlc.bits);
  to.setTook(outcome.took);
  to.setVersion(outcome.version.value());
  to.setReason(number_of(outcome.reason));
  write_text(to, outcome.text);
  to.setFate(number_of(outcome.fate));
}

OfferOutcome read_offer_outcome(wire::OfferOutcome::Reader from) {
  return {.key = read_key(from.getKey()),
          .hlc = {from.getHlc()},
          .took = from.getTook(),
          .version = read_revision(from.getVersion()),
          .reason = read_enum<Reason>(from.getReason()),
          .text = read_text(from.getText(), "text"),
          .fate = read_enum<OfferFate>(from.getFate())};
}

void write_delta(wire::AnswerDelta::Builder to, const AnswerDelta& delta) {
  to.setScope(delta.scope);
  write_hash(to.getBase(), delta.base);
  write_hash(to.getDigest(), delta.digest);
  write_texts(delta.removed, [&](unsigned size) { return to.initRemoved(size); });
  to.setPart(delta.part);
  to.setLast(delta.last);
}

AnswerDelta read_answer_delta(wire::AnswerDelta::Reader from) {
  return {.scope = from.getScope(),
          .base = read_hash(from.getBase()),
          .digest = read_hash(from.getDigest()),
          .removed = read_list(from.getRemoved(), limits::kMessageOffers, "removed keys", read_key),
          .part = from.getPart(),
          .last = from.getLast()};
}

void write_merged(wire::MergedOffers::Builder to, const MergedOffers& merged) {
  to.setFirst(merged.first);
  to.setCount(merged.count);
  to.setVersion(merged.version.value());
}

MergedOffers read_merged(wire::MergedOffers::Reader from) {
  return {from.getFirst(), from.getCount(), read_revision(from.getVersion())};
}

void write_unused(wire::UnusedOffer::Builder to, const UnusedOffer& unused) {
  to.setAgent(text_of(unused.agent));
  to.setReason(number_of(unused.reason));
  write_text(to, unused.text);
}

UnusedOffer read_unused(wire::UnusedOffer::Reader from) {
  return {read_agent(from.getAgent()), read_enum<Reason>(from.getReason()),
          read_text(from.getText(), "text")};
}

void write_report(wire::KeyReport::Builder to, const KeyReport& report) {
  to.setKey(text_of(report.key));
  to.setOutcome(number_of(report.outcome));
  if (!report.strategy.empty()) to.setStrategy(text_of(report.strategy));
  to.setVersion(report.version.value());
  if (!report.winner.empty()) to.setWinner(text_of(report.winner));
  to.setOffers(report.offers);
  to.setSame(report.same);
  to.setBehind(report.behind);
  to.setAbsent(report.absent);
  to.setDiffers(report.differs);
  to.setUnused(report.unused);
  write_list(
      report.unused_offers, [&](unsigned size) { return to.initUnusedOffers(size); }, write_unused);
  if (report.preview) write(to.initPreview(), *report.preview);
  write_text(to, report.text);
}

KeyReport read_report(wire::KeyReport::Reader from) {
  return {.key = read_key(from.getKey()),
          .outcome = read_enum<RoundOutcome>(from.getOutcome()),
          .strategy = read_text(from.getStrategy(), "strategy"),
          .version = read_revision(from.getVersion()),
          .winner = read_optional_agent(from.getWinner()),
          .offers = from.getOffers(),
          .same = from.getSame(),
          .behind = from.getBehind(),
          .absent = from.getAbsent(),
          .differs = from.getDiffers(),
          .unused = from.getUnused(),
          .unused_offers = read_list(from.getUnusedOffers(), limits::kUnusedOffersListed,
                                     "unused offers", read_unused),
          .preview = from.hasPreview() ? std::optional(read(from.getPreview())) : std::nullopt,
          .text = read_text(from.getText(), "text")};
}

std::vector<AgentId> read_agents(capnp::List<capnp::Text>::Reader list) {
  return read_list(list, limits::kListedAgents, "agents", read_agent);
}

void check_all(bool all, std::size_t keys) {
  if (all && keys > 0) refuse(fmt::format("keys: expected none beside `all`, got {}", keys));
}

}  // namespace

void write(wire::StateRequest::Builder to, const StateRequest& from) {
  to.setStart(from.start.value());
  to.setBroadcast(from.broadcast.value());
  to.setRound(from.round.value());
  to.setEpoch(from.epoch.value());
  to.setHead(from.head.value());
  write_hash(to.getDigest(), from.digest);
  to.setRemainingMillis(from.remaining_millis);
  to.setHlc(from.hlc.bits);
  to.setFull(from.full);
  to.setWaits(from.waits);
  to.setDryRun(from.dry_run);
  to.setAll(from.all);
  to.setSwarm(text_of(from.swarm));
  write_list(from.keys, [&](unsigned size) { return to.initKeys(size); }, write_asked);
  write_texts(from.patterns, [&](unsigned size) { return to.initPatterns(size); });
}

StateRequest read(wire::StateRequest::Reader from) {
  StateRequest request{
      .swarm = read_swarm(from.getSwarm()),
      .start = StartId(from.getStart()),
      .broadcast = read_broadcast(from.getBroadcast()),
      .round = RoundId(from.getRound()),
      .epoch = Epoch(from.getEpoch()),
      .head = read_revision(from.getHead()),
      .digest = read_hash(from.getDigest()),
      .all = from.getAll(),
      .keys = read_list(from.getKeys(), limits::kRoundKeys, "keys", read_asked),
      .remaining_millis = read_duration(from.getRemainingMillis(), "remaining time"),
      .patterns = read_list(from.getPatterns(), limits::kRoundKeys, "patterns", read_key),
      .hlc = {from.getHlc()},
      .full = from.getFull(),
      .waits = from.getWaits(),
      .dry_run = from.getDryRun()};
  check_all(request.all, request.keys.size());
  return request;
}

void write(wire::StateResponse::Builder to, const StateResponse& from) {
  to.setSession(from.session.value());
  to.setRound(from.round.value());
  to.setRest(number_of(from.rest));
  write_list(from.answers, [&](unsigned size) { return to.initAnswers(size); }, write_answer);
  if (from.delta) write_delta(to.initDelta(), *from.delta);
  to.setHandlerFailed(from.handler_failed);
  to.setIncomplete(from.incomplete);
}

StateResponse read(wire::StateResponse::Reader from) {
  // One answer for each asked key or, where all were asked, for each offer.
  static_assert(limits::kMessageOffers >= limits::kRoundKeys);
  return {
      .session = SessionId(from.getSession()),
      .round = RoundId(from.getRound()),
      .rest = read_enum<AnswerKind>(from.getRest()),
      .answers = read_list(from.getAnswers(), limits::kMessageOffers, "answers", read_answer),
      .delta = from.hasDelta() ? std::optional(read_answer_delta(from.getDelta())) : std::nullopt,
      .handler_failed = from.getHandlerFailed(),
      .incomplete = from.getIncomplete()};
}

void write(wire::OfferResult::Builder to, const OfferResult& from) {
  to.setSession(from.session.value());
  to.setRound(from.round.value());
  write_list(
      from.outcomes, [&](unsigned size) { return to.initOutcomes(size); }, write_offer_outcome);
  write_list(from.merged, [&](unsigned size) { return to.initMerged(size); }, write_merged);
  write_hash(to.getDigest(), from.digest);
}

OfferResult read(wire::OfferResult::Reader from) {
  return {.session = SessionId(from.getSession()),
          .round = RoundId(from.getRound()),
          .outcomes = read_list(from.getOutcomes(), limits::kMessageOffers, "offer outcomes",
                                read_offer_outcome),
          .merged = read_list(from.getMerged(), kListElements, "merged offers", read_merged),
          .digest = read_hash(from.getDigest())};
}

void write(wire::SyncRequest::Builder to, const SyncRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setTimeoutMillis(from.timeout_millis);
  if (!from.area.empty()) to.setArea(text_of(from.area));
  to.setAll(from.all);
  to.setDryRun(from.dry_run);
  to.setMinOffers(from.min_offers);
  to.setPriorityGiven(from.priority_given);
  to.setPriority(number_of(from.priority));
  write_texts(from.keys, [&](unsigned size) { return to.initKeys(size); });
}

SyncRequest read(wire::SyncRequest::Reader from) {
  SyncRequest request;
  request.session = SessionId(from.getSession());
  request.request = RequestId(from.getRequest());
  request.keys = read_list(from.getKeys(), limits::kRoundKeys, "keys", read_key);
  request.all = from.getAll();
  request.timeout_millis = read_duration(from.getTimeoutMillis(), "timeout");
  request.priority_given = from.getPriorityGiven();
  request.priority = read_enum<Priority>(from.getPriority());
  request.dry_run = from.getDryRun();
  request.area = read_text(from.getArea(), "area", limits::kClaimBytes);
  request.min_offers = from.getMinOffers();
  check_all(request.all, request.keys.size());
  return request;
}

void write(wire::SyncReport::Builder to, const SyncReport& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setRound(from.round.value());
  to.setOutcome(number_of(from.outcome));
  to.setCode(number_of(from.code));
  to.setExpected(from.expected);
  to.setMoreAnswered(from.more_answered);
  to.setMoreMissing(from.more_missing);
  to.setMoreLate(from.more_late);
  to.setMoreFailed(from.more_failed);
  to.setHead(from.head.value());
  to.setElapsedMillis(from.elapsed_millis);
  write_text(to, from.text);
  write_texts(from.answered, [&](unsigned size) { return to.initAnswered(size); });
  write_texts(from.missing, [&](unsigned size) { return to.initMissing(size); });
  write_texts(from.late, [&](unsigned size) { return to.initLate(size); });
  write_texts(from.failed, [&](unsigned size) { return to.initFailed(size); });
  write_list(from.keys, [&](unsigned size) { return to.initKeys(size); }, write_report);
}

SyncReport read(wire::SyncReport::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .round = RoundId(from.getRound()),
          .outcome = read_enum<RoundOutcome>(from.getOutcome()),
          .code = read_enum<Code>(from.getCode()),
          .text = read_text(from.getText(), "text"),
          .head = read_revision(from.getHead()),
          .expected = from.getExpected(),
          .answered = read_agents(from.getAnswered()),
          .missing = read_agents(from.getMissing()),
          .late = read_agents(from.getLate()),
          .elapsed_millis = read_duration(from.getElapsedMillis(), "elapsed time"),
          .keys = read_list(from.getKeys(), kListElements, "key reports", read_report),
          .failed = read_agents(from.getFailed()),
          .more_answered = from.getMoreAnswered(),
          .more_missing = from.getMoreMissing(),
          .more_late = from.getMoreLate(),
          .more_failed = from.getMoreFailed()};
}

}  // namespace waggle::codec
