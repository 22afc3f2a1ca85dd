#include "memory/forks.h"

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <iostream>

#include <pthread.h>
#include <unistd.h>

namespace waggle {
namespace {

std::atomic<unsigned> fork_count = 0;
std::atomic<bool> store_threads_started = false;
std::atomic<bool> store_threads_lost = false;

void watch_forks() {
  [[maybe_unused]] static const int kRegistered = pthread_atfork(nullptr, nullptr, [] {
    ++fork_count;
    store_threads_lost = store_threads_started.load();
  });
}

}  // namespace

ForkCheck::ForkCheck() : forks_(fork_count) {
  watch_forks();
}

bool ForkCheck::inherited() const {
  return forks_ != fork_count;
}

void note_store_threads() {
  watch_forks();
  if (store_threads_started.exchange(true)) return;
  on_exit(
      [](int status, void*) {
        if (store_threads_lost) exit_now(status);
      },
      nullptr);
}

Status check_can_open_store(const std::string& directory) {
  if (directory.empty() || !store_threads_lost) return {};
  return failed(Code::kUnsupported,
                "a forked child cannot open a data directory after its parent has opened one; "
                "start a new program, as multiprocessing's 'spawn' method does");
}

void flush_standard_streams() {
  std::cout.flush();
  std::clog.flush();
  std::wcout.flush();
  std::wclog.flush();
}

void exit_now(int status) {
  flush_standard_streams();
  (void)std::fflush(nullptr);
  _exit(status);
}

}  // namespace waggle
