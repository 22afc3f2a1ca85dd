// Questions and their answers.

#include <variant>

#include "base/limits.h"
#include "capnp/codec.h"
#include "capnp/codec_history.h"
#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

struct WriteAsk {
  wire::Query::Builder to;
  void operator()(const GetQuery& ask) {
    auto get = to.initGet();
    write_texts(ask.keys, [&](unsigned size) { return get.initKeys(size); });
    get.setAtLeast(ask.at_least.value());
  }
  void operator()(const ListQuery& ask) {
    auto list = to.initList();
    if (!ask.glob.empty()) list.setGlob(text_of(ask.glob));
    if (!ask.after.empty()) list.setAfter(text_of(ask.after));
    list.setLimit(ask.limit);
    list.setAtLeast(ask.at_least.value());
    list.setWithShares(ask.with_shares);
    list.setReverse(ask.reverse);
    list.setEscaped(ask.escaped);
    list.setKeysOnly(ask.keys_only);
  }
  void operator()(const StatusQuery&) { to.setStatus(); }
  void operator()(const AgentsQuery& ask) {
    to.setAgents();
    auto page = to.initAgentsPage();
    page.setOwner(text_of(ask.owner));
    page.setAfter(text_of(ask.after));
    page.setLimit(ask.limit);
  }
  void operator()(const SchedulesQuery&) { to.setSchedules(); }
  void operator()(const LogQuery& ask) { write_log_query(to.initLog(), ask); }
  void operator()(const VersionsQuery& ask) { write_versions_query(to.initVersions(), ask); }
  void operator()(const InspectQuery& ask) {
    auto inspect = to.initInspect();
    inspect.setView(text_of(ask.view));
    inspect.setMatch(text_of(ask.match));
    inspect.setState(text_of(ask.state));
    inspect.setAfter(text_of(ask.after));
    inspect.setLimit(ask.limit);
  }
  void operator()(const AwaitQuery& ask) {
    auto await = to.initAwait();
    await.setSubject(number_of(ask.subject));
    await.setLimit(ask.limit);
    await.setWaitMillis(ask.wait_millis);
    await.setAfter(ask.subject == AwaitSubject::kTasks ? ask.enclosing.value() : ask.after.value());
    if (!ask.mailbox.empty()) await.setMailbox(text_of(ask.mailbox));
    if (!ask.reply_to.empty()) await.setReplyTo(text_of(ask.reply_to));
    await.setTrees(ask.trees);
    write_texts(ask.tasks, [&](unsigned size) { return await.initTasks(size); });
  }
  void operator()(const ConflictsQuery& ask) {
    auto conflicts = to.initConflicts();
    if (!ask.glob.empty()) conflicts.setGlob(text_of(ask.glob));
    conflicts.setId(ask.id.value());
    conflicts.setAfter(ask.after.value());
  }
  void operator()(const ReceiptsQuery& ask) {
    auto receipts = to.initReceipts();
    if (!ask.key.empty()) receipts.setKey(text_of(ask.key));
    receipts.setLimit(ask.limit);
    receipts.setHasAfter(ask.after.has_value());
    if (!ask.after) return;
    if (!ask.after->key.empty()) receipts.setAfterKey(text_of(ask.after->key));
    receipts.setAfterAt(ask.after->at.value());
    receipts.setAfterIndex(ask.after->index);
  }
};

GetQuery read_get(wire::GetQuery::Reader from) {
  return {.keys = read_list(from.getKeys(), limits::kRoundKeys, "keys", read_key),
          .at_least = read_revision(from.getAtLeast())};
}

ListQuery read_list_query(wire::ListQuery::Reader from) {
  return {.glob = read_text(from.getGlob(), "glob", limits::kKeyBytes),
          .after = read_optional_key(from.getAfter()),
          .limit = from.getLimit(),
          .at_least = read_revision(from.getAtLeast()),
          .with_shares = from.getWithShares(),
          .reverse = from.getReverse(),
          .escaped = from.getEscaped(),
          .keys_only = from.getKeysOnly()};
}

AgentsQuery read_agents_query(wire::AgentsPage::Reader from) {
  return {.owner = read_optional_agent(from.getOwner()),
          .after = read_optional_agent(from.getAfter()),
          .limit = from.getLimit()};
}

