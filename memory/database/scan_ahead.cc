#include "memory/database/scan_ahead.h"

#include <cstddef>
#include <future>
#include <semaphore>
#include <string>

#include "base/bytes.h"

namespace waggle {
namespace {

// Passes one batch at a time between two threads. An empty batch is the last. Its users are
// noexcept, because the other thread would wait forever for one that has thrown.
class BatchChannel {
 public:
  void send(std::string_view batch) {
    empty_.acquire();
    batch_ = batch;
    full_.release();
  }
  // Returns false at the end. The old buffer of `batch` is used again.
  bool receive(std::string& batch) {
    full_.acquire();
    batch.swap(batch_);
    empty_.release();
    return !batch.empty();
  }

 private:
  std::string batch_;
  std::binary_semaphore empty_{1};
  std::binary_semaphore full_{0};
};

Status send_rows(RocksdbDatabase& database, std::string_view family,
                 BatchChannel& channel) noexcept {
  constexpr std::size_t kBatchBytes = std::size_t{64} << 10;
  ByteWriter rows;
  Status scanned = database.scan(family, {}, {}, [&](std::string_view key, std::string_view value) {
    if (rows.view().size() >= kBatchBytes) {
      channel.send(rows.view());
      rows.clear();
    }
    rows.string(key);
    rows.string(value);
    return Status();
  });
  if (!rows.view().empty()) channel.send(rows.view());
  channel.send({});
  return scanned;
}

// After a failure it only discards the batches, so that the sender can finish.
Status visit_rows(BatchChannel& channel, const RocksdbDatabase::Visit& visit) noexcept {
  Status visited;
  for (std::string batch; channel.receive(batch);) {
    for (ByteReader rows("rows", batch); visited && !rows.at_end();) {
      const std::string_view key = rows.string(batch.size());
      visited = visit(key, rows.string(batch.size()));
    }
  }
  return visited;
}

}  // namespace

Status scan_ahead(RocksdbDatabase& database, std::string_view family,
                  const RocksdbDatabase::Visit& visit) {
  BatchChannel channel;
  auto scanned =
      std::async(std::launch::async, [&] { return send_rows(database, family, channel); });
  const Status visited = visit_rows(channel, visit);
  return visited ? scanned.get() : visited;
}

}  // namespace waggle
