#include "coordinator/reads.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <ranges>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "coordinator/admission/history_access.h"
#include "coordinator/inspection/views.h"
#include "coordinator/limits.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/storage/store_reads.h"
#include "protocol/values/counter_shares.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kAnswerBytes = std::size_t{1} << 20;

void read_keys(const Swarm& swarm, const std::vector<Key>& keys, QueryResult& result) {
  std::size_t bytes = 0;
  for (const Key& key : keys) {
    RecordPtr record = swarm.ledger.find(key);
    if (!record || !record->live()) record = swarm.ephemeral.keys().find(key);
    if (record) bytes += attached_size({key, record});
    if (bytes > kAnswerBytes && !result.changes.empty()) {
      result.more = true;
      break;
    }
    result.changes.push_back({key, std::move(record)});
  }
}

// Returns the number of sessions examined.
std::size_t list_agents(StepContext& step, const SwarmId& swarm, const AgentsQuery& query,
                        QueryResult& result) {
  const Sessions& sessions = step.sessions();
  const std::size_t limit =
      std::min(query.limit == 0 ? SIZE_MAX : query.limit, limits::kListedAgents);
  const std::vector<const Session*> page =
      sessions.page(swarm, query.owner, query.after, limit + 1);
  result.more = page.size() > limit;
  for (const Session* member : page | std::views::take(limit))
    result.agents.push_back({member->agent, member->role, sessions.health(*member, step.now()),
                             member->attached, member->cursor, (step.now() - member->heard).count,
                             member->id, member->over_limit});
  return page.size();
}

// Shortens the page if the shares make it too large.
void add_shares(QueryResult& result) {
  std::size_t bytes = 0;
  for (auto change = result.changes.begin(); change != result.changes.end(); ++change) {
    if (bytes > limits::kChunkBytes) {
      result.changes.erase(change, result.changes.end());
      result.more = true;
      return;
    }
    change->record = attach_shares(change->record);
    bytes += attached_size(*change);
  }
}

// The revisions at which the query reads. The others are 0.
std::array<Revision, 2> revisions_in(const Ask& ask) {
  // At least revision 1 stands for any state.
  const auto awaited = [](Revision at_least) {
    return at_least > Revision(1) ? at_least : Revision();
  };
  if (const auto* get = std::get_if<GetQuery>(&ask)) return {awaited(get->at_least)};
  if (const auto* list = std::get_if<ListQuery>(&ask)) return {awaited(list->at_least)};
  if (const auto* log = std::get_if<LogQuery>(&ask)) return {log->since, log->until};
  return {};
}

}  // namespace

void Reads::on_delta_request(const Session& session, const DeltaRequest& request) {
  Swarm* swarm = swarms_.find(session.swarm);
  DeltaChunk chunk;
  chunk.session = session.id;
  chunk.request = request.request;
  chunk.epoch = step_.epoch(session.swarm);
  if (swarm == nullptr) {
    step_.send_error(
        session, request.request, Code::kNotFound,
        fmt::format("there is no swarm '{}' here; a swarm is created by its first member or write",
                    session.swarm.value()));
    return;
  }
  const SwarmState& state = swarm->ledger.state();
  chunk.head = state.head();
  chunk.floor = state.floor();
  const Revision since = request.cursor.revision;
  chunk.from = since;
  swarm->spent_offers.on_catch_up(session, since);
  if (Violation reason = check_cursor(state, request)) {
    chunk.text = *std::move(reason);
    chunk.reset = true;
    step_.count("delta_resets");
    step_.send(session.peer, make_message(std::move(chunk)));
    return;
  }
  const std::size_t bytes_max = request.bytes_max == 0
                                    ? limits::kChunkBytes
                                    : std::min<std::size_t>(request.bytes_max, limits::kChunkBytes);
  const SwarmState::Shown visible = swarm->filter.visible_to(*session.rights);
  SwarmState::Scan scan = state.changed_since(since, request.prefix, bytes_max, request.holds,
                                              visible, !session.options.holds_stubs);
  chunk.to = scan.to;
  chunk.complete = scan.complete;
  if (request.measure && !scan.complete) chunk.remaining = state.bytes_since(scan.to, visible);
  chunk.changes = std::move(scan.changes);
  if (request.holds && !request.base) omit_own_values(session, chunk.changes);
  step_.choose_packing(chunk.changes);
  if (chunk.complete) {
    chunk.applied = swarm->ledger.writers().through(session.agent);
    swarm->publisher.split_update_at(chunk.to);
  }
  step_.count("delta_chunks");
  step_.count("delta_changes", chunk.changes.size());
  limiter_.charge_reply(session, chunk.changes, scan.looked_at * kBytesPerItemScanned);
  step_.send(session.peer, make_message(std::move(chunk)));
}