InspectQuery read_inspect_query(wire::InspectQuery::Reader from) {
  return {.view = read_text(from.getView(), "view", limits::kKeyBytes),
          .match = read_text(from.getMatch(), "match", limits::kKeyBytes),
          .state = read_text(from.getState(), "state", limits::kKeyBytes),
          .after = read_text(from.getAfter(), "after", limits::kKeyBytes),
          .limit = from.getLimit()};
}

AwaitQuery read_await_query(wire::AwaitQuery::Reader from) {
  const auto subject = read_enum<AwaitSubject>(from.getSubject());
  const bool for_tasks = subject == AwaitSubject::kTasks;
  return {.subject = subject,
          .wait_millis = read_duration(from.getWaitMillis(), "wait"),
          .mailbox = read_optional_agent(from.getMailbox()),
          .reply_to = read_text(from.getReplyTo(), "message id", limits::kIdBytes),
          .after = for_tasks ? Revision() : read_revision(from.getAfter()),
          .limit = from.getLimit(),
          .tasks = read_list(
              from.getTasks(), limits::kTasksPerWait, "tasks",
              [](capnp::Text::Reader id) { return read_text(id, "task id", limits::kIdBytes); }),
          .enclosing = for_tasks ? FenceToken(read_number(from.getAfter(), "token")) : FenceToken(),
          .trees = from.getTrees()};
}

ConflictsQuery read_conflicts_query(wire::ConflictsQuery::Reader from) {
  return {.glob = read_text(from.getGlob(), "glob", limits::kKeyBytes),
          .id = ConflictId(read_number(from.getId(), "conflict")),
          .after = ConflictId(read_number(from.getAfter(), "conflict"))};
}

ReceiptsQuery read_receipts_query(wire::ReceiptsQuery::Reader from) {
  ReceiptsQuery ask{.key = read_optional_key(from.getKey()), .after = {}, .limit = from.getLimit()};
  if (from.getHasAfter())
    ask.after = ReceiptPlace{read_optional_key(from.getAfterKey()),
                             read_revision(from.getAfterAt()), from.getAfterIndex()};
  return ask;
}

void write_receipt(wire::ReceiptAt::Builder to, const ReceiptRow& row) {
  to.setAt(row.at.value());
  to.setIndex(row.index);
  write(to.initReceipt(), row.receipt);
}

ReceiptRow read_receipt(wire::ReceiptAt::Reader from) {
  return {.swarm = {},
          .at = read_revision(from.getAt()),
          .index = from.getIndex(),
          .receipt = read(from.getReceipt())};
}

void write_agent(wire::AgentInfo::Builder to, const AgentInfo& info) {
  to.setAgent(text_of(info.agent));
  to.setRole(number_of(info.role));
  to.setHealth(number_of(info.health));
  to.setAttached(info.attached);
  write_cursor(to.getCursor(), info.cursor);
  to.setHeardMillisAgo(info.heard_millis_ago);
  to.setSession(info.session.value());
  to.setOverLimit(info.over_limit);
}

AgentInfo read_agent_info(wire::AgentInfo::Reader from) {
  return {.agent = read_agent(from.getAgent()),
          .role = read_enum<Role>(from.getRole()),
          .health = read_enum<Health>(from.getHealth()),
          .attached = from.getAttached(),
          .cursor = read_cursor(from.getCursor()),
          .heard_millis_ago = read_duration(from.getHeardMillisAgo(), "time since last heartbeat"),
          .session = SessionId(from.getSession()),
          .over_limit = from.getOverLimit()};
}

void write_swarm(wire::SwarmInfo::Builder to, const SwarmInfo& info) {
  to.setSwarm(text_of(info.swarm));
  to.setHead(info.head.value());
  to.setFloor(info.floor.value());
  write_hash(to.getDigest(), info.digest);
  to.setKeys(info.keys);
  to.setTombstones(info.tombstones);
  to.setStateBytes(info.state_bytes);
  to.setAgents(info.agents);
  to.setOpenRounds(info.open_rounds);
  if (!info.channel.empty()) to.setChannel(text_of(info.channel));
}

SwarmInfo read_swarm_info(wire::SwarmInfo::Reader from) {
  return {.swarm = read_swarm(from.getSwarm()),
          .head = read_revision(from.getHead()),
          .floor = read_revision(from.getFloor()),
          .digest = read_hash(from.getDigest()),
          .keys = from.getKeys(),
          .tombstones = from.getTombstones(),
          .state_bytes = from.getStateBytes(),
          .agents = from.getAgents(),
          .open_rounds = from.getOpenRounds(),
          .channel = read_text(from.getChannel(), "channel")};
}

