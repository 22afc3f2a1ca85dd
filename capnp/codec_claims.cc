// Claims.

#include <fmt/format.h>

#include "base/limits.h"
#include "capnp/messages.h"
#include "capnp/parts.h"

namespace waggle::codec {
namespace {

std::optional<Register> read_register(bool given, wire::Value::Reader from, std::string_view what) {
  if (!given) return std::nullopt;
  if (from.which() != wire::Value::REGISTER) refuse(fmt::format("{}: expected a register", what));
  Register value = std::get<Register>(read(from));
  if (value.content == ContentType::kDetached) refuse(fmt::format("{}: expected no stub", what));
  return value;
}

std::vector<std::string> read_capabilities(capnp::List<capnp::Text>::Reader list) {
  return read_list(list, limits::kTaskCan, "capabilities", [](capnp::Text::Reader name) {
    return std::string(read_text(name, "capability", limits::kIdBytes));
  });
}

std::vector<std::string> read_claimed_paths(capnp::List<capnp::Text>::Reader list) {
  return read_list(list, limits::kGroupEntries, "paths", [](capnp::Text::Reader path) {
    return std::string(read_text(path, "path", limits::kKeyBytes));
  });
}

std::string read_task_id(capnp::Text::Reader id) {
  return read_text(id, "task id", limits::kIdBytes);
}

std::map<std::string, std::string> read_task_results(capnp::List<wire::Pair>::Reader list) {
  auto pairs = read_list(list, limits::kTaskAfter, "results", [](wire::Pair::Reader pair) {
    return std::pair(read_task_id(pair.getName()),
                     read_text(pair.getText(), "result", limits::kValueBytes));
  });
  return {std::make_move_iterator(pairs.begin()), std::make_move_iterator(pairs.end())};
}

void write_prefetched(wire::PrefetchedTask::Builder to, const PrefetchedTask& from) {
  to.setToken(from.token.value());
  to.setPattern(text_of(from.pattern));
  to.setDocument(text_of(from.document));
}

PrefetchedTask read_prefetched(wire::PrefetchedTask::Reader from) {
  return {read_text(from.getPattern(), "pattern"),
          FenceToken(read_number(from.getToken(), "token")),
          read_text(from.getDocument(), "task", limits::kValueBytes)};
}

void write_detached_result(wire::DetachedResult::Builder to,
                           const std::pair<const std::string, Stub>& from) {
  to.setTask(text_of(from.first));
  to.setStub(data_of(to_register(from.second).bytes));
}

std::map<std::string, Stub> read_detached_results(capnp::List<wire::DetachedResult>::Reader list) {
  auto pairs = read_list(list, limits::kTaskAfter, "results", [](wire::DetachedResult::Reader one) {
    return std::pair(read_task_id(one.getTask()), read_stub(view_of(one.getStub())));
  });
  return {pairs.begin(), pairs.end()};
}

}  // namespace

void write(wire::ClaimRequest::Builder to, const ClaimRequest& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setVerb(number_of(from.verb));
  to.setToken(from.token.value());
  to.setTtlMillis(from.ttl_millis);
  to.setWaitMillis(from.wait_millis);
  to.setPattern(text_of(from.pattern));
  if (!from.label.empty()) to.setLabel(text_of(from.label));
  if (!from.to.empty()) to.setTo(text_of(from.to));
  if (from.checkpoint) write(to.initCheckpoint(), *from.checkpoint);
  to.setOrder(from.order);
  to.setCount(from.count);
  to.setUnstarted(from.unstarted);
  to.setDraining(from.draining);
  to.setAttended(from.attended);
  to.setOutlivesSession(from.outlives_session);
  to.setKeepsCheckpoint(from.keeps_checkpoint);
  write_texts(from.can, [&](unsigned size) { return to.initCan(size); });
  write_texts(from.paths, [&](unsigned size) { return to.initPaths(size); });
  if (from.after != OwnThrough{}) write(to.initAfter(), from.after);
}

ClaimRequest read(wire::ClaimRequest::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .verb = read_enum<ClaimVerb>(from.getVerb()),
          .pattern = read_text(from.getPattern(), "pattern"),
          .label = read_text(from.getLabel(), "label", limits::kIdBytes),
          .token = FenceToken(read_number(from.getToken(), "token")),
          .ttl_millis = read_duration(from.getTtlMillis(), "time to live"),
          .wait_millis = read_duration(from.getWaitMillis(), "wait"),
          .to = read_optional_agent(from.getTo()),
          .can = read_capabilities(from.getCan()),
          .checkpoint = read_register(from.hasCheckpoint(), from.getCheckpoint(), "checkpoint"),
          .order = from.getOrder(),
          .attended = from.getAttended(),
          .outlives_session = from.getOutlivesSession(),
          .keeps_checkpoint = from.getKeepsCheckpoint(),
          .draining = from.getDraining(),
          .paths = read_claimed_paths(from.getPaths()),
          .after = read(from.getAfter()),
          .count = from.getCount(),
          .unstarted = from.getUnstarted()};
}

void write(wire::ClaimResult::Builder to, const ClaimResult& from) {
  to.setSession(from.session.value());
  to.setRequest(from.request.value());
  to.setCode(number_of(from.code));
  to.setReason(number_of(from.reason));
  to.setPlace(from.place);
  to.setHeldBack(from.held_back);
  to.setReady(from.ready);
  to.setSwarm(from.swarm.value());
  to.setToken(from.token.value());
  to.setTtlMillis(from.ttl_millis);
  to.setRevision(from.revision.value());
  to.setPattern(text_of(from.pattern));
  write_text(to, from.text);
  if (from.checkpoint) write(to.initCheckpoint(), *from.checkpoint);
  if (from.task) write(to.initTask(), *from.task);
  write_list(from.results, [&](unsigned size) { return to.initResults(size); }, write);
  write_texts(from.results_omitted, [&](unsigned size) { return to.initResultsOmitted(size); });
  write_list(
      from.detached_results, [&](unsigned size) { return to.initDetachedResults(size); },
      write_detached_result);
  write_list(
      from.prefetched, [&](unsigned size) { return to.initPrefetched(size); }, write_prefetched);
}

ClaimResult read(wire::ClaimResult::Reader from) {
  return {.session = SessionId(from.getSession()),
          .request = RequestId(from.getRequest()),
          .pattern = read_text(from.getPattern(), "pattern"),
          .code = read_enum<Code>(from.getCode()),
          .reason = read_enum<Reason>(from.getReason()),
          .text = read_text(from.getText(), "text"),
          .place = from.getPlace(),
          .token = FenceToken(read_number(from.getToken(), "token")),
          .ttl_millis = read_duration(from.getTtlMillis(), "time to live"),
          .revision = read_revision(from.getRevision()),
          .checkpoint = read_register(from.hasCheckpoint(), from.getCheckpoint(), "checkpoint"),
          .task = read_register(from.hasTask(), from.getTask(), "task"),
          .results = read_task_results(from.getResults()),
          .results_omitted =
              read_list(from.getResultsOmitted(), limits::kTaskAfter, "results", read_task_id),
          .detached_results = read_detached_results(from.getDetachedResults()),
          .prefetched = read_list(from.getPrefetched(), limits::kTasksPerWait, "prefetched tasks",
                                  read_prefetched),
          .held_back = from.getHeldBack(),
          .ready = from.getReady(),
          .swarm = SwarmMark(from.getSwarm())};
}

}  // namespace waggle::codec
