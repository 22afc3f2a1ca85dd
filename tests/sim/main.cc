// waggle_sim: runs seeds of the simulated world.
//
//   waggle_sim --seeds N [--from S] [--jobs J]   N seeds, from S on (default 1); J processes,
//                                                as many as there are cores if it is not said
//   waggle_sim --seed S [--trace]                one seed, with its story
//   waggle_sim ... --fingerprints                also print a hash of each run, to compare builds
//
// Stops at the first finding, with --keep-going at none. Exit codes: 0 all held; 1 a checker found
// something, or a failed check of the cores aborted a process; 2 wrong arguments.

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <new>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/sim/frame_codec.h"
#include "tests/sim/offer_script.h"
#include "tests/sim/random_world.h"

namespace {

using namespace waggle::sim;

constexpr std::uint64_t kTwiceEvery = 20;

struct Arguments {
  std::uint64_t seeds = 100;
  std::uint64_t from = 1;
  std::uint64_t jobs = static_cast<std::uint64_t>(std::max(sysconf(_SC_NPROCESSORS_ONLN), 1L));
  bool trace = false;
  bool one = false;
  bool keep_going = false;
  bool partial = false;
  bool fingerprints = false;
};

// Of one job. It stands in memory that all jobs share, so that one that is aborted leaves it
// behind.
struct Total {
  struct Fault {
    char name[64];
    std::uint64_t number;
  };
  std::uint64_t running = 0;  // the seed
  std::uint64_t seeds = 0;
  std::uint64_t failed = 0;
  std::uint64_t commits = 0;
  std::uint64_t writes = 0;
  std::uint64_t deeds = 0;
  std::int64_t virtual_millis = 0;
  std::int64_t slowest_heal = 0;
  std::uint64_t slowest_seed = 0;
  Fault faults[160] = {};