void write_schedule(wire::ScheduleInfo::Builder to, const ScheduleInfo& info) {
  to.setName(text_of(info.schedule.name));
  to.setSwarm(text_of(info.schedule.swarm));
  write_texts(info.schedule.keys, [&](unsigned size) { return to.initKeys(size); });
  to.setEveryMillis(info.schedule.every_millis);
  to.setPriority(number_of(info.schedule.priority));
  to.setRunning(info.running);
  to.setMinOffers(info.schedule.min_offers);
  to.setCron(text_of(info.schedule.cron));
  to.setTimeZone(text_of(info.schedule.time_zone));
  to.setTaskTitle(text_of(info.task_title));
  to.setTimeZoneVersion(text_of(info.time_zone_version));
  to.setAdded(info.added);
  to.setPaused(info.paused);
  to.setStalled(info.stalled);
  to.setPartlyDecided(info.partly_decided);
  to.setOverlap(info.schedule.overlap);
  to.setRuns(info.runs);
  to.setNextWallMillis(info.next_wall_millis);
  to.setLastWallMillis(info.last_wall_millis);
  to.setLastOutcome(text_of(info.last_outcome));
  write_text(to, info.last_text);
}

ScheduleInfo read_schedule(wire::ScheduleInfo::Reader from) {
  Schedule schedule;
  schedule.name = read_text(from.getName(), "schedule");
  schedule.swarm = read_swarm(from.getSwarm());
  schedule.keys = read_list(from.getKeys(), limits::kScheduleKeys, "keys", read_key);
  schedule.every_millis = read_duration(from.getEveryMillis(), "interval");
  schedule.priority = read_enum<Priority>(from.getPriority());
  schedule.min_offers = from.getMinOffers();
  schedule.cron = read_text(from.getCron(), "cron");
  schedule.time_zone = read_text(from.getTimeZone(), "time zone");
  schedule.overlap = from.getOverlap();
  return {.schedule = std::move(schedule),
          .running = from.getRunning(),
          .runs = from.getRuns(),
          .next_wall_millis = read_wall(from.getNextWallMillis()),
          .last_wall_millis = read_wall(from.getLastWallMillis()),
          .last_outcome = read_text(from.getLastOutcome(), "outcome"),
          .last_text = read_text(from.getText(), "text"),
          .task_title = read_text(from.getTaskTitle(), "title"),
          .time_zone_version = read_text(from.getTimeZoneVersion(), "time zone version"),
          .added = from.getAdded(),
          .paused = from.getPaused(),
          .stalled = from.getStalled(),
          .partly_decided = from.getPartlyDecided()};
}

void write_count(wire::NamedCount::Builder to, const NamedCount& named) {
  to.setName(text_of(named.name));
  to.setCount(named.count);
}

NamedCount read_count(wire::NamedCount::Reader from) {
  return {read_text(from.getName(), "counter"), from.getCount()};
}

}  // namespace

void write(wire::Query::Builder to, const Query& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  std::visit(WriteAsk{to}, from.ask);
}

Query read(wire::Query::Reader from) {
  const SessionId session(from.getSession());
  const RequestId request(from.getRequest());
  switch (from.which()) {
    case wire::Query::GET:
      return {session, request, read_get(from.getGet())};
    case wire::Query::LIST:
      return {session, request, read_list_query(from.getList())};
    case wire::Query::STATUS:
      return {session, request, StatusQuery{}};
    case wire::Query::AGENTS:
      return {session, request, read_agents_query(from.getAgentsPage())};
    case wire::Query::SCHEDULES:
      return {session, request, SchedulesQuery{}};
    case wire::Query::LOG:
      return {session, request, read_log_query(from.getLog())};
    case wire::Query::VERSIONS:
      return {session, request, read_versions_query(from.getVersions())};
    case wire::Query::INSPECT:
      return {session, request, read_inspect_query(from.getInspect())};
    case wire::Query::AWAIT:
      return {session, request, read_await_query(from.getAwait())};
    case wire::Query::CONFLICTS:
      return {session, request, read_conflicts_query(from.getConflicts())};
    case wire::Query::RECEIPTS:
      return {session, request, read_receipts_query(from.getReceipts())};
  }
  refuse_unsupported(
      fmt::format("question {}: this Waggle knows 0..10", static_cast<unsigned>(from.which())));
}

