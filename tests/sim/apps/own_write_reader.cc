// Each agent writes rising numbers to a key of its own and reads them back, also as its first
// action after a restart, before it has reached the coordinator.

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/apps/numbers.h"

namespace waggle::sim {
namespace {

class OwnWriteReader final : public Application {
 public:
  using Application::Application;

  void on_restore() override { std::ranges::fill(acknowledged_, Acknowledged()); }

 private:
  struct Acknowledged {
    std::uint64_t number = 0;
    Revision revision;
  };

  [[nodiscard]] Key key_of(std::size_t n) const { return Key("app/own/" + name(n)); }

  void start(std::size_t n) override {
    if (!plan_.observes(n)) later(n, 0, [this, n] { read(n); });
  }

  void read(std::size_t n) {
    ask(n, read_key(key_of(n)),
        [this, n, due = acknowledged_[n], restores = truth_.restores](const Delivery& delivery) {
          const auto* done = get_if<ReadDone>(&delivery);
          const RecordPtr shown = done != nullptr ? done->changes.front().record : nullptr;
          if (done != nullptr && restores == truth_.restores) check(n, number_of(shown), due);
          later(n, 1'500, [this, n, shown] { write(n, shown ? shown->version : Revision()); });
        });
  }

  void check(std::size_t n, std::uint64_t shown, const Acknowledged& due) {
    if (truth_.history->cleared_before(truth_.history->head()) > due.revision) return;
    truth_.story.count("own writes read back");
    if (shown < due.number)
      truth_.found("own_writes", fmt::format("{} read {} after its write of {} was acknowledged",
                                             name(n), shown, due.number));
  }

  // A write that expects a version enters the view only with its outcome.
  void write(std::size_t n, Revision version) {
    if (faults_over()) return;
    const Expect expect = random_.chance(1, 4) ? Expect(ExpectVersion{version}) : Expect();
    const std::uint64_t number = ++written_;
    ask(n, put_number(key_of(n), number, expect),
        [this, n, number, restores = truth_.restores](const Delivery& delivery) {
          const auto* settled = get_if<WriteSettled>(&delivery);
          if (settled && settled->outcome.code == Code::kCommitted && restores == truth_.restores)
            acknowledged_[n] = {number, settled->outcome.revision};
          const bool crashes = plan_.crash_agents && random_.chance(1, 10);
          later(n, 5, [this, n, crashes] { crashes && !faults_over() ? restart(n) : read(n); });
        });
  }

  // Random crashes rarely fall between an acknowledgment and the update that follows it.
  void restart(std::size_t n) {
    truth_.story.count("agent crashes after an acknowledgment");
    world_.stop_agent(n, random_.chance(1, 2));
    world_.start_agent(n);
  }

  std::vector<Acknowledged> acknowledged_ = std::vector<Acknowledged>(plan_.agents);
  std::uint64_t written_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_own_write_reader(World& world) {
  return std::make_unique<OwnWriteReader>(world);
}

}  // namespace waggle::sim
