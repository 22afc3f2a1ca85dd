// `waggle tail`: follows the changes as an observer.
//
//   observer starts at the head H --> delta from the cursor up to T --> live, what is above T
//
// Safety: the delta is asked for after the observer has started, so T is at or above H, and every
// later commit comes to the observer. Nothing falls between the two. Neither loads the state.

#include <chrono>
#include <random>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/glob.h"
#include "cli/commands/commands.h"
#include "cli/commands/feed.h"
#include "cli/commands/operation_command.h"
#include "cli/process/line_buffer.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "client/temporary_failure.h"
#include "ops/executor/agent_events.h"
#include "ops/executor/delivery_queue.h"
#include "ops/json/record_json.h"
#include "protocol/calls/link.h"
#include "protocol/messages/session.h"
#include "protocol/sessions/bound_cursor.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQueueBytes = std::size_t{64} << 20;
constexpr std::size_t kBufferBytes = std::size_t{1} << 20;
constexpr int kTailFlushMillis = 2'000;
constexpr int kTailLeaveMillis = 500;
constexpr int kReaderPatienceMillis = 100;

class Tail {
 public:
  Tail(const CommandLine& line, const Config& config)
      : line_(line), config_(config), queue_(kQueueBytes) {}

  int run() {
    const auto began = std::chrono::steady_clock::now();
    auto client = dial(config_);
    // The observer takes as long to connect, and then has to attach.
    connecting_ = 2 * (std::chrono::steady_clock::now() - began);
    if (!client) return fail(client.error(), line_.json);
    reader_ = (*client)->welcome();
    std::optional<Cursor> since;
    if (!line_.follow.cursor.empty()) {
      const auto cursor = (*client)->parse_cursor(line_.follow.cursor, /*resumes=*/true);
      if (!cursor) return fail_usage("--from: " + cursor.error().text, line_.json);
      since = *cursor;
      backlog_ = backlog_base(line_.follow.cursor);
    }
    AgentRuntimeOptions options = agent_options(config_);
    options.agent = AgentId(fmt::format("~tail-{}-{:08x}", getpid(), std::random_device{}()));
    options.role = Role::kObserver;
    options.changes_only = true;
    auto runtime = AgentRuntime::open(options, std::make_shared<AgentLoop>(),
                                      [this](const Delivery& delivery) { queue_.push(delivery); });
    if (!runtime) return fail(runtime.error(), line_.json);
    runtime_ = std::move(*runtime);
    if (const int exit = wait_for_first_state((*client)->left_of(config_.timeout_millis));
        exit != kExitDone)
      return exit;
    if (since) told_ = *since;
    say(fmt::format("following swarm '{}' at {} from {}", config_.swarm,
                    coordinator_or_default(config_.coordinator), to_text(told_)));
    if (since) client_.swap(*client);
    client->reset();
    // Once a page has come, follow() outlasts an outage.
    if (const Status fetched = since ? fetch() : Status();
        !fetched && !(missed_ && is_temporary(fetched.error().code)))
      return fail(fetched.error(), line_.json);
    return end(follow());
  }