void write(wire::QueryResult::Builder to, const QueryResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setCode(number_of(from.code));
  to.setLevel(number_of(from.level));
  to.setMore(from.more);
  to.setWritable(from.writable);
  write_cursor(to.getAt(), from.at);
  to.setUptimeMillis(from.uptime_millis);
  write_text(to, from.text);
  if (!from.version.empty()) to.setVersion(text_of(from.version));
  write_list(from.changes, [&](unsigned size) { return to.initChanges(size); }, write);
  write_list(from.agents, [&](unsigned size) { return to.initAgents(size); }, write_agent);
  write_list(from.swarms, [&](unsigned size) { return to.initSwarms(size); }, write_swarm);
  write_list(from.counters, [&](unsigned size) { return to.initCounters(size); }, write_count);
  write_list(from.receipts, [&](unsigned size) { return to.initReceipts(size); }, write_receipt);
  write_list(from.conflicts, [&](unsigned size) { return to.initConflicts(size); }, write);
  write_list(from.schedules, [&](unsigned size) { return to.initSchedules(size); }, write_schedule);
  write_log_page(to, from.log);
  if (!from.document.empty()) to.setDocument(text_of(from.document));
}

QueryResult read(wire::QueryResult::Reader from) {
  return {
      .session = SessionId(from.getSession()),
      .request = RequestId(from.getRequest()),
      .code = read_enum<Code>(from.getCode()),
      .text = read_text(from.getText(), "text"),
      .at = read_cursor(from.getAt()),
      .more = from.getMore(),
      .changes =
          read_list(from.getChanges(), kListElements, "changes",
                    [](wire::Change::Reader change) { return read(change, Absent::kAccepted); }),
      .agents = read_list(from.getAgents(), limits::kListedAgents, "agents", read_agent_info),
      .swarms = read_list(from.getSwarms(), limits::kSwarms, "swarms", read_swarm_info),
      .counters = read_list(from.getCounters(), kListElements, "counters", read_count),
      .version = read_text(from.getVersion(), "version"),
      .uptime_millis = read_duration(from.getUptimeMillis(), "uptime"),
      .level = read_enum<Level>(from.getLevel()),
      .writable = from.getWritable(),
      .conflicts = read_list(from.getConflicts(), kListElements, "conflicts",
                             [](wire::Conflict::Reader conflict) { return read(conflict); }),
      .receipts = read_list(from.getReceipts(), kListElements, "receipts", read_receipt),
      .schedules = read_list(from.getSchedules(), limits::kSchedules, "schedules", read_schedule),
      .log = read_log_page(from.getLog()),
      .document = read_text(from.getDocument(), "document")};
}

void write(wire::CompactRequest::Builder to, const CompactRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setFloor(from.floor.value());
  to.setHistory(from.history);
}

CompactRequest read(wire::CompactRequest::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .floor = read_revision(from.getFloor()),
          .history = from.getHistory()};
}

void write(wire::CompactResult::Builder to, const CompactResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setCode(number_of(from.code));
  to.setFloor(from.floor.value());
  to.setForgotten(from.forgotten);
  write_text(to, from.text);
}

CompactResult read(wire::CompactResult::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .code = read_enum<Code>(from.getCode()),
          .text = read_text(from.getText(), "text"),
          .floor = read_revision(from.getFloor()),
          .forgotten = from.getForgotten()};
}

void write(wire::DeleteSwarmRequest::Builder to, const DeleteSwarmRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setForce(from.force);
}

DeleteSwarmRequest read(wire::DeleteSwarmRequest::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest()), from.getForce()};
}

void write(wire::DeleteSwarmResult::Builder to, const DeleteSwarmResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setCode(number_of(from.code));
  to.setKeys(from.keys);
  write_text(to, from.text);
}

DeleteSwarmResult read(wire::DeleteSwarmResult::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest()),
          read_enum<Code>(from.getCode()), read_text(from.getText(), "text"), from.getKeys()};
}

void write(wire::ErrorReply::Builder to, const ErrorReply& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setCode(number_of(from.code));
  write_text(to, from.text);
  to.setRetryMillis(from.retry_millis);
}

ErrorReply read(wire::ErrorReply::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .code = read_enum<Code>(from.getCode()),
          .text = read_text(from.getText(), "text"),
          .retry_millis = read_duration(from.getRetryMillis(), "retry delay")};
}

}  // namespace waggle::codec