Violation Reads::check_cursor(const SwarmState& state, const DeltaRequest& request) {
  const Revision since = request.cursor.revision;
  // A cursor of an earlier epoch is valid up to the revision at which that epoch ended.
  if (since && request.cursor.epoch != step_.epoch(state.id())) {
    const Lineage& lineage = state.row().lineage;
    const auto end = std::find_if(lineage.begin(), lineage.end(), [&](const EpochEnd& e) {
      return e.epoch == request.cursor.epoch;
    });
    if (end == lineage.end() || since > end->last) {
      return end == lineage.end() ? fmt::format(
                                        "epoch {:016x} is not known here: the cursor belongs to "
                                        "another swarm or store",
                                        request.cursor.epoch.value())
                                  : fmt::format("epoch {:016x} ended at revision {} here",
                                                request.cursor.epoch.value(), end->last.value());
    }
  }
  if (was_skipped(step_.store(), state.row(), since)) return lost_revision_text(since);
  if (since > state.head()) {
    step_.count("cursors_beyond_head");
    return fmt::format(
        "revision {} is beyond the head {}: the cursor is wrong, or the coordinator's store was "
        "rolled back",
        since.value(), state.head().value());
  }
  if (state.floor() > std::max(since, request.base)) {
    return fmt::format("history up to revision {} has been compacted, and the cursor is at {}",
                       state.floor().value(), std::max(since, request.base).value());
  }
  return std::nullopt;
}

void Reads::on_ephemeral_request(const Session& session, const EphemeralRequest& request) {
  EphemeralState state;
  state.session = session.id;
  state.request = request.request;
  std::vector<Change> all;
  if (const Swarm* swarm = swarms_.peek(session.swarm)) {
    state.at = swarm->ephemeral.keys().at();
    all = swarm->ephemeral.keys().list({}, std::nullopt, SIZE_MAX);
  }
  step_.choose_packing(all);
  step_.count("ephemeral_states_sent");
  limiter_.charge_reply(session, all, 0);
  for_each_frame(std::move(all), [&](std::vector<Change> changes, bool last) {
    state.last = last;
    state.changes = std::move(changes);
    step_.send(session.peer, make_message(state));
    ++state.piece;
  });
}

void Reads::on_poll(const Session& session, const SubscriptionPoll& poll) {
  Swarm* swarm = swarms_.find(session.swarm);
  if (swarm == nullptr || session.role == Role::kClient) {
    step_.send_error(session, poll.request, Code::kRejected, "only an agent can subscribe");
    return;
  }
  limiter_.charge_reply(session, {}, swarm->subscriptions.on_poll(session, poll));
}

void Reads::on_value_request(const Session& session, const ValueRequest& request) {
  // Pipelined fetches together may get as much as a single one.
  constexpr std::size_t kDiscount = kValueResultBytes / Allowances::kAnswersAtOnce;
  if (Swarm* swarm = swarms_.find(session.swarm))
    limiter_.charge_reply(session, {}, swarm->values.on_request(session, request) / kDiscount);
  else
    step_.send_error(session, request.request, Code::kNotFound,
                     fmt::format("there is no swarm '{}' here", session.swarm.value()));
}

