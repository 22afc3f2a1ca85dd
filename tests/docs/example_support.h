#pragma once

// What the manual's C++ fragments take from the first program in docs/clients/cpp.md.

#include <chrono>
#include <iostream>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

#include <waggle/agent.h>
#include <waggle/state_synchronizer.h>

using namespace std::chrono_literals;

// Throws instead of exiting, so that the other examples still run.
template <typename T>
T must(waggle::Expected<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

struct ExampleSwarm {
  ExampleSwarm() { must(agent->wait_attached(30s)); }

  std::unique_ptr<waggle::StateSynchronizer> hive = must(waggle::StateSynchronizer::open({}));
  std::unique_ptr<waggle::SwarmAgent> agent = must(waggle::SwarmAgent::open(
      {.coordinator = hive->endpoint(), .swarm = "bees", .agent = "scout"}));
};

// Collects what is written to std::cout, until text() is called.
class CapturedOutput {
 public:
  CapturedOutput() = default;
  CapturedOutput(const CapturedOutput&) = delete;
  CapturedOutput& operator=(const CapturedOutput&) = delete;
  ~CapturedOutput() { std::cout.rdbuf(original_); }

  // Restores std::cout first, because Boost.Test reports its failures there.
  [[nodiscard]] std::string text() const {
    std::cout.rdbuf(original_);
    return buffer_.str();
  }

 private:
  std::stringbuf buffer_;
  std::streambuf* original_ = std::cout.rdbuf(&buffer_);
};
