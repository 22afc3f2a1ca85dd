#include "agent/realtime/job_runner.h"

#include <utility>

#include "features/realtime/limits.h"

namespace waggle::realtime {

JobResults run_jobs(const Simulation& simulation, const Timeline& history, const Frame& frame,
                    JobResults earlier) {
  if (frame.jobs.empty() || !simulation.step) return {};
  JobResults results;
  Table table = *history.latest();
  std::size_t bytes = 0;
  for (const auto& [number, job] : frame.jobs) {
    StepResult& result = results[number];
    if (const auto found = earlier.find(number); found != earlier.end()) {
      result = std::move(found->second);
    } else {
      result = run_step(simulation, job.input, table, history,
                        {job.view_tick, frame.interpolation_delay});
    }
    if (const Status written = table.write(result.writes, {.writer = job.input.agent}); !written)
      result = {written.error()};
    bytes += result.bytes();
    if (bytes >= kStepBytes) break;  // the rest comes again in a later frame
  }
  return results;
}

}  // namespace waggle::realtime
