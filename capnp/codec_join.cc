// Joining and beats.

#include "capnp/codec.h"
#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

// The size of the frame bounds their number.
std::map<std::string, std::string> read_tree_merges(capnp::List<wire::Pair>::Reader list) {
  std::map<std::string, std::string> rules;
  for (const wire::Pair::Reader pair : list)
    rules.emplace(read_text(pair.getName(), "prefix", limits::kKeyBytes),
                  read_text(pair.getText(), "merge rule"));
  return rules;
}

std::vector<std::string> read_prefixes(capnp::List<capnp::Text>::Reader list) {
  std::vector<std::string> prefixes;
  for (const capnp::Text::Reader prefix : list)
    prefixes.push_back(read_text(prefix, "prefix", limits::kKeyBytes));
  return prefixes;
}

void write_resumption(wire::Resumption::Builder to, const Resumption& from) {
  to.setFirst(from.first.value());
  to.setPrevious(from.previous.value());
  auto tasks = to.initTasks(static_cast<unsigned>(from.tasks.size()));
  for (unsigned i = 0; i < tasks.size(); ++i) tasks.set(i, from.tasks[i].value());
}

// The size of the frame bounds the number of tasks.
Resumption read_resumption(wire::Resumption::Reader from) {
  if (from.getFirst() == 0) return {};
  Resumption resumes{Incarnation(from.getFirst()), Incarnation(from.getPrevious())};
  for (const std::uint64_t token : from.getTasks()) resumes.tasks.emplace_back(token);
  return resumes;
}

void write_session_options(wire::Hello::Options::Builder to, const SessionOptions& from) {
  to.setForward(from.forward);
  to.setHoldsStubs(from.holds_stubs);
  to.setBroadcastResults(from.broadcast_results);
  to.setAssignedName(from.assigned_name);
  to.setStoredOutbox(from.stored_outbox);
  to.setInterval(from.interval);
  to.setCompression(number_of(from.compression));
  to.setRun(from.run.value());
}

SessionOptions read_session_options(wire::Hello::Options::Reader from) {
  return {.forward = from.getForward(),
          .holds_stubs = from.getHoldsStubs(),
          .broadcast_results = from.getBroadcastResults(),
          .assigned_name = from.getAssignedName(),
          .stored_outbox = from.getStoredOutbox(),
          .interval = from.getInterval(),
          .compression = read_enum<Packing>(from.getCompression()),
          .run = Incarnation(from.getRun())};
}

void write_resend(auto to, const std::vector<ResendRange>& ranges) {
  write_list(
      ranges, [&](unsigned size) { return to.initResend(size); },
      [](wire::ResendRange::Builder one, const ResendRange& range) {
        one.setAfter(range.after.value());
        one.setThrough(range.through.value());
      });
}

std::vector<ResendRange> read_resend(capnp::List<wire::ResendRange>::Reader list) {
  return read_list(list, kResendRangesMax, "ranges to resend", [](wire::ResendRange::Reader one) {
    return ResendRange{read_revision(one.getAfter()), read_revision(one.getThrough())};
  });
}

}  // namespace

void write(wire::Hello::Builder to, const Hello& from) {
  to.setRole(number_of(from.role));
  write_cursor(to.getCursor(), from.cursor);
  to.setSwarm(text_of(from.swarm));
  to.setAgent(text_of(from.agent));
  to.setToken(data_of(from.token));
  write_incarnations(from.incarnations, [&](unsigned size) { return to.initIncarnations(size); });
  if (!from.user.empty()) to.setUser(text_of(from.user));
  if (!from.device.empty()) to.setDevice(text_of(from.device));
  if (!from.acts_for.empty()) to.setActsFor(text_of(from.acts_for));
  if (from.resumes.first) write_resumption(to.initResumes(), from.resumes);
  write_session_options(to.getOptions(), from.options);
}

Hello read(wire::Hello::Reader from) {
  return {.swarm = read_swarm(from.getSwarm()),
          .agent = read_agent(from.getAgent()),
          .role = read_enum<Role>(from.getRole()),
          .cursor = read_cursor(from.getCursor()),
          .token = read_array<sizeof(Token)>(from.getToken(), "token"),
          .incarnations = read_incarnations(from.getIncarnations()),
          .user = read_text(from.getUser(), "user", kMaxOriginBytes),
          .device = read_text(from.getDevice(), "device", kMaxOriginBytes),
          .acts_for = read_optional_agent(from.getActsFor()),
          .resumes = read_resumption(from.getResumes()),
          .options = read_session_options(from.getOptions())};
}

