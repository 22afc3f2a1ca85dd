// All agents patch one document, each process with rising numbers in a field of its own. They do
// not read it, and often queue a patch behind another.

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "resolver/update.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/apps/numbers.h"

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
  using Numbers = std::map<std::string, std::uint64_t>;

  static Numbers numbers_of(const RecordPtr& record) {
    Numbers numbers;
    if (const Register* document = register_in(record.get())) {
      const Json json = parse_json(document->bytes).value();
      for (const auto& [field, value] : json.members()) numbers[field] = std::stoull(value.dump());
    }
    return numbers;
  }

  void start(std::size_t n) override {
    if (!plan_.observes(n)) later(n, 1'500, [this, n] { patch(n); });
  }

  void patch(std::size_t n) {
    if (faults_over()) return;
    UpdateCommand command;
    command.key = document_;
    command.retry = true;
    const std::string field = fmt::format("{}.{}", name(n), world_.machine(n).life());
    command.patch = Json::object({{field, ++written_}}).dump();
    command.make = [key = document_, text = command.patch](const Record* current) {
      return patch_entries({key, ExpectUnchanged{}, PutOp{}, {}}, current, text);
    };
    ask(n, std::move(command), [this, n](const Delivery& delivery) {
      const auto* settled = get_if<WriteSettled>(&delivery);
      const History& history = *truth_.history;
      if (settled != nullptr && settled->outcome.code == Code::kConflict && truth_.restores == 0 &&
          !history.cleared_before(history.head()))
        truth_.found("patches", fmt::format("a patch of {}'s own field was refused: {}", name(n),
                                            settled->outcome.text));
    });
    later(n, random_.chance(1, 3) ? 5 : 1'500, [this, n] { patch(n); });
  }

  void check(const RecordPtr& written) {
    if (!written->live()) return;
    truth_.story.count("documents patched");
    const auto merged = written->metadata.find("merged_from");
    const std::string& writer =
        merged != written->metadata.end() ? merged->second : written->writer.agent.value();
    Numbers expected = numbers_of(committed_at(document_, Revision(written->version.value() - 1)));
    const Numbers found = numbers_of(written);
    const auto risen = std::ranges::find_if(found, [&](const auto& field) {
      return field.first.starts_with(writer + '.') && field.second > expected[field.first];
    });
    if (risen != found.end()) expected[risen->first] = risen->second;
    if (risen == found.end() || found != expected)
      truth_.found("patches", fmt::format("version {} of {} is not a newer patch by {}",
                                          written->version.value(), document_.value(), writer));
  }

  const Key document_{"app/patched"};
  std::uint64_t written_ = 0;
};

}  // namespace

std::unique_ptr<Checker> make_document_patcher(World& world) {
  return std::make_unique<DocumentPatcher>(world);
}

}  // namespace waggle::sim
