// While a core has express traffic, even a small commit must leave the host's thread free.

#include <boost/test/unit_test.hpp>

#include "memory/memory_store.h"
#include "runtime/io/journal.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

struct OneRowCore final : Core {
  void step(const Event&, const Now&, Actions&) override {}
  void finish(const Now&, Actions& actions) override {
    actions.persist.rows.emplace_back(StoreRow{});
  }
  void express(const Now&, ExpressActions& actions) override { actions.active = active; }
  bool full() const override { return false; }
  bool active = false;
};

struct UnconnectedTransport final : Transport {
  void receive(std::vector<Event>&, std::size_t) override {}
  void send(const Send&) override {}
};

BOOST_AUTO_TEST_SUITE(express_test)

BOOST_AUTO_TEST_CASE(small_commits_are_handed_off_only_during_express_traffic) {
  for (const bool active : {false, true}) {
    OneRowCore core;
    core.active = active;
    UnconnectedTransport transport;
    MemoryStore store;
    ThreadJournal journal(store);
    SystemClock clock;
    Host(core, transport, journal, clock, {}).turn();
    BOOST_TEST(journal.counters().handed_off == (active ? 1U : 0U));
    BOOST_TEST(journal.counters().inlined == (active ? 0U : 1U));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
