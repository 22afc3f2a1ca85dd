#include "tests/sim/client.h"

#include <utility>

#include "protocol/messages/admin.h"
#include "protocol/messages/session.h"

namespace waggle::sim {

SimClient::SimClient(Timeline& timeline, Prng& random, Send send, std::string name)
    : timeline_(timeline), random_(random), send_(std::move(send)), agent_(std::move(name)) {
  token_[0] = 1;
}

void SimClient::write(std::vector<Entry> entries, Hlc hlc,
                      std::function<void(const Mutation&)> about_to_send, Done done) {
  // Each write is a run of its own.
  session_ = {};
  has_context_ = false;
  Mutation& mutation = mutation_.emplace();
  mutation.incarnation = random_.id<Incarnation>();
  mutation.seq = Seq(1);
  mutation.hlc = hlc;
  mutation.entries = std::move(entries);
  about_to_send_ = std::move(about_to_send);
  done_ = std::move(done);
  begin(Errand::kWrite);
}

void SimClient::read(Key key, Read done) {
  key_ = std::move(key);
  read_ = std::move(done);
  request_ = random_.id<RequestId>();
  begin(Errand::kRead);
}

void SimClient::claim(ClaimRequest request, Claimed done) {
  claim_ = std::move(request);
  claim_.request = random_.id<RequestId>();
  claimed_ = std::move(done);
  begin(Errand::kClaim);
}

void SimClient::upload(Key key, std::uint64_t token, std::string bytes, Uploaded done) {
  upload_ = {{}, {}, std::move(key), token, {}, std::move(bytes)};
  uploaded_ = std::move(done);
  request_ = random_.id<RequestId>();
  begin(Errand::kUpload);
}

void SimClient::leave_session() {
  left_ = std::exchange(session_, {});
}

void SimClient::compact(Revision floor) {
  floor_ = floor;
  request_ = random_.id<RequestId>();
  begin(Errand::kCompact);
}

void SimClient::begin(Errand errand) {
  busy_ = true;
  errand_ = errand;
  go_on();
}

void SimClient::give_up() {
  busy_ = false;
  ++attempt_;
}

void SimClient::schedule() {
  timeline_.after(random_.between(200, 1'000), [this, attempt = ++attempt_] {
    if (busy_ && attempt == attempt_) go_on();
  });
}

void SimClient::go_on() {
  schedule();
  if (!session_) {
    Hello hello;
    hello.swarm = SwarmId("hive");
    hello.agent = agent_;
    hello.role = Role::kClient;
    hello.token = token_;
    send_(make_message(std::move(hello)));
    return;
  }
  switch (errand_) {
    case Errand::kCompact:
      send_(make_message(CompactRequest{session_, request_, floor_}));
      break;
    case Errand::kRead:
      send_(make_message(Query{session_, request_, GetQuery{{key_}, {}}}));
      break;
    case Errand::kClaim:
      claim_.session = session_;
      send_(make_message(ClaimRequest(claim_)));
      break;
    case Errand::kUpload:
      send_(
          make_message(UploadRequest{session_, request_, upload_.key, upload_.token, upload_.before,
                                     upload_.bytes.substr(upload_.before.size, kValueChunkBytes)}));
      break;
    case Errand::kWrite:
      send_(make_message(Submit{session_, epoch_, {}, {*mutation_}}));
  }
}

void SimClient::on_answer(const QueryResult& answer) {
  // Without a swarm nothing is there; any other refusal passes, and it asks again.
  const bool absent = answer.code == Code::kNotFound;
  if (answer.request != request_ || (!absent && answer.code != Code::kCommitted)) return;
  give_up();
  read_(absent ? nullptr : answer.changes.at(0).record);
}

void SimClient::on_upload_answer(const Message& message) {
  if (request_of(message) != request_) return;
  if (const auto* result = get_if<UploadResult>(&message)) {
    upload_.before = result->received;
    request_ = random_.id<RequestId>();
    if (upload_.before.size < upload_.bytes.size()) return go_on();
    give_up();
    uploaded_({});
  } else if (const auto* error = get_if<ErrorReply>(&message);
             error && error->code != Code::kOverloaded && error->code != Code::kUnavailable) {
    give_up();
    uploaded_(failed(error->code, error->text));
  }
}

void SimClient::arrive(const Message& message) {
  if (const auto* welcome = get_if<Welcome>(&message)) {
    if (welcome->session == left_) return;
    session_ = welcome->session;
    epoch_ = welcome->epoch;
    if (!busy_) return;
    // The head of the first welcome is what this writer has seen; it is kept when it asks again.
    if (errand_ == Errand::kWrite && !has_context_) {
      has_context_ = true;
      mutation_->context = {welcome->epoch, welcome->head, {}};
      about_to_send_(*mutation_);
    }
    go_on();
    return;
  }
  if (const auto* gone = get_if<NoSession>(&message)) {
    if (gone->session != session_) return;
    session_ = {};
    if (busy_) go_on();
    return;
  }
  if (!busy_) return;
  if (errand_ == Errand::kUpload) return on_upload_answer(message);
  if (const auto* compacted = get_if<CompactResult>(&message)) {
    if (errand_ == Errand::kCompact && compacted->request == request_) give_up();
    return;
  }
  if (const auto* answer = get_if<QueryResult>(&message)) {
    if (errand_ == Errand::kRead) on_answer(*answer);
    return;
  }
  if (const auto* answer = get_if<ClaimResult>(&message)) {
    if (errand_ != Errand::kClaim || answer->request != claim_.request) return;
    if (answer->code == Code::kOverloaded || answer->code == Code::kUnavailable) return;
    give_up();
    claimed_(*answer);
    return;
  }
  if (errand_ == Errand::kCompact && holds_alternative<ErrorReply>(message)) give_up();
  if (errand_ != Errand::kWrite) return;
  const auto* result = get_if<SubmitResult>(&message);
  if (result == nullptr || result->session != session_) return;
  for (const MutationResult& one : result->results) {
    if (one.incarnation != mutation_->incarnation) continue;
    const Code code = one.outcome.code;
    if (code == Code::kStale && one.outcome.reason == Reason::kForeignEpoch) {
      session_ = {};
      return;
    }
    if (one.outcome.reason == Reason::kClockAhead) {
      mutation_->hlc = Hlc::of(one.outcome.coordinator_wall_millis, 0);
      about_to_send_(*mutation_);
    }
    if (code == Code::kOverloaded || code == Code::kUnavailable) return;  // again, later
    give_up();
    done_(one);
    return;
  }
}

}  // namespace waggle::sim
