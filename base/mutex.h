#pragma once

// A mutex and its lock, annotated for clang's -Wthread-safety, which the linter enforces. The
// standard ones have no annotations in libstdc++.

#include <mutex>

#if defined(__clang__)
#define WAGGLE_LOCK_ANNOTATION(annotation) __attribute__((annotation))
#else
#define WAGGLE_LOCK_ANNOTATION(annotation)
#endif

// Follows the name of a field that may only be used with the mutex held.
#define WAGGLE_GUARDED_BY(mutex) WAGGLE_LOCK_ANNOTATION(guarded_by(mutex))
// Follows the parameters of a function, or of a wait's predicate, whose caller holds the mutex.
#define WAGGLE_REQUIRES(...) WAGGLE_LOCK_ANNOTATION(requires_capability(__VA_ARGS__))

namespace waggle {

class WAGGLE_LOCK_ANNOTATION(capability("mutex")) Mutex {
 private:
  friend class MutexLock;
  friend class MutexUnlock;
  std::mutex mutex_;
};

// Holds a mutex for its scope. Pass it to std::condition_variable like any std::unique_lock.
class WAGGLE_LOCK_ANNOTATION(scoped_lockable) MutexLock : public std::unique_lock<std::mutex> {
 public:
  explicit MutexLock(Mutex& mutex) WAGGLE_LOCK_ANNOTATION(acquire_capability(mutex))
      : unique_lock(mutex.mutex_) {}
  ~MutexLock() WAGGLE_LOCK_ANNOTATION(release_capability()) {}

  void lock() WAGGLE_LOCK_ANNOTATION(acquire_capability()) { unique_lock::lock(); }
  void unlock() WAGGLE_LOCK_ANNOTATION(release_capability()) { unique_lock::unlock(); }
};

// Releases a held mutex for its scope. Unlike MutexLock::unlock(), the analysis accepts it in a
// function that the lock's owner calls.
class WAGGLE_LOCK_ANNOTATION(scoped_lockable) MutexUnlock {
 public:
  explicit MutexUnlock(Mutex& mutex) WAGGLE_LOCK_ANNOTATION(release_capability(mutex))
      : mutex_(mutex.mutex_) {
    mutex_.unlock();
  }
  ~MutexUnlock() WAGGLE_LOCK_ANNOTATION(release_capability()) { mutex_.lock(); }
  MutexUnlock(const MutexUnlock&) = delete;
  MutexUnlock& operator=(const MutexUnlock&) = delete;

 private:
  std::mutex& mutex_;
};

}  // namespace waggle
