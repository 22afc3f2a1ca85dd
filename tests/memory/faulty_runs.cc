#include "tests/memory/faulty_runs.h"

#include <array>
#include <filesystem>
#include <memory>
#include <new>
#include <stdexcept>
#include <utility>

#include <fcntl.h>
#include <rocksdb/db.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "memory/database/rocksdb_opened_db.h"
#include "memory/database/rocksdb_zeroed_log.h"
#include "memory/rocksdb_store.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "memory/snapshot/snapshot_file.h"
#include "tests/memory/rows.h"

namespace waggle::test {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kBefore = 5;  // revisions of a store that is there before a run

RocksdbOptions options_in(const std::string& root, StoreKeyPtr key = nullptr) {
  RocksdbOptions options;
  options.path = root + "/store";
  options.write_buffer_bytes = std::size_t{256} << 10;
  options.key = std::move(key);
  options.history.bytes = 1000;  // so that faults also hit checkpoints
  return options;
}
StoreKeyPtr some_key() {
  return std::make_shared<const StoreKey>(StoreKey::Bytes{7, 7, 7});
}

constexpr std::size_t kTextBytes = 30;

Batch revision(std::uint64_t at) {
  return known_commit(at, kTextBytes);
}

// Empty, or why no more was acknowledged.
std::string commit(RocksdbStore& store, Notes& notes, std::uint64_t from, std::uint64_t count) {
  for (std::uint64_t at = from; at < from + count; ++at) {
    notes.asked = at;
    if (store.commit(revision(at)) != CommitResult::kDone) {
      if (store.commit(revision(at)) == CommitResult::kDone) return "BROKEN: went on after unknown";
      return store.failure().empty() ? "BROKEN: no reason was given" : store.failure();
    }
    notes.acknowledged = at;
  }
  return {};
}

struct Held {
  std::uint64_t head = 0;
  Epoch epoch;
  std::string wrong;
};
Held held(RocksdbStore& store) {
  const auto state = store.load_coordinator();
  if (!state) return {0, {}, "can't be loaded: " + state.error().text};
  Held found;
  found.epoch = state->store.epoch;
  if (state->swarms.size() == 1) found.head = state->swarms[0].head.value();
  found.wrong = wrong_in(*state, kTextBytes);
  return found;
}

std::string within(const Held& found, std::uint64_t acknowledged, std::uint64_t asked) {
  if (!found.wrong.empty()) return found.wrong;
  if (found.head >= acknowledged && found.head <= asked) return {};
  return "head " + std::to_string(found.head) + ", acknowledged " + std::to_string(acknowledged) +
         ", asked " + std::to_string(asked);
}

// A store that opens without a word, has all that was acknowledged, and goes on.
std::string goes_on(const RocksdbOptions& options, std::uint64_t acknowledged,
                    std::uint64_t asked) {
  const auto store = open_rocksdb(options);
  if (!store) return "refused: " + store.error().text;
  const Held found = held(**store);
  if (std::string wrong = within(found, acknowledged, asked); !wrong.empty()) return wrong;
  if ((*store)->commit(revision(found.head + 1)) != CommitResult::kDone)
    return "does not go on: " + (*store)->failure();
  return {};
}

void make_store(const RocksdbOptions& options, std::uint64_t revisions) {
  const auto store = open_rocksdb(options);
  if (!store) throw std::runtime_error(store.error().text);
  for (std::uint64_t at = 1; at <= revisions; ++at)
    if ((*store)->commit(revision(at)) != CommitResult::kDone) throw std::runtime_error("commit");
}

SnapshotSink into_file(SnapshotFile& file) {
  return [&file](std::string_view bytes) { return file.write(bytes); };
}

// ---- the runs ----------------------------------------------------------------------------------

// From the first start on: makes the store, commits, compacts, commits.
Run first_life(std::string name, const StoreKeyPtr& key) {
  const auto live = [key](const std::string& root, Notes& notes) -> std::string {
    const auto store = open_rocksdb(options_in(root, key));
    if (!store) return store.error().text;
    if (std::string stopped = commit(**store, notes, 1, 4); !stopped.empty()) return stopped;
    const Status compacted = (*store)->compact();
    if (std::string stopped = commit(**store, notes, 5, 2); !stopped.empty()) return stopped;
    return compacted ? std::string() : compacted.error().text;
  };
  const auto check = [key](const std::string& root, std::uint64_t acknowledged,
                           std::uint64_t asked) {
    return goes_on(options_in(root, key), acknowledged, asked);
  };
  return {std::move(name), [](const std::string&) {}, live, check};
}

// Commits until the write-ahead log has zeros ahead. Then an unsynced batch is written over them,
// and a large one removes them and checkpoints the journal of writers.
Run zeroed_log(std::string name, const StoreKeyPtr& key) {
  Run run = first_life(std::move(name), key);
  run.live = [key](const std::string& root, Notes& notes) -> std::string {
    const auto store = open_rocksdb(options_in(root, key));
    if (!store) return store.error().text;
    if (std::string stopped = commit(**store, notes, 1, 19); !stopped.empty()) return stopped;
    for (const std::size_t bytes : {std::size_t{2'000}, kTornLogBytes}) {
      Batch batch{{AuxRow{SwarmId("bees"), AuxTable::kUploads, "k", testing::noise(bytes, 1)},
                   AuxRow{SwarmId("bees"), AuxTable::kUploads, "k", {}}}};
      if (bytes == kTornLogBytes) batch.rows.emplace_back(CompactRow{SwarmId("bees")});
      if ((*store)->commit(batch) != CommitResult::kDone) return (*store)->failure();
      if (std::string stopped = commit(**store, notes, notes.asked + 1, 1); !stopped.empty())
        return stopped;
    }
    return {};
  };
  return run;
}

// A later start: recovers what is in the log.
Run later_life() {
  const auto live = [](const std::string& root, Notes& notes) -> std::string {
    notes.asked = notes.acknowledged = kBefore;
    const auto store = open_rocksdb(options_in(root));
    if (!store) return store.error().text;
    if (std::string wrong = held(**store).wrong; !wrong.empty()) return wrong;
    return commit(**store, notes, kBefore + 1, 3);
  };
  const auto check = [](const std::string& root, std::uint64_t acknowledged, std::uint64_t asked) {
    return goes_on(options_in(root), acknowledged, asked);
  };
  return {"later life", [](const std::string& root) { make_store(options_in(root), kBefore); },
          live, check};
}

// At the level "written" nothing is synced by a commit, but everything when the store is closed.
// What is lost before that is told, or it is the end of what nobody synced.
Run written_life() {
  const auto options = [](const std::string& root) {
    RocksdbOptions all = options_in(root);
    all.sync = false;
    return all;
  };
  const auto live = [options](const std::string& root, Notes& notes) -> std::string {
    {
      const auto store = open_rocksdb(options(root));
      if (!store) return store.error().text;
      std::string stopped = commit(**store, notes, 1, 5);
      notes.acknowledged = 0;
      if (!stopped.empty()) return stopped;
    }
    notes.acknowledged = 5;
    return {};
  };
  const auto check = [options](const std::string& root, std::uint64_t acknowledged,
                               std::uint64_t asked) -> std::string {
    const auto store = open_rocksdb(options(root));
    if (store) return within(held(**store), acknowledged == 5 ? 5 : 0, asked);
    const bool told = store.error().text.find("lost acknowledged commits") != std::string::npos;
    return told && acknowledged < 5 ? std::string() : store.error().text;
  };
  return {"level written", [](const std::string&) {}, live, check};
}

// A store of format 1, which its first opening raises.
Run raise() {
  const auto prepare = [](const std::string& root) {
    make_store(options_in(root), kBefore);
    // Older formats have no log, so move every record into the checkpoint.
    if (!open_rocksdb(options_in(root)).value()->maintain(INT64_MAX / 2))
      throw std::runtime_error(root);
    const std::string path = root + "/store/db";
    std::vector<std::string> names;
    std::vector<rocksdb::ColumnFamilyDescriptor> families;
    if (!rocksdb::DB::ListColumnFamilies({}, path, &names).ok()) throw std::runtime_error(path);
    for (const std::string& name : names)
      families.emplace_back(name, rocksdb::ColumnFamilyOptions());
    std::vector<rocksdb::ColumnFamilyHandle*> handles;
    OpenedDb raw = nullptr;
    if (!rocksdb::DB::Open({}, path, families, &handles, &raw).ok()) throw std::runtime_error(path);
    const std::unique_ptr<rocksdb::DB> db(std::exchange(raw, nullptr));
    for (rocksdb::ColumnFamilyHandle* handle : handles) {
      if (handle->GetName() == "meta" && !db->Put({}, handle, "format", "1").ok())
        throw std::runtime_error(path);
      if (handle->GetName() == "detached" && !db->DropColumnFamily(handle).ok())
        throw std::runtime_error(path);
      db->DestroyColumnFamilyHandle(handle);
    }
  };
  Run run = later_life();
  run.name = "raise of the format";
  run.prepare = prepare;
  return run;
}

// A snapshot takes the place of an older one.
Run save() {
  const auto prepare = [](const std::string& root) {
    make_store(options_in(root), kBefore);
    std::string holder;
    SnapshotFile file;
    if (!file.open(root + "/bees.wsnap", false) ||
        !save_store(root + "/store", {"old", 5}, nullptr, into_file(file), holder) ||
        !file.finish())
      throw std::runtime_error("the first snapshot");
  };
  const auto live = [](const std::string& root, Notes& notes) -> std::string {
    notes.asked = 1;
    std::string holder;
    SnapshotFile file;
    Status done = file.open(root + "/bees.wsnap", true);
    if (!done) return done.error().text;
    const auto saved = save_store(root + "/store", {"new", 6}, nullptr, into_file(file), holder);
    if (!saved) return saved.error().text;
    done = file.finish();
    if (!done) return done.error().text;
    notes.acknowledged = 1;
    return {};
  };
  const auto check = [](const std::string& root, std::uint64_t acknowledged,
                        std::uint64_t) -> std::string {
    const auto found = check_snapshot(root + "/bees.wsnap", StoreKeyPtr());
    if (!found) return found.error().text;
    if (acknowledged == 1 && found->summary.head.program != "new") return "the old one is back";
    return goes_on(options_in(root), kBefore, kBefore);
  };
  return {"save of a snapshot", prepare, live, check};
}

// A store is made of a snapshot. Cut short it is no store, and says so.
Run restore() {
  const auto request = [](const std::string& root) {
    return RestoreRequest{root + "/bees.wsnap", root + "/store", Epoch(8)};
  };
  const auto prepare = [](const std::string& root) {
    save().prepare(root);
    fs::remove_all(root + "/store");
  };
  const auto live = [request](const std::string& root, Notes& notes) -> std::string {
    notes.asked = kBefore;
    const auto restored = restore_snapshot(request(root));
    if (!restored) return restored.error().text;
    notes.acknowledged = kBefore;
    return {};
  };
  const auto check = [request](const std::string& root, std::uint64_t acknowledged,
                               std::uint64_t) -> std::string {
    if (acknowledged == 0 && !fs::exists(root + "/store/db")) {
      // Nothing began, or a rest that is no store and is cleared away by the next attempt.
      if (fs::exists(root + "/store/db.restore")) {
        const auto refused = open_rocksdb(options_in(root));
        if (refused) return "a rest of a restore was taken for a new store";
        if (refused.error().text.find("was interrupted") == std::string::npos)
          return refused.error().text;
      }
      const auto again = restore_snapshot(request(root));
      if (!again) return "can't be restored again: " + again.error().text;
    }
    const auto store = open_rocksdb(options_in(root));
    if (!store) return store.error().text;
    const Held found = held(**store);
    if (found.epoch != Epoch(8)) return "not in the new epoch";
    return within(found, kBefore, kBefore);
  };
  return {"restore", prepare, live, check};
}

// The log is damaged, the loss is accepted, a new epoch begins. In the old one the store may never
// go on.
Run rollback() {
  const auto accepting = [](const std::string& root) {
    RocksdbOptions options = options_in(root);
    options.accept_rollback = true;
    return options;
  };
  const auto prepare = [](const std::string& root) {
    make_store(options_in(root), kBefore);
    std::string log;
    for (const auto& entry : fs::directory_iterator(root + "/store/db"))
      if (entry.path().extension() == ".log" && entry.file_size() > 0) log = entry.path();
    const int file = ::open(log.c_str(), O_RDWR);
    char byte = 0;
    const auto at = static_cast<off_t>(fs::file_size(log) / 2);
    if (pread(file, &byte, 1, at) != 1) throw std::runtime_error(log);
    byte = static_cast<char>(byte ^ 1);
    if (pwrite(file, &byte, 1, at) != 1) throw std::runtime_error(log);
    ::close(file);
  };
  const auto live = [accepting](const std::string& root, Notes& notes) -> std::string {
    const auto store = open_rocksdb(accepting(root));
    if (!store) return store.error().text;
    const Held found = held(**store);
    if (!found.wrong.empty()) return found.wrong;
    notes.asked = 1;
    SwarmRow swarm = swarm_row("bees", found.head);
    swarm.last_conflict = ConflictId(1);  // as in known_commit()
    swarm.lineage = {{Epoch(7), Revision(found.head)}};
    if ((*store)->commit(synced({StoreRow{Epoch(8), {}}, swarm})) != CommitResult::kDone)
      return (*store)->failure();
    notes.acknowledged = 1;
    return {};
  };
  const auto check = [accepting](const std::string& root, std::uint64_t acknowledged,
                                 std::uint64_t) -> std::string {
    {
      const auto store = open_rocksdb(options_in(root));
      if (store) {
        const Held found = held(**store);
        if (!found.wrong.empty()) return found.wrong;
        return found.epoch == Epoch(8) ? std::string() : "the old epoch goes on after a loss";
      }
      if (acknowledged == 1) return "the new epoch is gone: " + store.error().text;
      if (store.error().text.find("--accept-rollback") == std::string::npos)
        return store.error().text;
    }
    const auto store = open_rocksdb(accepting(root));
    if (!store) return "can't be accepted again: " + store.error().text;
    return (*store)->rolled_back().empty() ? "accepted without a word" : held(**store).wrong;
  };
  return {"accepted rollback", prepare, live, check};
}

// An agent's writes, every third only written and not synced.
Run agent_life() {
  const auto options = [](const std::string& root) {
    RocksdbOptions all = options_in(root);
    all.kind = StoreKind::kAgent;
    return all;
  };
  const auto live = [options](const std::string& root, Notes& notes) -> std::string {
    const auto store = open_rocksdb(options(root));
    if (!store) return store.error().text;
    for (std::uint64_t seq = 1; seq <= 6; ++seq) {
      notes.asked = seq;
      if ((*store)->commit(Batch{{outbox_row(1, seq, 1)}, seq % 3 != 0}) != CommitResult::kDone)
        return (*store)->failure();
      if (seq % 3 != 0) notes.acknowledged = seq;
    }
    return {};
  };
  const auto check = [options](const std::string& root, std::uint64_t acknowledged,
                               std::uint64_t asked) -> std::string {
    const auto store = open_rocksdb(options(root));
    if (!store) return store.error().text;
    const auto state = (*store)->load_agent();
    if (!state) return state.error().text;
    RowTable written;
    for (std::size_t seq = 1; seq <= state->outbox.size(); ++seq)
      written.apply(outbox_row(1, seq, 1));
    return within(
        {state->outbox.size(), {}, difference(lines_of(*state), lines_of(written.load_agent()))},
        acknowledged, asked);
  };
  return {"agent", [](const std::string&) {}, live, check};
}

}  // namespace

const std::vector<Run>& runs() {
  static const std::vector<Run> all = {first_life("first life", nullptr),
                                       first_life("first life, encrypted", some_key()),
                                       later_life(),
                                       agent_life(),
                                       written_life(),
                                       raise(),
                                       save(),
                                       restore(),
                                       rollback(),
                                       zeroed_log("zeroed log", nullptr),
                                       zeroed_log("zeroed log, encrypted", some_key())};
  return all;
}

Ended in_child(const std::function<std::string()>& work) {
  std::array<int, 2> out{};
  if (pipe(out.data()) != 0) throw std::runtime_error("no pipe");
  const pid_t child = fork();
  if (child < 0) throw std::runtime_error("no child");
  if (child == 0) {
    ::close(out[0]);
    std::string text;
    try {
      text = work();
    } catch (const std::exception& error) {
      text = std::string("BROKEN: threw ") + error.what();
    }
    (void)!::write(out[1], text.data(), text.size());
    _exit(0);
  }
  ::close(out[1]);
  Ended ended;
  std::array<char, 4096> part{};
  for (ssize_t got = 0; (got = ::read(out[0], part.data(), part.size())) > 0;)
    ended.text.append(part.data(), static_cast<std::size_t>(got));
  ::close(out[0]);
  int status = 0;
  waitpid(child, &status, 0);
  ended.signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
  return ended;
}

Notes& shared_notes() {
  static Notes* const notes =
      new (mmap(nullptr, sizeof(Notes), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0))
          Notes{};
  return *notes;
}

}  // namespace waggle::test