void write(wire::Welcome::Builder to, const Welcome& from) {
  to.setSession(from.session.value());
  to.setNonce(from.nonce.value());
  to.setStart(from.start.value());
  to.setEpoch(from.epoch.value());
  to.setHead(from.head.value());
  to.setFloor(from.floor.value());
  to.setWallMillis(from.wall_millis);
  to.setWindow(from.window);
  to.setHeartbeatMillis(from.heartbeat_millis);
  auto prefixes = to.initSignedPrefixes(static_cast<unsigned>(from.signed_prefixes.size()));
  for (unsigned i = 0; i < prefixes.size(); ++i) prefixes.set(i, text_of(from.signed_prefixes[i]));
  to.setPrivateKeys(from.private_keys);
  to.setView(from.view);
  to.setLevel(number_of(from.level));
  to.setRevisionBase(from.revision_base.value());
  to.setPublicThrough(from.public_through.value());
  to.setOtherViewThrough(from.other_view_through.value());
  to.setLongestRoundMillis(from.longest_round_millis);
  write_list(from.tree_merges, [&](unsigned size) { return to.initTreeMerges(size); }, write);
  write_list(from.lineage, [&](unsigned size) { return to.initLineage(size); }, write);
  if (!from.channel.empty()) to.setChannel(text_of(from.channel));
  write_resend(to, from.resend);
}

Welcome read(wire::Welcome::Reader from) {
  return {.session = SessionId(from.getSession()),
          .nonce = Nonce(from.getNonce()),
          .start = StartId(from.getStart()),
          .epoch = Epoch(from.getEpoch()),
          .lineage = read_lineage(from.getLineage()),
          .head = read_revision(from.getHead()),
          .floor = read_revision(from.getFloor()),
          .channel = read_text(from.getChannel(), "channel"),
          .wall_millis = read_wall(from.getWallMillis()),
          .window = read_number(from.getWindow(), "window"),
          .heartbeat_millis = read_duration(from.getHeartbeatMillis(), "heartbeat interval"),
          .private_keys = from.getPrivateKeys(),
          .view = from.getView(),
          .level = read_enum<Level>(from.getLevel()),
          .longest_round_millis = read_duration(from.getLongestRoundMillis(), "round duration"),
          .revision_base = read_revision(from.getRevisionBase()),
          .tree_merges = read_tree_merges(from.getTreeMerges()),
          .public_through = read_revision(from.getPublicThrough()),
          .other_view_through = read_revision(from.getOtherViewThrough()),
          .signed_prefixes = read_prefixes(from.getSignedPrefixes()),
          .resend = read_resend(from.getResend())};
}

void write(wire::Refused::Builder to, const Refused& from) {
  to.setCode(number_of(from.code));
  to.setRetryMillis(from.retry_millis);
  write_text(to, from.text);
  if (!from.owner.empty()) to.setOwner(text_of(from.owner));
  to.setTerm(from.term);
  if (!from.nodes.empty()) to.setNodes(text_of(from.nodes));
}

Refused read(wire::Refused::Reader from) {
  return {.code = read_enum<Code>(from.getCode()),
          .retry_millis = read_duration(from.getRetryMillis(), "time to retry"),
          .text = read_text(from.getText(), "text"),
          .owner = read_text(from.getOwner(), "owner"),
          .term = from.getTerm(),
          .nodes = read_text(from.getNodes(), "nodes")};
}

void write(wire::Attached::Builder to, const Attached& from) {
  to.setSession(from.session.value());
  to.setHead(from.head.value());
  to.setBroadcast(from.broadcast.value());
  to.setEphemeral(from.ephemeral.value());
}

Attached read(wire::Attached::Reader from) {
  return {.session = SessionId(from.getSession()),
          .head = read_revision(from.getHead()),
          .broadcast = read_broadcast(from.getBroadcast()),
          .ephemeral = read_revision(from.getEphemeral())};
}

