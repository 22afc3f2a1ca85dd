#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "protocol/calls/writes.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/tree_checker.h"
#include "tests/sim/tree_edits.h"

namespace waggle::sim {
namespace {

std::set<std::string> ancestors_of(std::string node,
                                   const std::map<std::string, std::string>& parents) {
  std::set<std::string> ancestors;
  while (parents.contains(node) && ancestors.insert(parents.at(node)).second)
    node = parents.at(node);
  return ancestors;
}

class TreeEditor final : public Application {
 public:
  using Application::Application;

  void on_commit(const Batch& batch) override {
    const Revision cleared = truth_.history->cleared_before(truth_.history->head());
    if (cleared != cleared_) return start_over();
    checker_.take(batch);
  }
  void on_restore() override { start_over(); }

  void at_end(const std::vector<AgentSeen>& agents) override {
    for (const std::string& node : removable_) checker_.allow_removal(node);
    for (std::string& fault : checker_.finish()) truth_.found("trees", std::move(fault));
    for (const AgentSeen& agent : agents) {
      const std::vector<tree::Node>& listed = devices_[agent.index].listed;
      if (!checker_.matches(listed) || listed != devices_.front().listed)
        truth_.found("trees", agent.name + " lists a different tree than was committed");
    }
  }

 private:
  struct Device {
    std::vector<tree::Node> listed;
    std::int64_t edited_at = -1;
  };

  void start(std::size_t n) override {
    devices_[n] = {};
    list_later(n);
  }

  // Keeps listing after the last edit, so that at_end() has a current listing.
  void list_later(std::size_t n) {
    later(n, faults_over() ? 3'000 : 600, [this, n] {
      const tree::Listing all{.deleted = true, .embeddings = true};
      ask(n, tree_command({}, all), [this, n](const Delivery& delivery) {
        const auto* read = get_if<TreeDelivery>(&delivery);
        if (read != nullptr) devices_[n].listed = read->answer->nodes;
        if (!faults_over() && !plan_.observes(n)) later(n, 100, [this, n] { edit(n); });
        list_later(n);
      });
    });
  }

  void edit(std::size_t n) {
    const TreeEdit edit = random_tree_edit(random_, devices_[n].listed, ++edits_);
    if (const auto* deletion = std::get_if<tree::HardDelete>(&edit.action)) {
      // The view does not include an edit of the same instant yet.
      if (devices_[n].edited_at == world_.now()) return;
      allow_subtree_removal(n, deletion->id);
      // A deletion commits only if the application has received the subtree's current version.
      ask(n, tree_command({}, tree::Listing{.deleted = true}));
    }
    devices_[n].edited_at = world_.now();
    ask(n, tree_command({}, edit.action),
        [this, node = edit.node, line = edit.line, era = era_](const Delivery& delivery) {
          const auto* settled = get_if<WriteSettled>(&delivery);
          if (settled == nullptr) return;
          truth_.story.count("tree edits");
          const Code code = settled->outcome.code;
          if (!line.empty() && era == era_ && (code == Code::kCommitted || code == Code::kParked))
            checker_.expect_line(node, line);
        });
  }

  // A hard delete may remove exactly what the device's view has below the node just before it. A
  // listing cannot tell that: if it has to wait, it shows a later state.
  void allow_subtree_removal(std::size_t n, const std::string& root) {
    std::map<std::string, std::string> parents;
    const Key places = tree::make_key("t", tree::Field::kPlace, "*");
    for (const Change& change : world_.agent(n).view_all(places.value())) {
      const std::string place = register_of(change.record.get()).value().bytes;
      parents.emplace(tree::parse_key(change.key).value().node, place.substr(0, place.rfind('@')));
    }
    // A pending move can close a cycle, which is shown with its lowest id at the top level.
    if (const auto cycle = ancestors_of(root, parents); cycle.contains(root))
      parents.erase(*cycle.begin());
    removable_.insert(root);
    for (const auto& [node, parent] : parents)
      if (ancestors_of(node, parents).contains(root)) removable_.insert(node);
  }

  // A restore or a clear discards nodes and lines by design, so check from the remaining state on.
  void start_over() {
    ++era_;
    cleared_ = truth_.history->cleared_before(truth_.history->head());
    checker_ = {};
    for (const auto& [key, record] : truth_.history->records())
      if (tree::is_tree_key(key) && record->live()) checker_.take(key, register_of(record.get()));
  }

  std::vector<Device> devices_ = std::vector<Device>(plan_.agents);
  TreeChecker checker_;
  std::set<std::string> removable_;
  std::uint64_t edits_ = 0;
  std::uint64_t era_ = 0;
  Revision cleared_;
};

}  // namespace

std::unique_ptr<Checker> make_tree_editor(World& world) {
  return std::make_unique<TreeEditor>(world);
}

}  // namespace waggle::sim
