// The embedded coordinator, and its conflict resolution as a plain function.

#include <map>
#include <set>
#include <thread>

#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/text.h"
#include "base/time.h"
#include "bindings/python/native/simulation.h"
#include "bindings/python/native/state_requests.h"
#include "bindings/python/native/support.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/realtime/checks.h"
#include "ops/config/section_settings.h"
#include "ops/json/value_json.h"
#include "ops/repeated_offers.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle::python {
namespace {

Policy parse_policy(const Arguments& rule) {
  return value_or_throw(cli::read_policy(*rule.json().object()));
}

Policies parse_policies(const Json& rules) {
  std::vector<Policy> given;
  for (const Json& rule : *rules.array()) given.push_back(parse_policy(Arguments(rule)));
  Policies policies;
  value_or_throw(policies.add_all(std::move(given)));
  return policies;
}

Schedule parse_schedule(Json::Object given) {
  const DocumentFields fields("schedule", given);
  std::string name;
  std::string swarm = "default";
  value_or_throw(fields.read_text("name", limits::kIdBytes, name));
  value_or_throw(fields.read_text("swarm", limits::kIdBytes, swarm));
  given.erase("name");
  given.erase("swarm");
  return value_or_throw(read_schedule_document(name, SwarmId(swarm), given));
}

// `sources` has the agent and the base version of each offer, oldest first.
std::string resolve_offers(const std::string& rule, const std::string& calls,
                           const std::vector<std::pair<std::string, std::uint64_t>>& sources) {
  const Policy policy = parse_policy(parse_options(rule));
  value_or_throw(Policies().add(policy));
  const auto offers = value_or_throw(parse_offers(value_or_throw(parse_json(calls))));
  RoundQuestion question{};
  question.policy = &policy;
  std::set<std::string> agents;
  for (const OfferCommand& offer : offers) {
    if (!offer.invalid.empty()) throw CodedError(Code::kRejected, offer.invalid);
    const auto& [agent, version] = sources.at(question.answers.size());
    if (agent.empty() || agents.insert(agent).second) ++question.roster;
    question.answers.push_back(
        {AgentId(agent),
         AnswerKind::kOffer,
         {offer.value.value(), Revision(version), offer.hints.timestamp.value(), offer.hints}});
  }
  const RoundDecision decision = decide_with_repeats(std::move(question));
  Json result = Json::object({{"outcome", to_text(decision.outcome)}});
  if (!decision.unused.empty()) {
    result.set("text", decision.unused.front().text);
  } else if (decision.made) {
    cli::add_value(result, *decision.made);
  } else if (decision.winner) {
    result.set("winner", std::uint64_t{*decision.winner});
  }
  return result.dump();
}

class NativeCoordinator : public ProcessBound {
 public:
  using Simulations = std::map<std::string, NativeSimulation*>;  // by category

  NativeCoordinator(const std::string& text, const Simulations& simulations) {
    const Arguments given = parse_options(text);
    CoordinatorRuntimeOptions options;
    options.listen = given.text("listen");
    options.data = given.text("data");
    options.users = value_or_throw(LocalUsers::named(given.texts("allowed_users")));
    options.core.policies = parse_policies(*given.find("policies"));
    for (const Json& one : *given.find("schedules")->array())
      value_or_throw(add_schedule(parse_schedule(*one.object()), options.core.schedules));
    for (const auto& [category, simulation] : simulations) {
      value_or_throw(realtime::check_category(category));
      options.core.simulations[category] = simulation->start();
    }
    prepare_store(options.data);
    const WithoutGil released;
    runtime_ = value_or_throw(CoordinatorRuntime::open(options));
    endpoint_ = runtime_->endpoint();
    thread_ = std::jthread([this](const std::stop_token& stop) {
      const std::stop_callback on_stop(stop, [this] { runtime_->stop(); });
      ended_ = runtime_->run();
    });
  }

  [[nodiscard]] std::string endpoint() const { return endpoint_; }

  // Throws if the coordinator had stopped because of an error.
  void close() {
    if (inherited() || std::exchange(closed_, true)) return;
    const WithoutGil released;
    thread_.request_stop();
    thread_.join();
    runtime_.reset();
    value_or_throw(ended_);
  }

 private:
  std::unique_ptr<CoordinatorRuntime> runtime_;
  std::string endpoint_;
  Status ended_;
  bool closed_ = false;
  std::jthread thread_;
};

}  // namespace

void bind_coordinator(py::module_& module) {
  module.def("check_policies",
             [](const std::string& rules) { parse_policies(value_or_throw(parse_json(rules))); });
  module.def("check_json", [](const std::string& text) { value_or_throw(parse_json(text)); });
  module.def("resolve", &resolve_offers);
  BoundClass<NativeCoordinator>(module, "Coordinator")
      .def(py::init<const std::string&, const NativeCoordinator::Simulations&>())
      .def("endpoint", &NativeCoordinator::endpoint)
      .def("close", &NativeCoordinator::close);
}

}  // namespace waggle::python
