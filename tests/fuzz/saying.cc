// What the members of a crowd say once they are attached.

#include <algorithm>
#include <array>

#include "base/glob.h"
#include "consensus/proposal.h"
#include "consensus/proposal_terms.h"
#include "features/tasks/task.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/writes.h"
#include "runtime/io/keys/keys.h"
#include "tests/fuzz/crowd.h"
#include "tests/fuzz/value_writes.h"

namespace waggle::testing {
namespace {

const std::vector<std::string> kIds = {"t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8"};

std::string some_task(Input& input) {
  static const std::vector<std::string> kAll = {
      R"({"title":"t"})",
      R"({"state":"done"})",
      R"({"state":"failed"})",
      R"({"title":"t","after":["t1"],"priority":3})",
      R"({"title":"t","needs":["python"],"retries":0})",
      R"({"state":"done","result":{"n":1},"writes":[{"key":"v0","value":"done"}]})",
      R"({"state":"done","writes":[{"key":"v0","value":"x","if_version":1}]})",
      R"({"state":"failed","why":"no","retry":false})",
      R"({"state":"open"})",
      R"({"title":"t","after":["t1","t2"],"backoff_ms":0,"retries":1})",
      R"({"title":1})"};
  return input.one_of(kAll);
}

std::string some_proposal(Input& input) {
  static const std::vector<std::string> kAll = {
      R"({"title":"p"})",
      R"({"title":"p","writes":[{"key":"law/a","value":"x"}]})",
      R"({"title":"p","timeout_ms":1000,"threshold":"supermajority"})",
      R"({"title":"p","options":["north","south","west"],"method":"runoff"})",
      R"({"title":"p","options":[{"name":"north","writes":[{"key":"law/b","value":"n"}]},"south"]})",
      R"({"title":"p","electorate":["ada","bob"],"weights":{"ada":2},"changes":false})",
      R"({"title":"p","byzantine":0,"electorate":["ada","bob","cyd"]})",
      R"({"title":"p","roles":["expert"],"participation":0.5})",
      R"({"title":"p","supersedes":"t1"})",
      R"({"title":"p","writes":[{"key":"v0","value":"x","if_version":2}],"of":"cast"})",
      R"({"title":"p","electorate":["ada","ghost"],"groups":2,"labels":{"ada":"m","ghost":"n"}})"};
  return input.one_of(kAll);
}

Register some_register(Input& input) {
  static const std::vector<std::string> kAll = {"x",
                                                "",
                                                "one\ntwo\nthree\n",
                                                "one\n2\nthree\n",
                                                R"({"a":1,"b":[1,2]})",
                                                R"([1])",
                                                R"({"a":2,"c":{"d":null}})"};
  const std::string& text = input.one_of(kAll);
  const bool json = !text.empty() && (text.front() == '{' || text.front() == '[');
  return {json ? ContentType::kJson : ContentType::kText, text};
}

}  // namespace

Revision Crowd::head_of(const Peer& peer) const {
  const SwarmState* swarm = place_.core().swarm(peer.swarm);
  return swarm == nullptr ? Revision() : swarm->head();
}

// Mostly of the present epoch and not above the head.
Cursor Crowd::some_cursor(const Peer& peer) {
  const std::uint64_t head = head_of(peer).value();
  const std::uint8_t how = in_.byte();
  if (how < 128)
    return {place_.core().epoch(), Revision(head - std::min<std::uint64_t>(head, how))};
  Cursor cursor{peer.welcome.epoch, Revision(how % (head + 2))};
  if (how % 16 == 0 && !peer.welcome.lineage.empty()) cursor.epoch = peer.welcome.lineage[0].epoch;
  if (how % 16 == 1) cursor = {Epoch(9), Revision(1)};
  if (how % 16 == 2) cursor = {};
  return cursor;
}

Hlc Crowd::some_stamp() {
  const auto wall = static_cast<std::uint64_t>(std::max<std::int64_t>(place_.time.wall_millis, 0));
  const std::uint8_t how = in_.byte();
  if (how == 255) return Hlc::of(wall + 60'000, 0);
  return Hlc::of(how < 128 ? wall : wall - std::min<std::uint64_t>(wall, how * 10), how % 4);
}

Key Crowd::some_key() {
  static const std::vector<std::string> kNamed = {"manual/a", "manual/b", "merge/a",  "merge/b",
                                                  "first/a",  "quorum/a", "vector/a", "here/a",
                                                  "law/a",    "signed/a", "brief/a",  "brief/b"};
  const std::size_t which = in_.byte();
  // "v" and the number of the type that is mostly written there.
  if (which % 2 == 0) return Key("v" + std::to_string(which / 2 % kValueTypes.size()));
  return Key(kNamed[which / 2 % kNamed.size()]);
}

Expect Crowd::expect(const Peer& peer, const Key& key) {
  switch (in_.below(16)) {
    case 0:
      return ExpectUnchanged{};
    case 1:
      return ExpectMine{peer.done};
    case 2:
    case 3: {
      const SwarmState* swarm = place_.core().swarm(peer.swarm);
      const RecordPtr record = swarm != nullptr ? swarm->find(key) : nullptr;
      return ExpectVersion{record && record->live() ? record->version : Revision()};
    }
    default:
      return {};
  }
}

Entry Crowd::entry(Peer& peer, Seq seq) {
  Entry entry;
  const std::size_t what = in_.below(32);
  if (what == 0) {
    entry.op = ClearOp{};
    return entry;
  }
  if (what <= 4) {
    entry.key = task_key(in_.one_of(kIds));
    entry.op = PutOp{ContentType::kJson, some_task(in_)};
    if (in_.rarely(16)) entry.op = DeleteOp{};
    return entry;
  }
  if (what <= 7) {
    proposed_ = in_.one_of(kIds);
    entry.key = proposal_key(proposed_);
    entry.op = PutOp{ContentType::kJson, some_proposal(in_)};
    if (in_.rarely(16)) entry.op = DeleteOp{};
    return entry;
  }
  if (what <= 11) {
    static const std::vector<std::string> kVotes = {"for", "against", "abstain", "north",
                                                    R"(["south","west"])"};
    entry.key = vote_key(in_.rarely(8) ? in_.one_of(kIds) : proposed_, peer.agent);
    const std::string& vote = in_.one_of(kVotes);
    const SwarmState* swarm = place_.core().swarm(peer.swarm);
    const RecordPtr proposal = swarm != nullptr ? swarm->find(proposal_key(proposed_)) : nullptr;
    if (const std::optional<Register> document = register_of(proposal.get()))
      entry.metadata[kTermsName] = proposal_terms(document->bytes);
    entry.op = PutOp{vote.front() == '[' ? ContentType::kJson : ContentType::kText, vote};
  } else if (what == 12 && !parked_.empty()) {
    const auto& [id, key] = in_.one_of(parked_);
    entry.key = key;
    entry.op = SettleOp{id, static_cast<Settle>(in_.below(3)),
                        static_cast<std::uint32_t>(in_.below(3)), some_register(in_)};
    return entry;
  } else {
    entry.key = some_key();
    const bool typed = entry.key.value().front() == 'v' && entry.key.value().size() <= 3;
    if (in_.rarely(8)) {
      entry.op = DeleteOp{};
    } else if (typed) {
      const std::size_t type = std::stoul(entry.key.value().substr(1));
      entry.op = some_op(kValueTypes[in_.rarely(32) ? 0 : type], in_);
    } else {
      Register value = some_register(in_);
      entry.op = PutOp{value.content, std::move(value.bytes)};
    }
  }
  entry.expect = expect(peer, entry.key);
  if (const auto* put = std::get_if<PutOp>(&entry.op); put != nullptr && peer.who && in_.flag())
    entry.signature =
        secret_of(peer.agent)
            .sign(bytes_to_sign(peer.swarm, entry.key, {peer.agent, peer.process, seq},
                                {put->content, put->bytes}, entry.metadata));
  return entry;
}

// Mostly that of the newest claim over the key, if there was one.
FenceToken Crowd::some_token(const Key& key) {
  const std::uint8_t how = in_.byte();
  if (how >= 250 && !claims_.empty()) return in_.one_of(claims_).second;
  FenceToken token;
  for (const auto& [pattern, granted] : claims_)
    if (glob_match(pattern, key.value())) token = granted;
  return how >= 240 ? FenceToken() : token;
}

Mutation Crowd::mutation(Peer& peer) {
  Mutation mutation;
  mutation.incarnation = peer.process;
  mutation.seq = peer.done.next();
  const Cursor seen = some_cursor(peer);
  mutation.context = {seen.epoch, seen.epoch ? seen.revision : Revision(), {}};
  if (peer.done && in_.flag()) mutation.context.own_through = {{peer.process, peer.done}};
  mutation.hlc = some_stamp();
  // Taken from the stamp, so that the inputs of the corpus keep their meaning.
  mutation.kind = static_cast<MutationKind>(mutation.hlc.millis() % 4);
  const std::size_t entries = in_.rarely(4) ? 1 + in_.below(3) : 1;
  while (mutation.entries.size() < entries) {
    Entry one = entry(peer, mutation.seq);
    const bool there = std::ranges::any_of(
        mutation.entries, [&](const Entry& other) { return other.key == one.key; });
    if (there) break;
    mutation.entries.push_back(std::move(one));
  }
  if (!mutation.entries.empty()) mutation.fence = some_token(mutation.entries.front().key);
  return mutation;
}

void Crowd::submit(Peer& peer) {
  Submit submit;
  submit.session = peer.welcome.session;
  submit.epoch = peer.welcome.epoch;
  if (peer.done && in_.flag()) submit.confirmed = {{peer.process, peer.done}};
  const std::size_t how = in_.byte();
  const std::size_t count = how % 8 == 7 ? 1 + how / 8 % 8 : 1;
  for (std::size_t i = 0; i < count; ++i) {
    submit.mutations.push_back(mutation(peer));
    submit.mutations.back().seq = Seq(peer.done.value() + 1 + i);
  }
  if (how == 8) submit.mutations.front().seq = Seq(peer.done.value() + 5);  // a hole
  if (how == 16) submit.mutations.front().seq = Seq(1);                     // once more
  if (how == 24) submit.epoch = Epoch(9);
  if (how == 32) submit.mutations.front().incarnation = Incarnation(77);
  if (how == 32) submit.mutations.front().context.own_through.clear();
  say(peer, std::move(submit));
}

void Crowd::beat(Peer& peer) {
  AgentHeartbeat beat;
  beat.session = peer.welcome.session;
  beat.number = in_.rarely(8) ? peer.beats : ++peer.beats;
  beat.cursor = some_cursor(peer);
  beat.broadcast = BroadcastNo(in_.byte());
  if (peer.done && in_.flag()) beat.confirmed = {{peer.process, peer.done}};
  beat.incarnations = {peer.process};
  if (in_.rarely(16)) beat.incarnations = {peer.process.next()};
  say(peer, std::move(beat));
}

void Crowd::pull(Peer& peer) {
  static const std::vector<std::string> kPrefixes = {"", "v", "merge/"};
  DeltaRequest request;
  request.session = peer.welcome.session;
  request.request = RequestId(++requests_);
  request.cursor = some_cursor(peer);
  if (in_.rarely(4)) request.base = some_cursor(peer).revision;
  request.prefix = in_.one_of(kPrefixes);
  request.bytes_max = in_.flag() ? 0 : 1U << in_.below(12);
  request.holds = in_.flag();
  say(peer, std::move(request));
}

void Crowd::ask_round(Peer& peer) {
  SyncRequest request;
  request.session = peer.welcome.session;
  request.request = RequestId(++requests_);
  request.all = in_.rarely(4);
  for (std::size_t keys = request.all ? 0 : 1 + in_.below(3); keys > 0; --keys)
    request.keys.push_back(some_key());
  request.timeout_millis = in_.flag() ? 0 : 500;
  request.priority_given = in_.flag();
  request.priority = static_cast<Priority>(in_.below(3));
  say(peer, std::move(request));
}

void Crowd::answer_round(Peer& peer) {
  // What was broadcast is not told to one; a round that is open asks who stays silent again.
  if (!peer.asked && place_.asked) peer.asked = place_.asked;
  if (in_.flag() && place_.asked) peer.asked = place_.asked;
  StateResponse response;
  response.session = peer.welcome.session;
  if (peer.asked) response.round = peer.asked->round;
  response.rest = static_cast<AnswerKind>(in_.below(5));
  std::vector<Key> keys;
  if (peer.asked)
    for (const AskedKey& asked : peer.asked->keys) keys.push_back(asked.key);
  if (keys.empty()) keys = {some_key()};
  for (const Key& key : keys) {
    if (in_.rarely(4)) continue;
    Answer answer{key, static_cast<AnswerKind>(in_.below(5)), {}};
    if (in_.flag()) answer.kind = AnswerKind::kOffer;
    if (answer.kind == AnswerKind::kOffer)
      answer.offer = {some_register(in_), some_cursor(peer).revision, some_stamp()};
    response.answers.push_back(std::move(answer));
  }
  say(peer, std::move(response));
}

void Crowd::ask(Peer& peer) {
  static const std::vector<std::string> kViews = {
      "swarm_summary", "agent_page",    "presence_spaces", "round_list",    "round_show",
      "conflict_page", "task_page",     "claim_page",      "proposal_page", "agent_show",
      "task_links",    "tree_page",     "node_page",       "why",           "claim_waiters",
      "mailbox_sizes", "probe_holders", "task_tree",       "task_counts"};
  static const std::vector<std::string> kGlobs = {"", "*", "v1*", "merge/?", "~*"};
  Query query;
  query.session = peer.welcome.session;
  query.request = RequestId(++requests_);
  switch (in_.below(8)) {
    case 0:
      query.ask = StatusQuery{};
      break;
    case 1:
      query.ask = AgentsQuery{};
      if (requests_ % 2 == 0) query.ask = InspectQuery{kViews[requests_ % kViews.size()]};
      break;
    case 2:
      query.ask = GetQuery{{some_key(), some_key()}, some_cursor(peer).revision};
      break;
    case 3:
    case 4:
      query.ask = ConflictsQuery{in_.one_of(kGlobs), ConflictId(in_.below(3)), {}};
      break;
    case 5:
      query.ask = ReceiptsQuery{in_.flag() ? some_key() : Key(), peer.receipt,
                                static_cast<std::uint32_t>(in_.below(3))};
      break;
    default: {
      ListQuery list{in_.one_of(kGlobs), in_.flag() ? some_key() : Key(), 0, {}};
      const auto choices = static_cast<std::uint32_t>(in_.below(32));
      list.limit = choices % 4;
      list.reverse = (choices & 4) != 0;
      list.escaped = (choices & 8) != 0;
      list.keys_only = (choices & 16) != 0;
      query.ask = std::move(list);
      break;
    }
  }
  say(peer, std::move(query));
}

void Crowd::claim(Peer& peer) {
  static const std::vector<std::string> kPatterns = {"~task/*", "v0",       "v*",       "merge/*",
                                                     "law/a",   "~task/t1", "leader/x", "v?"};
  ClaimRequest request;
  request.session = peer.welcome.session;
  request.request = RequestId(in_.rarely(8) ? requests_ : ++requests_);
  request.pattern = in_.one_of(kPatterns);
  const std::size_t how = in_.byte();
  if (how % 2 == 1 && !claims_.empty()) {
    request.verb = static_cast<ClaimVerb>(1 + how / 2 % 3);
    std::tie(request.pattern, request.token) = in_.one_of(claims_);
    if (request.verb == ClaimVerb::kHandover) request.to = in_.one_of(peers_).agent;
  } else {
    request.ttl_millis = 1'000;
    request.wait_millis = how % 8 >= 4 ? 5'000 : 0;
    if (how % 16 >= 8) request.can = {"python"};
  }
  if (how % 32 >= 16) request.checkpoint = some_register(in_);
  say(peer, std::move(request));
}

void Crowd::write_ephemeral(Peer& peer) {
  EphemeralWrite write;
  write.session = peer.welcome.session;
  write.number = in_.rarely(8) ? peer.ephemeral : ++peer.ephemeral;
  for (const char* key : {"here/a", "here/b", "v0"}) {
    const std::size_t how = in_.below(8);
    if (how >= (key[0] == 'v' ? 1 : 6)) continue;
    EphemeralEntry entry;
    entry.key = Key(key);
    if (how != 1) entry.value = some_register(in_);
    entry.age_millis = how == 2 ? 20'000 : 0;
    write.entries.push_back(std::move(entry));
  }
  say(peer, std::move(write));
}

}  // namespace waggle::testing
