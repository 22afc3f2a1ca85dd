#pragma once

// Decides which pending updates one reader receives next. It stores only the names of changed
// items (keys or entities). The sender looks up the current value when an item's turn comes, so
// repeated changes coalesce and the queue is bounded by the number of items.
//
// Each subscription is a stream with its own frequency, batch window and budget. Items are served
// by deadline: the time of their first unsent change plus a delay that grows as priority falls.
// Waiting items therefore overtake newer, more important ones, and none starves.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/time.h"
#include "protocol/sessions/delivery_options.h"

namespace waggle {

// A bandwidth limit that is charged after sending, so an item of any size eventually passes.
class ByteBudget {
 public:
  // Zero means unlimited. An idle budget saves up 100 ms of traffic.
  void set_rate(std::uint64_t bytes_per_second) { rate_ = bytes_per_second; }

  [[nodiscard]] Instant available_at() const {
    return {rate_ == 0 ? INT64_MIN : paid_until_micros_ / kMicrosPerMilli};
  }

  void charge(std::size_t bytes, Instant now) {
    if (rate_ != 0) {
      paid_until_micros_ = std::max(paid_until_micros_, (now.millis - kBurst) * kMicrosPerMilli) +
                           static_cast<std::int64_t>(bytes * 1'000'000 / rate_);
    }
  }

 private:
  static constexpr std::int64_t kMicrosPerMilli = 1'000;
  static constexpr std::int64_t kBurst = 100;

  std::uint64_t rate_ = 0;
  std::int64_t paid_until_micros_ = INT64_MIN;
};

template <typename Item>
class DeliveryScheduler {
 public:
  using StreamId = std::uint64_t;

  // How long an item yields to newer items for each level of priority between them.
  static constexpr Millis kDelayPerPriority{250};

  // Adds a stream, or changes its options and keeps its pending items.
  void configure(StreamId id, const DeliveryOptions& options) {
    Stream& stream = streams_[id];
    stream.options = options;
    stream.budget.set_rate(options.bytes_per_second);
  }

  void remove(StreamId id) { streams_.erase(id); }

  // Limits all streams together.
  void set_total_budget(std::uint64_t bytes_per_second) { total_.set_rate(bytes_per_second); }

  // Queues an item to be sent at `due` or later. An item already queued keeps the earlier time.
  void mark(StreamId id, const Item& item, Instant due) {
    Stream& stream = streams_.at(id);
    const auto [entry, added] = stream.due.try_emplace(item, due);
    if (!added) {
      if (entry->second <= due) {
        return;
      }
      stream.queue.erase({entry->second, item});
      entry->second = due;
    }
    stream.queue.emplace(due, item);
  }

  void cancel(StreamId id, const Item& item) {
    Stream& stream = streams_.at(id);
    if (const auto entry = stream.due.find(item); entry != stream.due.end()) {
      stream.queue.erase({entry->second, item});
      stream.due.erase(entry);
    }
  }

  [[nodiscard]] std::size_t pending(StreamId id) const { return streams_.at(id).due.size(); }

  // The earliest time at which drain() sends something. It may be in the past.
  [[nodiscard]] Instant next_due() const {
    Instant next = Instant::never();
    for (const auto& [id, stream] : streams_) {
      next = std::min(next, stream.ready_at());
    }
    return std::max(next, total_.available_at());
  }

  // Builds one batch. Calls `send(stream, item)`, which returns the bytes it used, until nothing
  // is due or a budget or `max_bytes` is spent. `send` must not add or remove streams.
  template <typename Send>
  void drain(Instant now, std::size_t max_bytes, Send send) {
    std::vector<std::pair<StreamId, Stream*>> ready;
    for (auto& [id, stream] : streams_) {
      if (stream.ready_at() <= now) {
        ready.emplace_back(id, &stream);
      }
    }
    std::size_t sent = 0;
    while (!ready.empty() && sent < max_bytes && total_.available_at() <= now) {
      const auto [id, stream] = *std::ranges::min_element(
          ready, {}, [](const auto& entry) { return entry.second->deadline(); });
      const std::size_t bytes = send(id, stream->pop());
      sent += bytes;
      total_.charge(bytes, now);
      stream->budget.charge(bytes, now);
      if (bytes > 0) {
        stream->next_batch = now + stream->options.min_interval;
      }
      std::erase_if(ready, [now](const auto& entry) { return !entry.second->can_continue(now); });
    }
  }

 private:
  struct Stream {
    DeliveryOptions options;
    ByteBudget budget;
    Instant next_batch{INT64_MIN};
    std::map<Item, Instant> due;
    std::set<std::pair<Instant, Item>> queue;

    [[nodiscard]] Instant ready_at() const {
      if (queue.empty()) {
        return Instant::never();
      }
      return std::max(
          {queue.begin()->first + options.batch_window, next_batch, budget.available_at()});
    }

    [[nodiscard]] bool can_continue(Instant now) const {
      return !queue.empty() && queue.begin()->first <= now && budget.available_at() <= now;
    }

    [[nodiscard]] Instant deadline() const {
      Millis delay{(kHighestPriority - options.priority) * kDelayPerPriority.count};
      if (options.consistency == ConsistencyLevel::kTemporal) {
        delay = std::min(delay, options.max_staleness);
      }
      return queue.begin()->first + delay;
    }

    Item pop() {
      Item item = std::move(queue.extract(queue.begin()).value().second);
      due.erase(item);
      return item;
    }
  };

  std::map<StreamId, Stream> streams_;
  ByteBudget total_;
};

}  // namespace waggle