  void count(std::string_view name, std::uint64_t number) {
    for (Fault& fault : faults) {
      if (fault.name[0] == '\0') name.copy(fault.name, sizeof fault.name - 1);
      if (name.substr(0, sizeof fault.name - 1) != fault.name) continue;
      fault.number += number;
      return;
    }
    std::abort();  // more kinds of faults than there is room for
  }
  void add(const Total& other) {
    seeds += other.seeds;
    failed += other.failed;
    commits += other.commits;
    writes += other.writes;
    deeds += other.deeds;
    virtual_millis += other.virtual_millis;
    if (other.slowest_heal > slowest_heal) {
      slowest_heal = other.slowest_heal;
      slowest_seed = other.slowest_seed;
    }
    for (const Fault& fault : other.faults)
      if (fault.name[0] != '\0') count(fault.name, fault.number);
  }
};

struct Shared {
  std::atomic<std::uint64_t> next;  // the seed that nobody has taken yet
  std::atomic<bool> stop = false;
};

std::optional<Arguments> parse(int count, char** words) {
  Arguments arguments;
  for (int i = 1; i < count; ++i) {
    const std::string_view word = words[i];
    const auto number = [&](std::uint64_t& to) {
      if (i + 1 >= count) return false;
      const std::string_view text = words[++i];
      const auto parsed = std::from_chars(text.data(), text.data() + text.size(), to);
      return parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
    };
    if (word == "--seeds"          ? !number(arguments.seeds)
        : word == "--from"         ? !number(arguments.from)
        : word == "--jobs"         ? !number(arguments.jobs) || arguments.jobs == 0
        : word == "--seed"         ? !(arguments.one = number(arguments.from))
        : word == "--trace"        ? (arguments.trace = true, false)
        : word == "--partial"      ? (arguments.partial = true, false)
        : word == "--keep-going"   ? (arguments.keep_going = true, false)
        : word == "--fingerprints" ? (arguments.fingerprints = true, false)
                                   : true)
      return std::nullopt;
  }
  if (arguments.one) arguments.seeds = arguments.jobs = 1;
  return arguments;
}

RunResult run(std::uint64_t seed, const Arguments& arguments) {
  RunOptions options;
  options.told = arguments.trace;
  options.codec = frame_codec();
  Plan plan = Plan::drawn(seed);
  plan.hash_output = arguments.fingerprints;
  plan.partial = plan.partial || arguments.partial;
  RunResult result = run_world(plan, std::move(options));
  if (auto violation = check_offer_script(seed, arguments.trace))
    result.findings.push_back({"rounds", *std::move(violation)});
  return result;
}

// A seed that ends the process is named all the same: this line is printed after the abort's text.
const Total* running = nullptr;
void name_seed(int signal) {
  char line[96];
  const auto end =
      fmt::format_to_n(line, sizeof line, "seed {} aborted: ./dev sim --seed {} --trace\n",
                       running->running, running->running);
  (void)!write(STDERR_FILENO, line, end.size < sizeof line ? end.size : sizeof line);
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

void run_seed(std::uint64_t seed, const Arguments& arguments, Total& total) {
  total.running = seed;
  ++total.seeds;
  RunResult result = run(seed, arguments);
  if (arguments.fingerprints) {
    fmt::print("fingerprint {} {:016x}\n", seed, result.fingerprint);
    std::fflush(stdout);
  }
  if (seed % kTwiceEvery == 0 && !arguments.trace && result.findings.empty()) {
    const RunResult again = run(seed, arguments);
    if (again.fingerprint != result.fingerprint)
      result.findings.push_back({"determinism", "the same seed made another run", 0});
  }
  total.commits += result.commits;
  total.writes += result.writes;
  total.deeds += result.deeds;
  total.virtual_millis += result.virtual_millis;
  for (const auto& [name, number] : result.faults) total.count(name, number);
  if (result.healed_millis > total.slowest_heal) {
    total.slowest_heal = result.healed_millis;
    total.slowest_seed = seed;
  }
  if (result.findings.empty()) return;
  ++total.failed;
  for (const Finding& finding : result.findings)
    std::printf("seed %llu at %.3f s: %s: %s\n", static_cast<unsigned long long>(seed),
                static_cast<double>(finding.at) / 1000.0, finding.checker.c_str(),
                finding.text.c_str());
  std::printf("  again: ./dev sim --seed %llu --trace%s\n", static_cast<unsigned long long>(seed),
              arguments.partial ? " --partial" : "");
  std::fflush(stdout);
}

void run_job(const Arguments& arguments, Shared& shared, Total& total) {
  running = &total;
  while (!shared.stop) {
    const std::uint64_t seed = shared.next++;
    if (seed - arguments.from >= arguments.seeds) return;
    run_seed(seed, arguments, total);
    if (total.failed > 0 && !arguments.keep_going) shared.stop = true;
  }
}

pid_t fork_job(const Arguments& arguments, Shared& shared, Total& total) {
  std::fflush(stdout);
  const pid_t child = fork();
  if (child != 0) return child;
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  run_job(arguments, shared, total);
  std::exit(0);
}

// One that is aborted has failed in its seed; with --keep-going another one goes on after it.
void run_jobs(const Arguments& arguments, Shared& shared, Total* totals) {
  std::map<pid_t, Total*> jobs;
  for (std::uint64_t job = 0; job < arguments.jobs; ++job)
    jobs[fork_job(arguments, shared, totals[job])] = &totals[job];
  int status = 0;
  for (pid_t ended = wait(&status); ended > 0; ended = wait(&status)) {
    Total& total = *jobs.at(ended);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0) continue;
    ++total.failed;
    if (!arguments.keep_going) {
      shared.stop = true;
    } else if (shared.next - arguments.from < arguments.seeds) {
      jobs[fork_job(arguments, shared, total)] = &total;
    }
  }
}

void tell(const Arguments& arguments, const Total& total, double seconds) {
  std::map<std::string, std::uint64_t> faults;
  for (const Total::Fault& fault : total.faults)
    if (fault.name[0] != '\0') faults[fault.name] = fault.number;
  for (const auto& [name, number] : faults) fmt::print("  {:>11} {}\n", number, name);
  fmt::print(
      "{} seeds from {}, {} failed; {:.1f} seeds/s; {} writes, {} commits, {} steps, {:.1f} "
      "virtual hours; slowest to heal: seed {}, {:.1f} s\n",
      total.seeds, arguments.from, total.failed, static_cast<double>(total.seeds) / seconds,
      total.writes, total.commits, total.deeds,
      static_cast<double>(total.virtual_millis) / 3'600'000.0, total.slowest_seed,
      static_cast<double>(total.slowest_heal) / 1000.0);
}

}  // namespace

int main(int count, char** words) {
  const std::optional<Arguments> arguments = parse(count, words);
  if (!arguments) {
    std::fprintf(
        stderr,
        "usage: waggle_sim [--seeds N] [--from S] [--jobs J] [--keep-going] [--fingerprints]\n"
        "       waggle_sim --seed S [--trace]\n"
        "With --partial, every world has partial replicas.\n");
    return 2;
  }
  std::signal(SIGABRT, name_seed);
  std::signal(SIGSEGV, name_seed);
  const auto started = std::chrono::steady_clock::now();
  const std::size_t bytes = sizeof(Shared) + sizeof(Total) * arguments->jobs;
  void* const memory =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) {
    std::perror("waggle_sim: no memory to share");
    return 1;
  }
  auto* const shared = new (memory) Shared{arguments->from};
  auto* const totals = reinterpret_cast<Total*>(shared + 1);
  for (std::uint64_t job = 0; job < arguments->jobs; ++job) new (&totals[job]) Total();
  if (arguments->one) {
    run_job(*arguments, *shared, totals[0]);  // in this process, for a debugger
  } else {
    run_jobs(*arguments, *shared, totals);
  }
  Total total;
  for (std::uint64_t job = 0; job < arguments->jobs; ++job) total.add(totals[job]);
  tell(*arguments, total,
       std::chrono::duration<double>(std::chrono::steady_clock::now() - started).count());
  return total.failed > 0 ? 1 : 0;
}