 private:
  // Exit code; done when the observer has started. Deliveries after it stay queued.
  int wait_for_first_state(std::int64_t millis) {
    const std::chrono::milliseconds timeout(millis);
    auto deadline = std::chrono::steady_clock::now() + timeout;
    if (!config_.timeout_given) deadline += connecting_;
    std::string why = "the swarm's broadcast did not arrive";
    while (true) {
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
                            deadline - std::chrono::steady_clock::now())
                            .count();
      if (left <= 0)
        return fail({Code::kUnavailable,
                     fmt::format("timed out following swarm '{}' at {}: {}; "
                                 "check that its broadcast port is reachable",
                                 config_.swarm, coordinator_or_default(config_.coordinator), why)},
                    line_.json);
      pollfd fds[] = {{signals_.fd(), POLLIN, 0}, {queue_.fd(), POLLIN, 0}};
      if (poll(fds, 2, static_cast<int>(left)) <= 0) continue;
      if (const int signal = signals_.take(); signal != 0) return 128 + signal;
      queue_.clear();
      auto taken = queue_.take();
      for (Delivery& delivery : taken.deliveries) {
        show_catch_up(delivery);
        if (holds_alternative<Progress>(delivery)) {
          if (!config_.timeout_given)
            deadline = std::chrono::steady_clock::now() + timeout + connecting_;
        } else if (const auto* caught_up = get_if<CaughtUp>(&delivery)) {
          if (told_.epoch) continue;
          told_ = caught_up->to;
        } else if (const auto* link = get_if<LinkChanged>(&delivery)) {
          if (!link->text.empty()) why = link->text;
          if (link->link == Link::kEnded) return fail({link->code, link->text}, line_.json);
        } else if (told_.epoch) {
          early_.push_back(std::move(delivery));
        }
      }
      if (told_.epoch) return kExitDone;
    }
  }

  // The changes since the cursor told, or else the whole state, for as long as the reader keeps up.
  Status fetch() {
    auto client = client_ ? std::move(client_) : dial(config_);
    if (!client) return to_status(client);
    // No coordinator knows the epoch 0, so the whole state follows.
    bool new_rules = (*client)->welcome().view != reader_.view;
    const Cursor since{new_rules ? Epoch() : told_.epoch, told_.revision};
    const auto take = [&](RequestClient::Delta page) {
      reader_ = (*client)->welcome();
      if (std::exchange(new_rules, false)) page.text = "the access rules changed";
      tell_page(std::move(page));
      return missed_ && !enough() && write_what_fits();
    };
    Status read = (*client)->each_delta_page(since, std::string(glob_prefix(line_.follow.prefix)),
                                             true, config_.timeout_millis, backlog_, take);
    if (read && missed_) client_ = *std::move(client);
    return read;
  }

  // Returns false if the reader is slow or gone, or a signal has come.
  bool write_what_fits() {
    while (!buffer_.empty()) {
      pollfd fds[] = {{signals_.fd(), POLLIN, 0}, {STDOUT_FILENO, POLLOUT, 0}};
      if (poll(fds, 2, kReaderPatienceMillis) != 1 || fds[1].revents != POLLOUT) return false;
      reader_gone_ = !buffer_.write_some();
      if (reader_gone_) return false;
    }
    return true;
  }

  void tell_page(RequestClient::Delta page) {
    const bool resets = page.snapshot && (told_.revision || backlog_);
    if (resets) {
      say(fmt::format("there is no delta from {} ({}): the whole state follows", to_text(told_),
                      page.text));
      Json line;
      line.set("event", "reset")
          .set("from", to_text(told_))
          .set("to", to_text(bind_to_rules(page.to, reader_)));
      buffer_.add(line.set("text", page.text));
    }
    in_snapshot_ = in_snapshot_ || page.snapshot;
    // --count does not leave a reader with a part of the state after it has discarded its copy.
    resetting_ = resetting_ || resets;
    if (page.snapshot) {
      told_ = {page.to.epoch, {}};
      backlog_ = page.rest.value_or(page.to.revision);
    }
    tell(std::move(page.changes), page.to, in_snapshot_ ? "snapshot" : "delta", !page.rest);
    missed_ = page.rest.has_value();
    if (!missed_) resetting_ = in_snapshot_ = false;
  }

  // `complete`: no further page follows.
  void tell(std::vector<Change> changes, const Cursor& to, std::string_view source, bool complete) {
    const Revision base = std::max(backlog_, Revision(1));
    std::vector<FeedItem> items = feed_order(std::move(changes), told_, to, line_.follow.prefix);
    Revision commit;
    for (const FeedItem& item : items) {
      // No cursor points inside a commit, so --count stops only between commits.
      if (enough() && item.change.record->version != commit) return;
      commit = item.change.record->version;
      if (std::exchange(told_, item.behind) != item.behind) backlog_ = base;
      if (complete && &item == &items.back())
        told_.revision = std::max(told_.revision, std::exchange(backlog_, {}));
      buffer_.write_line([&](LineWriter& line) {
        add_change(line.set("event", "change"), item.change);
        line.set("source", source).set("cursor", resumable());
      });
      ++lines_;
    }
    if (enough()) return;
    told_ = to;
    backlog_ = complete ? Revision() : base;
  }

  [[nodiscard]] std::string resumable() const {
    return backlog_cursor(bind_to_rules(told_, reader_), backlog_);
  }

  [[nodiscard]] bool enough() const {
    return !resetting_ && line_.follow.count != 0 && lines_ >= line_.follow.count;
  }

  void on_changed(const StateChanged& changed) {
    // Keys that new rules make readable can be older than the cursor. And only the coordinator
    // knows whether the cursor is still in its history.
    missed_ = changed.resume != bind_to_rules(changed.to, reader_) ||
              changed.to.epoch != told_.epoch || changed.source == ChangeSource::kSnapshot;
    if (missed_ || enough() || changed.to.revision <= told_.revision) return;
    std::vector<Change> news = changed.changes;
    std::erase_if(news,
                  [&](const Change& change) { return change.record->version <= told_.revision; });
    if (changed.cleared) {
      if (news.empty()) told_ = changed.to;
      Json line;
      line.set("event", "cleared").set("swarm", config_.swarm);
      buffer_.add(line.set("cursor", resumable()));
    }
    tell(std::move(news), changed.to, source_word(changed.source), /*complete=*/true);
  }

  // They have no cursor, and don't count: they are as they are now.
  void on_ephemeral(const EphemeralChanged& news) {
    for (const Change& change : news.changes) {
      if (!feed_selects(line_.follow.prefix, change.key)) continue;
      Json line;
      line.set("event", "ephemeral");
      buffer_.add(line.add_all(change_json(change)));
    }
  }

  void on_delivery(const Delivery& delivery) {
    if (const auto* news = get_if<EphemeralChanged>(&delivery);
        news != nullptr && line_.follow.ephemeral)
      on_ephemeral(*news);
    if (const auto* changed = get_if<StateChanged>(&delivery); changed && !missed_)
      on_changed(*changed);
    if (const auto* link = get_if<LinkChanged>(&delivery)) {
      if (link->link == Link::kLost || link->link == Link::kBehind)
        say(fmt::format("{}: {}; trying again", to_text(link->link), link->text));
      if (link->link == Link::kAttached && lost_) say("reconnected");
      lost_ = link->link == Link::kLost || (lost_ && link->link != Link::kAttached);
      if (link->link == Link::kEnded) ended_ = Error{link->code, link->text};
    }
  }

  [[nodiscard]] int fetch_pause() const {
    if (!missed_) return -1;
    return client_ && buffer_.empty() ? 0 : 500;
  }

  int follow() {
    for (const Delivery& delivery : std::exchange(early_, {})) on_delivery(delivery);
    while (true) {
      const bool room = buffer_.size() < kBufferBytes;
      if (reader_gone_) return kReaderGone;
      if (buffer_.empty() && enough()) return kExitDone;
      if (buffer_.empty() && ended_) return fail(*ended_, line_.json);
      pollfd fds[] = {{signals_.fd(), POLLIN, 0},
                      {room ? queue_.fd() : -1, POLLIN, 0},
                      {STDOUT_FILENO, static_cast<short>(buffer_.empty() ? 0 : POLLOUT), 0}};
      if (poll(fds, 3, fetch_pause()) < 0) continue;
      if (const int signal = signals_.take(); signal != 0) return 128 + signal;
      // POLLERR without data to write: the reader closed its end.
      if ((fds[2].revents & (POLLERR | POLLHUP)) != 0 && buffer_.empty()) return kReaderGone;
      if (fds[2].revents != 0 && !buffer_.empty() && !buffer_.write_some()) return kReaderGone;
      if (!room) continue;
      queue_.clear();
      DeliveryQueue::Taken taken = queue_.take();
      for (const Delivery& delivery : taken.deliveries) on_delivery(delivery);
      missed_ = missed_ || taken.dropped;
      const Status fetched = missed_ && buffer_.empty() && !enough() ? fetch() : Status();
      if (!fetched && !is_temporary(fetched.error().code)) ended_ = fetched.error();
    }
  }

  int end(int exit) {
    leave();
    if (exit == kReaderGone) return 128 + 13;  // as a program that SIGPIPE ended
    Json line;
    line.set("event", "cursor").set("cursor", resumable());
    buffer_.add(line);
    if (buffer_.flush(kTailFlushMillis))
      say(fmt::format("resume with: waggle tail --from {}{}", resumable(),
                      config_.swarm == "default" ? "" : " --swarm " + config_.swarm));
    return exit;
  }

  // Says goodbye, so that it is not listed any longer.
  void leave() {
    const auto deadline =
        std::chrono::steady_clock::now() + std::chrono::milliseconds(kTailLeaveMillis);
    bool left = ended_.has_value() || !runtime_->post(LeaveCommand{});
    while (!left && std::chrono::steady_clock::now() < deadline) {
      pollfd fd{queue_.fd(), POLLIN, 0};
      (void)poll(&fd, 1, 20);
      queue_.clear();
      for (const Delivery& delivery : queue_.take().deliveries)
        if (const auto* link = get_if<LinkChanged>(&delivery))
          left = left || link->link == Link::kEnded;
    }
    runtime_.reset();
  }

  static constexpr int kReaderGone = -1;

  const CommandLine& line_;
  const Config& config_;
  Signals signals_;  // before the first thread
  DeliveryQueue queue_;
  LineBuffer buffer_;
  std::unique_ptr<AgentRuntime> runtime_;
  std::vector<Delivery> early_;
  std::chrono::steady_clock::duration connecting_{};
  Welcome reader_;  // has the read permissions under which `told_` was reached
  Cursor told_;     // everything up to here is in the buffer or written
  std::uint64_t lines_ = 0;
  bool lost_ = false;
  bool reader_gone_ = false;
  bool missed_ = false;  // there are changes to fetch: more pages, or those that the queue dropped
  std::unique_ptr<RequestClient> client_;  // between two pages
  Revision backlog_;                       // the base of `told_`; see backlog_cursor()
  bool in_snapshot_ = false;
  bool resetting_ = false;
  std::optional<Error> ended_;
};

}  // namespace

int tail(const CommandLine& line, const Config& config) {
  if (line.follow.every_change) return tail_every_change(line, config);
  return Tail(line, config).run();
}

}  // namespace waggle::cli
