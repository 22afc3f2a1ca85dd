#include "runtime/io/host.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/limits.h"
#include "protocol/values/value_answers.h"
#include "runtime/io/authority.h"
#include "runtime/io/limits.h"

namespace waggle {
namespace {

// About what it takes in a frame.
std::size_t wire_size(const ReceiptRow& row) {
  std::size_t size = 192 + row.receipt.key.value().size() + row.receipt.rule.size();
  for (const ReceiptInput& input : row.receipt.inputs)
    size += 128 + input.agent.value().size() + (input.value ? input.value->bytes.size() : 0);
  return size;
}

// Receipts of rounds may be large, so a page ends at kChunkBytes too; a larger one goes alone. Each
// scan reads as many as there are, so that little is read in vain.
Status add_page(Journal& journal, ReceiptScan scan, QueryResult& result) {
  const std::size_t most = scan.limit;
  std::size_t bytes = 0;
  while (result.receipts.size() < most) {
    const std::size_t there = result.receipts.size();
    scan.limit = std::min(std::max<std::size_t>(there, 1), most - there);
    Result<std::vector<ReceiptRow>> rows = journal.receipts(scan);
    if (!rows) return std::unexpected(std::move(rows.error()));
    for (ReceiptRow& row : *rows) {
      bytes += wire_size(row);
      result.more = bytes > limits::kChunkBytes && !result.receipts.empty();
      if (result.more) return {};
      result.receipts.push_back(std::move(row));
    }
    if (rows->size() < scan.limit) return {};
    const ReceiptRow& last = result.receipts.back();
    scan.after = ReceiptPlace{last.receipt.key, last.at, last.index};
  }
  result.more = true;
  return {};
}

}  // namespace

Host::Host(Core& core, Transport& transport, Journal& journal, Clock& clock, DeliverFn deliver,
           Worker* worker)
    : core_(core),
      transport_(transport),
      journal_(journal),
      clock_(clock),
      deliver_(std::move(deliver)),
      worker_(worker) {}

bool Host::turn() {
  if (stopped_) return false;
  bool busy = false;

  if (in_flight_) {
    const Journal::Progress progress = journal_.poll();
    if (progress != Journal::Progress::kBusy) {
      journal_came_back(progress);
      if (stopped_) return false;
      busy = true;
    }
  }

  if (worker_ != nullptr)
    for (JobPtr& job : worker_->take_finished()) post(JobDone{std::move(job)});

  // A group that waits for a slow disk is bounded too: beyond it, what arrives stays in the
  // transport's own bounded queues.
  if (in_flight_ && core_.full()) {
    busy = transport_.take_in() || busy;
  } else {
    const Now now = clock_.now();
    std::vector<Event> events;
    while (!posted_.empty() && events.size() < limits::kEventsPerTurn) {
      events.push_back(std::move(posted_.front()));
      posted_.pop_front();
    }
    transport_.receive(events, limits::kEventsPerTurn - events.size());
    for (const Event& event : events) {
      core_.step(event, now, open_);
      ++counters_.events;
    }
    // Arrived frames come before timers, so a coordinator that stood still does not declare its
    // agents dead before it has read what they sent.
    if (now.monotonic >= wake_at_) {
      core_.step(Tick{}, now, open_);
      wake_at_ = open_.wake_at;
      open_touched_ = true;
    }
    if (!events.empty()) {
      wake_at_ = open_.wake_at;
      open_touched_ = true;
      busy = true;
    }
    start_jobs();
  }

  busy = run_express() || busy;
  if (!in_flight_ && open_touched_) {
    close_group();
    busy = true;
  }
  return busy && !stopped_;
}

void Host::post(Event event) {
  posted_.push_back(std::move(event));
}

bool Host::drained() {
  turn();
  return stopped_ || (posted_.empty() && !in_flight_ && !open_touched_ &&
                      (worker_ == nullptr || worker_->idle()));
}

bool Host::run_express() {
  express_ = {};
  core_.express(clock_.now(), express_);
  for (const Send& packet : express_.send) transport_.send(packet);
  for (const Delivery& response : express_.deliver) deliver_(response);
  return !express_.send.empty() || !express_.deliver.empty();
}

void Host::start_jobs() {
  WAGGLE_CHECK(worker_ != nullptr || open_.jobs.empty(), "a job was returned without a worker");
  for (JobPtr& job : std::exchange(open_.jobs, {})) worker_->start(std::move(job));
}

void Host::close_group() {
  core_.finish(clock_.now(), open_);
  start_jobs();
  wake_at_ = open_.wake_at;
  Actions group = std::exchange(open_, Actions{});
  open_touched_ = false;
  ++counters_.groups;
  if (!std::exchange(commit_forced_, false) && group.persist.empty() &&
      !(journal_.replicated() && std::ranges::any_of(group.send, needs_authority))) {
    carry_out(group);
    return;
  }
  group.persist.background = express_.active;
  ++counters_.batches;
  counters_.rows += group.persist.rows.size();
  // Rows are large, and the next group is likely to have as many.
  open_.persist.rows.reserve(std::min(group.persist.rows.size(), limits::kEventsPerTurn));
  Batch batch = std::move(group.persist);
  in_flight_ = std::move(group);
  const Journal::Progress progress = journal_.start(std::move(batch));
  if (progress != Journal::Progress::kBusy) journal_came_back(progress);
}

void Host::journal_came_back(Journal::Progress progress) {
  WAGGLE_CHECK(progress != Journal::Progress::kIdle,
               "a batch is in flight but the journal is idle");
  Actions group = std::move(*in_flight_);
  in_flight_.reset();
  if (progress == Journal::Progress::kDone) {
    carry_out(group);
  } else if (progress == Journal::Progress::kFenced) {
    stopped_ = Error{Code::kDenied, "another process owns the store now: " + journal_.failure()};
  } else {
    stopped_ = Error{
        Code::kUnknown,
        "a commit could not be made durable and its outcome is unknown; restart to recover: " +
            journal_.failure()};
  }
}

// Nothing is in flight now, and all that was decided before the question is in the store.
void Host::answer(const SendReceipts& question) {
  QueryResult result = *question.result;
  if (Status read = add_page(journal_, *question.scan, result); !read) {
    result.receipts.clear();
    result.code = read.error().code;
    result.text = std::move(read.error().text);
  }
  transport_.send(SendTo{question.peer, make_message(std::move(result))});
}

void Host::answer(const SendHistory& question) {
  QueryResult result = *question.result;
  if (Status read = journal_.read_history(*question.read, result); !read) {
    result = *question.result;
    result.code = read.error().code;
    result.text = std::move(read.error().text);
  }
  answer(SendValues{question.peer, question.read->swarm, make_message(std::move(result))});
}

void Host::answer(const SendValues& question) {
  Message whole = with_values(*question.message, question.swarm,
                              std::bind_front(&Journal::read_chunk, &journal_));
  transport_.send(SendTo{question.peer, make_message(std::move(whole)), question.compression});
}

// If the log cannot be read, the write is decided without its ancestor.
void Host::answer(const LoadAncestor& question) {
  QueryResult result;
  const bool found = journal_.read_history(*question.read, result) && !result.changes.empty();
  post(AncestorLoaded{question.read, found ? result.changes.front().record : nullptr});
}

void Host::carry_out(Actions& actions) {
  for (const Send& send : actions.send) {
    if (const auto* question = get_if<SendReceipts>(&send)) {
      answer(*question);
    } else if (const auto* history = get_if<SendHistory>(&send)) {
      answer(*history);
    } else if (const auto* values = get_if<SendValues>(&send)) {
      answer(*values);
    } else if (const auto* load = get_if<LoadAncestor>(&send)) {
      answer(*load);
    } else {
      transport_.send(send);
    }
  }
  for (const Delivery& delivery : actions.deliver) deliver_(delivery);
}

}  // namespace waggle