void write(wire::NoSession::Builder to, const NoSession& from) {
  to.setSession(from.session.value());
}

NoSession read(wire::NoSession::Reader from) {
  return {SessionId(from.getSession())};
}

void write(wire::Fenced::Builder to, const Fenced& from) {
  to.setSession(from.session.value());
  write_text(to, from.text);
}

Fenced read(wire::Fenced::Reader from) {
  return {SessionId(from.getSession()), read_text(from.getText(), "text")};
}

void write(wire::Withdraw::Builder to, const Withdraw& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
}

Withdraw read(wire::Withdraw::Reader from) {
  return {SessionId(from.getSession()), RequestId(from.getRequest())};
}

void write(wire::Bye::Builder to, const Bye& from) {
  to.setSession(from.session.value());
  to.setParting(number_of(from.parting));
}

Bye read(wire::Bye::Reader from) {
  return {SessionId(from.getSession()), read_enum<Parting>(from.getParting())};
}

void write(wire::AgentHeartbeat::Builder to, const AgentHeartbeat& from) {
  to.setSession(from.session.value());
  to.setNumber(from.number);
  write_cursor(to.getCursor(), from.cursor);
  to.setBroadcast(from.broadcast.value());
  write_list(from.confirmed, [&](unsigned size) { return to.initConfirmed(size); }, write);
  write_incarnations(from.incarnations, [&](unsigned size) { return to.initIncarnations(size); });
  to.setOldestOffer(from.oldest_offer.bits);
  to.setClockOffsetMillis(from.clock_offset_millis);
}

AgentHeartbeat read(wire::AgentHeartbeat::Reader from) {
  return {.session = SessionId(from.getSession()),
          .number = read_number(from.getNumber(), "heartbeat number"),
          .cursor = read_cursor(from.getCursor()),
          .broadcast = read_broadcast(from.getBroadcast()),
          .confirmed = read_own(from.getConfirmed(), "confirmed"),
          .incarnations = read_incarnations(from.getIncarnations()),
          .oldest_offer = {from.getOldestOffer()},
          .clock_offset_millis = from.getClockOffsetMillis()};
}

void write(wire::HeartbeatAck::Builder to, const HeartbeatAck& from) {
  to.setSession(from.session.value());
  to.setNumber(from.number);
  to.setHead(from.head.value());
  to.setBroadcast(from.broadcast.value());
  to.setWallMillis(from.wall_millis);
  write_hash(to.getDigest(), from.digest);
  write_resend(to, from.resend);
  if (from.waiting.empty()) return;
  auto waiting = to.initWaiting(static_cast<unsigned>(from.waiting.size()));
  for (unsigned i = 0; i < waiting.size(); ++i) waiting.set(i, from.waiting[i].value());
}

HeartbeatAck read(wire::HeartbeatAck::Reader from) {
  return {.session = SessionId(from.getSession()),
          .number = read_number(from.getNumber(), "heartbeat number"),
          .head = read_revision(from.getHead()),
          .broadcast = read_broadcast(from.getBroadcast()),
          .wall_millis = read_wall(from.getWallMillis()),
          .digest = read_hash(from.getDigest()),
          .waiting = read_list(from.getWaiting(), limits::kFrameBytes / sizeof(RequestId),
                               "waiting requests", [](std::uint64_t id) { return RequestId(id); }),
          .resend = read_resend(from.getResend())};
}

void write(wire::Heartbeat::Builder to, const Heartbeat& from) {
  to.setStart(from.start.value());
  to.setBroadcast(from.broadcast.value());
  to.setEpoch(from.epoch.value());
  to.setHead(from.head.value());
  write_hash(to.getDigest(), from.digest);
  to.setSwarm(text_of(from.swarm));
  to.setEphemeral(from.ephemeral.value());
}

Heartbeat read(wire::Heartbeat::Reader from) {
  return {.swarm = read_swarm(from.getSwarm()),
          .start = StartId(from.getStart()),
          .broadcast = read_broadcast(from.getBroadcast()),
          .epoch = Epoch(from.getEpoch()),
          .head = read_revision(from.getHead()),
          .digest = read_hash(from.getDigest()),
          .ephemeral = read_revision(from.getEphemeral())};
}

}  // namespace waggle::codec
