// Plays the same match over a slow link without compensation, and then with each kind of authority.

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <functional>
#include <future>
#include <numeric>
#include <span>

#include <waggle/state_synchronizer.h>

#include "examples/arena/bot.h"
#include "examples/arena/delay_proxy.h"

namespace arena {
namespace {

using namespace std::chrono_literals;
using Bots = std::vector<std::unique_ptr<Bot>>;

constexpr const char* kUsage =
    "usage: ./dev demo arena [OPTIONS]\n"
    "  --bots N      players, 2 to 64 (default 8)\n"
    "  --seconds N   length of each match, 1 to 600 (default 6)\n"
    "  --delay MS    in each direction, 0 to 500 (default 100)\n"
    "  --jitter MS   added to or taken from the delay, 0 to 200 (default 20)\n";

struct Options {
  unsigned bots = 8;
  unsigned seconds = 6;
  unsigned delay = 100;
  unsigned jitter = 20;
};

struct Match {
  bool compensated;
  bool agent_authority;
};

bool parse_option(std::string_view name, std::string_view text, Options& options) {
  const auto read = [&](unsigned& value, unsigned least, unsigned most) {
    const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
    return error == std::errc() && end == text.end() && value >= least && value <= most;
  };
  if (name == "--bots") return read(options.bots, 2, 64);
  if (name == "--seconds") return read(options.seconds, 1, 600);
  if (name == "--delay") return read(options.delay, 0, 500);
  return name == "--jitter" && read(options.jitter, 0, 200);
}

// Runs in parallel, because each call takes several slow round trips.
void for_each_bot(unsigned count, const std::function<void(unsigned)>& work) {
  std::vector<std::future<void>> running;
  for (unsigned i = 0; i < count; ++i) running.push_back(std::async(std::launch::async, work, i));
  for (auto& one : running) one.get();
}

void wait_for_all(const Bots& bots, bool (Bot::*condition)()) {
  const auto deadline = std::chrono::steady_clock::now() + 1min;
  for_each_bot(static_cast<unsigned>(bots.size()), [&](unsigned i) {
    while (!std::invoke(condition, *bots[i])) {
      if (std::chrono::steady_clock::now() > deadline)
        throw std::runtime_error("a bot did not reach the authority's state");
      std::this_thread::sleep_for(10ms);
    }
  });
}

Score play(const Options& options, Match match) {
  const waggle::realtime::Simulation rules{
      .step = step, .timing = {.max_rewind = match.compensated ? 1s : 0s, .max_input_age = 10s}};
  waggle::SynchronizerConfig config;
  if (!match.agent_authority) config.simulations[kCategory] = rules;
  const auto coordinator = must(waggle::StateSynchronizer::open(config));
  const std::string direct = coordinator->endpoint();
  std::unique_ptr<waggle::SwarmAgent> referee;
  if (match.agent_authority) {
    referee = must(waggle::SwarmAgent::open({direct, kCategory, "referee"}));
    must(referee->claim(waggle::realtime::claim_pattern(kCategory)));
    must(waggle::Realtime(*referee, kCategory).join(rules));
  }
  const auto port = static_cast<std::uint16_t>(std::stoi(direct.substr(direct.rfind(':') + 1)));
  const DelayProxy proxy(port, 1ms * options.delay, 1ms * options.jitter);

  Bots bots(options.bots);
  for_each_bot(options.bots, [&](unsigned i) {
    bots[i] = std::make_unique<Bot>(proxy.endpoint(), i, match.compensated);
  });
  wait_for_all(bots, &Bot::converged);
  const auto start = std::chrono::steady_clock::now();
  for (unsigned frame = 0; frame < options.seconds * waggle::realtime::kTicksPerSecond; ++frame) {
    std::this_thread::sleep_until(start + 1.0s * frame / waggle::realtime::kTicksPerSecond);
    for (const auto& bot : bots) bot->play_frame(frame);
  }
  wait_for_all(bots, &Bot::all_answered);
  wait_for_all(bots, &Bot::converged);
  Score score;
  for (const auto& bot : bots) bot->add_to(score);
  return score;
}

void print_row(Match match, Score score) {
  if (score.errors.empty()) throw std::runtime_error("no move was accepted");
  std::ranges::sort(score.errors);
  const double mean = std::reduce(score.errors.begin(), score.errors.end()) /
                      static_cast<double>(score.errors.size());
  double hits = 0;
  std::chrono::duration<double, std::milli> latency{};
  std::chrono::duration<double, std::milli> rewind{};
  for (const auto& shot : score.shots) {
    if (shot.output == kHit) ++hits;
    latency += shot.compensation.latency;
    rewind += shot.compensation.rewind;
  }
  const double shots = std::max(1.0, static_cast<double>(score.shots.size()));
  std::printf("%-13s %-12s %6.1f cm %6.1f cm %7.1f%% of %-4zu %7.0f ms %4.0f ms %7d\n",
              match.compensated ? "with" : "without",
              match.agent_authority ? "agent" : "coordinator", mean,
              score.errors[score.errors.size() * 99 / 100], 100 * hits / shots, score.shots.size(),
              latency.count() / shots, rewind.count() / shots, score.failed);
  std::fflush(stdout);
}

int run(std::span<char*> words) {
  Options options;
  for (std::size_t i = 1; i < words.size(); i += 2) {
    if (std::string_view(words[i]) == "--help") {
      std::fputs(kUsage, stdout);
      return 0;
    }
    if (i + 1 < words.size() && parse_option(words[i], words[i + 1], options)) continue;
    std::fprintf(stderr, "arena: unknown option or invalid value: %s\n%s", words[i], kUsage);
    return 2;
  }
  std::printf("%u bots at 60 Hz for %u s, through a proxy with %u +/- %u ms of delay each way.\n\n",
              options.bots, options.seconds, options.delay, options.jitter);
  std::puts("                              prediction error");
  std::puts(
      "compensation  authority         mean       p99     hit accuracy round trip  rewind  failed");
  for (const Match match : {Match{false, false}, Match{true, false}, Match{true, true}})
    print_row(match, play(options, match));
  std::puts("\nAfter each match, every bot's view equalled the authority's state.");
  return 0;
}

}  // namespace
}  // namespace arena

int main(int argc, char** argv) {
  try {
    return arena::run({argv, static_cast<std::size_t>(argc)});
  } catch (const std::exception& error) {
    std::fprintf(stderr, "arena: %s\n", error.what());
    return 1;
  }
}