void Reads::on_query(const Session& session, const Query& query) {
  QueryResult result;
  result.session = session.id;
  result.request = query.request;
  result.level = step_.options().level;
  result.at.epoch = step_.epoch(session.swarm);
  result.version = step_.options().version;
  result.writable = step_.writable();
  result.uptime_millis = step_.uptime().count;
  Swarm* swarm = swarms_.find(session.swarm);
  if (const SwarmRow* row = swarms_.row_of(session.swarm)) result.at.revision = row->head;
  std::size_t extra_bytes = 0;

  if (std::holds_alternative<SchedulesQuery>(query.ask)) {
    status_.answer_schedules(session, result);
    limiter_.charge_reply(session, {}, result.schedules.size() * kBytesPerItemScanned);
    step_.send(session.peer, make_message(std::move(result)));
    return;
  }
  if (std::holds_alternative<StatusQuery>(query.ask)) {
    status_.answer_status(session, result);
    limiter_.charge_reply(session, {},
                          (result.counters.size() + result.swarms.size()) * kBytesPerItemScanned +
                              result.document.size());
    step_.send(session.peer, make_message(std::move(result)));
    return;
  }
  // Tells the holder of a key its agent, which it needs before it can join or create the swarm.
  if (const auto* inspect = std::get_if<InspectQuery>(&query.ask);
      inspect != nullptr && inspect->view == "identity") {
    Json::Object identity;
    if (session.who != nullptr) identity["agent"] = inspection::text(session.who->agent.value());
    result.document = to_json(Json{std::move(identity)});
    step_.send(session.peer, make_message(std::move(result)));
    return;
  }
  if (swarm == nullptr) {
    result.code = Code::kNotFound;
    result.text =
        fmt::format("there is no swarm '{}' here; a swarm is created by its first member or write",
                    session.swarm.value());
    step_.send(session.peer, make_message(std::move(result)));
    return;
  }
  for (const Revision revision : revisions_in(query.ask)) {
    if (!revision || !was_skipped(step_.store(), swarm->ledger.state().row(), revision)) continue;
    result.code = Code::kStale;
    result.text = lost_revision_text(revision);
    step_.send(session.peer, make_message(std::move(result)));
    return;
  }
  const auto enough = [&](Revision at_least) {
    if (at_least <= swarm->ledger.head()) return true;
    result.code = Code::kStale;
    result.text = fmt::format("revision {} or later was requested, but the head is {}",
                              at_least.value(), swarm->ledger.head().value());
    return false;
  };
  if (const auto* get = std::get_if<GetQuery>(&query.ask)) {
    for (const Key& key : get->keys)
      if (std::optional<std::string> text = swarm->filter.check_read(session, key)) {
        deny(session, std::move(result), *std::move(text));
        return;
      }
    if (enough(get->at_least)) read_keys(*swarm, get->keys, result);
  } else if (const auto* list = std::get_if<ListQuery>(&query.ask)) {
    if (enough(list->at_least)) {
      SwarmState::Listing listing = swarm->ledger.state().list(
          list->scan(), list->limit == 0 ? SIZE_MAX : list->limit, limits::kChunkBytes,
          swarm->filter.visible_to(*session.rights), list->keys_only);
      result.changes = std::move(listing.changes);
      result.more = listing.more;
      extra_bytes = listing.looked_at * kBytesPerItemScanned;
      swarm->ephemeral.merge_into_listing(*list, result);
      if (list->with_shares && !list->keys_only) add_shares(result);
    }
  } else if (const auto* conflicts = std::get_if<ConflictsQuery>(&query.ask)) {
    swarm->conflicts.answer(*conflicts, swarm->filter.visible_to(*session.rights), result);
    for (const ParkedConflict& one : result.conflicts) extra_bytes += value_bytes(one);
  } else if (const auto* inspect = std::get_if<InspectQuery>(&query.ask)) {
    if (inspect->view == "probe_holders") {
      swarm->claimants.probe_holders();
      result.document = "{}";
    } else {
      extra_bytes = inspection::answer(
          {step_, access_, *swarm, rounds_.rounds(), status_.relays(), session, *inspect}, result);
    }
  } else if (is_history_query(query.ask)) {
    return send_history(session, query.ask, std::move(result));
  } else if (const auto* receipts = std::get_if<ReceiptsQuery>(&query.ask)) {
    send_receipts(session, *receipts, std::move(result));
    return;
  } else if (const auto* agents = std::get_if<AgentsQuery>(&query.ask)) {
    extra_bytes = list_agents(step_, session.swarm, *agents, result) * kBytesPerItemScanned;
  }
  step_.choose_packing(result.changes);
  limiter_.charge_reply(session, result.changes, extra_bytes);
  step_.send(session.peer, make_message(std::move(result)));
}

void Reads::send_receipts(const Session& session, const ReceiptsQuery& query, QueryResult result) {
  if (std::optional<std::string> text =
          query.key.empty() ? access_.check_pattern(session, Act::kRead, "*")
                            : access_.check(session, Act::kRead, query.key.value())) {
    deny(session, std::move(result), *std::move(text));
    return;
  }
  const std::size_t page = limits::kReceiptsPage;
  const std::size_t limit = query.limit == 0 ? page : std::min<std::size_t>(query.limit, page);
  // The host reads the receipts from the store, so charge for a full page.
  limiter_.charge_reply(session, {}, limits::kChunkBytes);
  step_.emit(
      SendReceipts{session.peer, std::make_shared<QueryResult>(std::move(result)),
                   std::make_shared<ReceiptScan>(session.swarm, query.key, query.after, limit)});
}

void Reads::send_history(const Session& session, const Ask& ask, QueryResult result) {
  const auto read = authorize_history(access_, session, ask);
  if (!read) return deny(session, std::move(result), read.error().text);
  limiter_.charge_reply(session, {}, limits::kChunkBytes);
  step_.emit(SendHistory{session.peer, std::make_shared<QueryResult>(std::move(result)), *read});
}

void Reads::deny(const Session& session, QueryResult result, std::string text) {
  result.code = Code::kDenied;
  result.text = std::move(text);
  step_.send(session.peer, make_message(std::move(result)));
}

}  // namespace waggle::coord
