// All agents edit one document: get, think, put with if_unchanged. Every put has a unique value.

#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/apps/numbers.h"

namespace waggle::sim {
namespace {

class DocumentEditor final : public Application {
 public:
  using Application::Application;

  void on_command(const AgentSeen& agent, const Command& command) override {
    if (const auto* read = get_if<ReadCommand>(&command))
      process(agent.index).open_reads.insert(read->request);
  }

  void on_commit(const Batch& batch) override {
    for (const Row& row : batch.rows)
      if (const auto* record = std::get_if<RecordRow>(&row); record && record->key == document_)
        check(*record->record);
  }

 private:
  // What a process has received through the reads of all workloads. It is kept after the process
  // ends, because the process's writes may commit later.
  struct Process {
    std::map<std::uint64_t, RequestId> received;  // the first read that returned each value
    std::set<RequestId> open_reads;
  };

  Process& process(std::size_t n) {
    return processes_[{world_.agent_id(n), world_.machine(n).life()}];
  }

  void start(std::size_t n) override {
    if (!plan_.observes(n)) read_later(n);
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    if (const auto* failure = get_if<CommandFailed>(&delivery))
      process(n).open_reads.erase(failure->request);
    const auto* done = get_if<ReadDone>(&delivery);
    if (done == nullptr) return;
    process(n).open_reads.erase(done->request);
    for (const Change& change : done->changes)
      if (change.key == document_)
        process(n).received.try_emplace(number_of(change.record), done->request);
  }

  void read_later(std::size_t n) {
    later(n, 1'500, [this, n] {
      if (faults_over()) return;
      ask(n, read_key(document_), [this, n](const Delivery& delivery) {
        if (!holds_alternative<ReadDone>(delivery)) return read_later(n);
        later(n, 800, [this, n] { put(n); });
      });
    });
  }

  // Sometimes the next edit begins while this put is pending.
  void put(std::size_t n) {
    const bool waits = random_.chance(3, 4);
    ask(n, put_number(document_, ++values_, ExpectUnchanged{}),
        [this, n, waits](const Delivery& /*delivery*/) {
          if (waits) read_later(n);
        });
    if (!waits) read_later(n);
  }

  void check(const Record& written) {
    const RecordPtr replaced = committed_at(document_, Revision(written.version.value() - 1));
    const Deed* put = truth_.ledger.of(written.writer);
    if (!replaced || put == nullptr || replaced->writer.agent == put->agent) return;
    truth_.story.count("documents replaced with if_unchanged");
    const Process& writer = processes_[{put->agent, put->life}];
    const auto read = writer.received.find(number_of(replaced));
    if (read != writer.received.end() && read->second < put->request) return;
    // The process may have died between storing the put and delivering an earlier read.
    if (!writer.open_reads.empty() && *writer.open_reads.begin() < put->request) return;
    // A restore can bring back the value from which an earlier process derived a queued put.
    for (const auto& [id, earlier] : processes_)
      if (truth_.restores > 0 && id.first == put->agent && id.second < put->life &&
          earlier.received.contains(number_of(replaced)))
        return;
    truth_.found("follows_reads",
                 fmt::format("{} replaced version {} of {}, which its writer had not received",
                             put->id, replaced->version.value(), document_.value()));
  }

  const Key document_{"app/document"};
  std::map<std::pair<AgentId, std::uint64_t>, Process> processes_;  // by agent and life
  std::uint64_t values_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_document_editor(World& world) {
  return std::make_unique<DocumentEditor>(world);
}

}  // namespace waggle::sim
