#pragma once

// The two families of a WriterJournal in memory, for its tests and the simulator.

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "base/check.h"
#include "capnp/records.h"
#include "memory/commit_store.h"
#include "memory/rows/stored_rows.h"
#include "memory/rows/writer_journal.h"

namespace waggle::test {

class JournaledRows final : public RowSink {
 public:
  using Rows = std::map<std::string, std::string, std::less<>>;

  explicit JournaledRows(std::size_t bytes_max) : bytes_max_(bytes_max), journal_(bytes_max) {}

  // Returns how many operations the batch has.
  std::size_t commit(const std::vector<Row>& rows) {
    operations_ = 0;
    journal_.append(rows, *this);
    return operations_;
  }
  void restart() {
    journal_ = WriterJournal(bytes_max_);
    for (const auto& [family, rows] : families)
      for (const auto& [key, value] : rows)
        WAGGLE_CHECK(journal_.restore(family, key, value).has_value());
  }
  // Restarts, and returns whether it has exactly the state's writers and outcomes.
  bool recovers(const CoordinatorState& state) {
    restart();
    Rows writers;
    Rows outcomes;
    for (const WriterRow& row : state.writers)
      writers[store_keys::writer({row.swarm, row.agent, row.incarnation})] = encode_stored(row);
    for (const OutcomeRow& row : state.outcomes)
      outcomes[store_keys::outcome({{row.swarm, row.agent, row.incarnation}, row.seq})] =
          encode_stored(row.outcomes);
    return read(kWritersFamily) == writers && read(kOutcomesFamily) == outcomes;
  }

  void put(std::string_view family, std::string_view key, std::string_view value) override {
    ++operations_;
    families[family][std::string(key)] = value;
  }
  void remove(std::string_view family, std::string_view key) override {
    ++operations_;
    families[family].erase(std::string(key));
  }
  void remove(std::string_view family, const store_keys::Range& range) override {
    ++operations_;
    Rows& rows = families[family];
    rows.erase(rows.lower_bound(range.begin), rows.lower_bound(range.end));
  }

  std::map<std::string_view, Rows> families;

 private:
  Rows read(std::string_view family) {
    Rows found;
    const auto scan = [&](const WriterJournal::Visit& visit) {
      for (const auto& [key, value] : families[family]) (void)visit(key, value);
      return Status();
    };
    (void)journal_.read(scan, family, [&](std::string_view key, std::string_view value) {
      WAGGLE_CHECK(found.empty() || found.rbegin()->first < key);
      found.emplace(key, family == kWritersFamily
                             ? encode_stored(stored_rows::writer(key, value).value())
                             : encode_stored(stored_rows::outcomes(key, value).value().outcomes));
      return Status();
    });
    return found;
  }

  std::size_t bytes_max_;
  WriterJournal journal_;
  std::size_t operations_ = 0;
};

}  // namespace waggle::test
