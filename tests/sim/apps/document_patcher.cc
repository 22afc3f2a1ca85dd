// All agents patch one document. Each process creates an array in it, appends rising numbers to
// that, and removes the oldest by its position. They often queue a patch behind another.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/json/json_document.h"
#include "resolver/update.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"

namespace waggle::sim {
namespace {

class DocumentPatcher final : public Application {
 public:
  using Application::Application;

  void on_commit(const Batch& batch) override {
    for (const Row& row : batch.rows)
      if (const auto* record = std::get_if<RecordRow>(&row); record && record->key == document_)
        check(record->record);
  }

 private:
  struct Process {
    std::size_t agent = 0;
    std::string array;
    std::vector<std::uint64_t> items{};  // once its patches have all applied
    bool has_failed = false;
  };
  using ProcessPtr = std::shared_ptr<Process>;

  [[nodiscard]] Json document_in(const RecordPtr& record) const {
    const Register* const document = document_at(record.get(), path_);
    return parse_json(document != nullptr ? document->bytes : "{}").value();
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    if (holds_alternative<CommandFailed>(delivery)) has_failed_call_[n] = true;
  }

  void start(std::size_t n) override {
    has_failed_call_[n] = false;
    if (plan_.observes(n)) return;
    const auto process = std::make_shared<Process>(n, fmt::format("{}.{}", name(n), ++written_));
    later(n, 1'500,
          [this, process] { patch(process, fmt::format(R"({{"{}":[]}})", process->array)); });
  }

  void patch_next(const ProcessPtr& process) {
    std::vector<std::uint64_t>& items = process->items;
    if (items.size() > 1 && random_.chance(1, 3)) {
      items.erase(items.begin());
      return patch(process, fmt::format(R"([{{"op":"remove","path":"/{}/0"}}])", process->array));
    }
    items.push_back(++written_);
    patch(process,
          fmt::format(R"([{{"op":"add","path":"/{}/-","value":{}}}])", process->array, written_));
  }

  void patch(const ProcessPtr& process, const std::string& text) {
    if (faults_over() || process->has_failed) return;
    const Entry entry{
        document_, ExpectUnchanged{}, path_.empty() ? Op(PutOp{}) : field_op(path_, PutOp{}), {}};
    ask(process->agent, patch_command(entry, text, /*retry=*/true),
        [this, process, items = process->items](const Delivery& delivery) {
          on_answer(*process, items, delivery);
        });
    later(process->agent, random_.chance(1, 2) ? 20 : 1'500,
          [this, process] { patch_next(process); });
  }

  // Until one of a process's patches fails, each must have the effect that it counted on.
  void on_answer(Process& process, const std::vector<std::uint64_t>& items,
                 const Delivery& answer) {
    const auto* settled = get_if<WriteSettled>(&answer);
    const History& history = *truth_.history;
    if (settled == nullptr || truth_.restores > 0 || history.cleared_before(history.head()))
      process.has_failed = true;
    if (process.has_failed) return;
    const Outcome& outcome = settled->outcome;
    process.has_failed = outcome.code != Code::kCommitted;
    // The coordinator needs no retry. After a failed listing, the base is a version that is not
    // kept.
    if (outcome.code == Code::kConflict && path_.empty() && !has_failed_call_[process.agent])
      return truth_.found(
          "patches", fmt::format("a patch of {} was refused: {}", process.array, outcome.text));
    if (process.has_failed) return;
    const Json document = document_in(committed_at(document_, outcome.revision));
    const Json* const array = document.find(process.array);
    const std::string expected = fmt::format("[{}]", fmt::join(items, ","));
    if (array == nullptr || array->dump() != expected)
      truth_.found("patches", fmt::format("{} is not {} in version {}: {}", process.array, expected,
                                          outcome.revision.value(), document.dump()));
  }

  void check(const RecordPtr& written) {
    if (!written->live()) return;
    truth_.story.count("documents patched");
    const Json before =
        document_in(committed_at(document_, Revision(written->version.value() - 1)));
    const Json after = document_in(written);
    const auto changed = std::ranges::count_if(before.members(), [&](const auto& member) {
      const Json* const now = after.find(member.first);
      return now == nullptr || *now != member.second;
    });
    if (changed > 1)
      truth_.found("patches", fmt::format("version {} has changed {} to {}",
                                          written->version.value(), before.dump(), after.dump()));
  }

  const Key document_{"app/patched"};
  // The agent applies the patch of a map's field itself.
  const std::vector<std::string> path_ = std::vector<std::string>(random_.between(0, 1), "field");
  std::vector<bool> has_failed_call_ = std::vector<bool>(plan_.agents);
  std::uint64_t written_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_document_patcher(World& world) {
  return std::make_unique<DocumentPatcher>(world);
}

}  // namespace waggle::sim
