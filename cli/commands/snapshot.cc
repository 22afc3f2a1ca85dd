// `waggle snapshot save|verify|info|restore`: backups of a coordinator's store in one file.

#include <chrono>
#include <filesystem>
#include <thread>

#include <fmt/format.h>
#include <unistd.h>

#include "base/size_text.h"
#include "cli/commands/commands.h"
#include "cli/process/log.h"
#include "cli/process/output.h"
#include "memory/database/origin_stamp.h"
#include "memory/database/store_directory.h"
#include "memory/snapshot/cluster_snapshot.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "ops/input/durations.h"
#include "resolver/receipt.h"
#include "runtime/io/random.h"
#include "runtime/io/snapshot_socket.h"
#include "runtime/io/system_clock.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

constexpr std::chrono::milliseconds kAgain{50};

// ---- saying what is in one ---------------------------------------------------------------------

// Of a whole check there is an audit too, which counted the keys.
Json summary_json(const std::string& file, const SnapshotSummary& summary, const RowAudit* audit) {
  Json out;
  out.set("file", file).set("bytes", summary.bytes).set("digest", to_hex(summary.digest));
  out.set("made", wall_text(summary.head.made_wall_millis)).set("program", summary.head.program);
  out.set("format", kSnapshotFormat).set("store_format", summary.head.store_format);
  out.set("epoch", to_hex(summary.head.epoch.value()));
  Json swarms{Json::Array{}};
  for (const SnapshotSwarm& swarm : summary.head.swarms) {
    Json one;
    one.set("swarm", swarm.swarm.value()).set("revision", swarm.head.value());
    one.set("floor", swarm.floor.value());
    one.set("digest", swarm.digest ? Json(to_hex(*swarm.digest)) : Json());
    if (audit != nullptr) one.set("keys", audit->swarms().at(swarm.swarm).keys);
    swarms.push(std::move(one));
  }
  out.set("swarms", std::move(swarms)).set("rows", summary.rows);
  return out.set("families", families_json(summary.families));
}

std::string swarm_table(const SnapshotSummary& summary, const RowAudit* audit) {
  if (summary.head.swarms.empty()) return "no swarm\n";
  TableRows rows = {{"SWARM", "REVISION", "FLOOR", "KEYS", "DIGEST"}};
  for (const SnapshotSwarm& swarm : summary.head.swarms)
    rows.push_back({swarm.swarm.value(), std::to_string(swarm.head.value()),
                    std::to_string(swarm.floor.value()),
                    audit == nullptr ? "-" : std::to_string(audit->swarms().at(swarm.swarm).keys),
                    swarm.digest ? to_hex(*swarm.digest) : "-"});
  return table(rows);
}

std::string summary_text(const std::string& file, const SnapshotSummary& summary) {
  return fmt::format("{}: {}, {} of epoch {}, digest {}", file, size_text(summary.bytes),
                     counted(summary.head.swarms.size(), "swarm"),
                     to_hex(summary.head.epoch.value()), to_hex(summary.digest));
}

Report verify_report(const std::string& name, const CheckedSnapshot& checked) {
  return {summary_json(name, checked.summary, &checked.audit).set("ok", true),
          "verified " + summary_text(name, checked.summary) + '\n'};
}

Report info_report(const std::string& name, const SnapshotSummary& summary) {
  std::string text = summary_text(name, summary) + '\n';
  text += fmt::format("created {} by waggle {}, store format {}\n",
                      wall_text(summary.head.made_wall_millis), summary.head.program,
                      summary.head.store_format);
  text += swarm_table(summary, nullptr) + family_table(summary.families);
  return {summary_json(name, summary, nullptr), text};
}

// A cluster with one shard is also a valid snapshot of a coordinator, and has its fields too.
Result<Report> report_each_shard(SnapshotInput& input,
                                 Report (*describe)(const std::string&, const CheckedSnapshot&)) {
  const std::string& name = input.name();
  Result<ClusterSnapshot> snapshot = check_cluster_snapshot(input);
  if (!snapshot) return std::unexpected(snapshot.error());
  const bool single = snapshot->shards.size() == 1;
  Report all;
  Json::Array shards;
  for (CheckedSnapshot& shard : snapshot->shards) {
    // A swarm that has moved leaves a row on its former shard.
    std::erase_if(shard.summary.head.swarms, [&](const SnapshotSwarm& swarm) {
      return !single && shard.audit.swarms().at(swarm.swarm).row.deleted;
    });
    Report one = describe(single ? name : fmt::format("{}, shard {}", name, shards.size()), shard);
    all.text += one.text;
    shards.push_back(one.json.set("file", name));
  }
  if (single) all.json = shards.front();
  all.json.set("file", name).set("bytes", snapshot->bytes).set("ok", true);
  all.json.set("cluster", snapshot->manifest.cluster).set("shards", std::move(shards));
  return all;
}

// ---- save --------------------------------------------------------------------------------------

// Unlike a coordinator's store, a node's copy of a shard has no head marker.
bool is_shard_copy(const std::filesystem::path& directory) {
  std::error_code ignored;
  return std::filesystem::canonical(directory, ignored).filename().string().starts_with("shard-") &&
         std::filesystem::exists(directory / StoreDirectory::kDatabase, ignored) &&
         !std::filesystem::exists(directory / StoreDirectory::kMarker, ignored);
}

// Of the store itself when nobody holds it, else of the process that does. A coordinator that is
// starting holds it before it answers, so both are tried until the time is over.
Status save_to(const std::string& directory, const StoreKeyPtr& key, const SnapshotSink& sink,
               const Config& config, bool& live) {
  const std::chrono::milliseconds time(config.timeout_millis);
  const auto until = std::chrono::steady_clock::now() + time;
  // Between two parts: a large store on a busy disk takes its time.
  const std::chrono::milliseconds patience = config.timeout_given ? time : kSnapshotPatience;
  bool began = false;
  const auto watched = [&](std::string_view bytes) {
    began = true;
    return sink(bytes);
  };
  if (is_shard_copy(directory) || is_shard_copy(directory + "/shard-0")) {
    // Only a shard's current owner serves snapshots, so there is nothing to wait for.
    live = true;
    Status fetched = fetch_snapshot(directory, StoreDirectory::kSocket, watched, patience);
    const std::string advice =
        directory +
        ": belongs to a cluster node; save the cluster with `waggle cluster snapshot FILE`";
    if (!began) return failed(Code::kRejected, advice);
    log_warning(advice);
    return fetched;
  }
  while (true) {
    std::string holder;
    const SnapshotStamp stamp{WAGGLE_VERSION, SystemClock().now().wall_millis};
    live = false;
    const auto saved = save_store(directory, stamp, key, watched, holder);
    if (saved) return {};
    if (holder.empty()) return std::unexpected(saved.error());
    live = true;
    Status fetched = fetch_snapshot(directory, StoreDirectory::kSocket, watched, patience);
    if (fetched || began || fetched.error().code != Code::kUnavailable) return fetched;
    if (std::chrono::steady_clock::now() >= until)
      return failed(Code::kUnavailable,
                    fmt::format("{}: is in use by {}, which does not serve snapshots ({}); stop it",
                                directory, holder, fetched.error().text));
    std::this_thread::sleep_for(kAgain);
  }
}

int save_to_output(const CommandLine& line, const Config& config, const std::string& directory,
                   const StoreKeyPtr& key) {
  if (output_is_terminal())
    return fail_usage(
        "cannot write a binary snapshot to a terminal; name a file or redirect standard output",
        line.json);
  bool live = false;
  const auto sink = [](std::string_view bytes) -> Status {
    if (print(bytes)) return {};
    return failed(Code::kUnavailable, "standard output can't be written");
  };
  const Status saved = save_to(directory, key, sink, config, live);
  return saved ? kExitDone : fail(saved.error(), line.json);
}

// Null: it is not encrypted.
Result<StoreKeyPtr> key_of_snapshot(const CommandLine& line, const Config& config) {
  if (line.store.plain) return nullptr;
  return read_store_key(line.store.file_key.empty() ? config.store_key
                                                    : expand_home(line.store.file_key));
}

}  // namespace

// Checked before it gets its name: what is there under it can be restored.
int snapshot_save(const CommandLine& line, const Config& config) {
  const std::string directory = store_directory(line, config);
  if (directory.empty()) return fail_usage(kNoStoreDirectory, line.json);
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return fail(key.error(), line.json);
  const std::string& name = line.store.file;
  if (name == "-") return save_to_output(line, config, directory, *key);
  SnapshotFile file;
  if (Status opened = file.open(name, line.store.force); !opened)
    return fail(opened.error(), line.json);
  bool live = false;
  const auto sink = [&](std::string_view bytes) { return file.write(bytes); };
  if (Status saved = save_to(directory, *key, sink, config, live); !saved)
    return fail(saved.error(), line.json);
  const Result<CheckedSnapshot> checked = check_snapshot(file.part(), *key);
  if (!checked && checked.error().code == Code::kDenied) return fail(checked.error(), line.json);
  if (!checked)
    return fail(
        {checked.error().code,
         fmt::format(
             "the store in '{}' is incomplete or inconsistent: {}; run waggle doctor --store {}",
             directory, checked.error().text, directory)},
        line.json);
  if (Status done = file.finish(); !done) return fail(done.error(), line.json);
  return print_report(
      Report{summary_json(name, checked->summary, &checked->audit).set("live", live),
             "saved " + summary_text(name, checked->summary) + '\n'},
      line.json);
}

int snapshot_verify(const CommandLine& line, const Config& config) {
  const std::string& name = line.store.file;
  const Result<StoreKeyPtr> key = key_of_snapshot(line, config);
  if (!key) return fail(key.error(), line.json);
  SnapshotInput input;
  if (Status opened = input.open(name, *key); !opened) return fail(opened.error(), line.json);
  if (is_cluster_snapshot(input))
    return print_report(report_each_shard(input, verify_report), line.json);
  const Result<CheckedSnapshot> checked = check_snapshot(name, input.source());
  if (!checked) return fail(checked.error(), line.json);
  return print_report(verify_report(name, *checked), line.json);
}

int snapshot_info(const CommandLine& line, const Config& config) {
  const std::string& name = line.store.file;
  const Result<StoreKeyPtr> key = key_of_snapshot(line, config);
  if (!key) return fail(key.error(), line.json);
  const auto describe = [](const std::string& part, const CheckedSnapshot& shard) {
    return info_report(part, shard.summary);
  };
  SnapshotInput input;
  if (Status opened = input.open(name, *key); !opened) return fail(opened.error(), line.json);
  if (is_cluster_snapshot(input))
    return print_report(report_each_shard(input, describe), line.json);
  SnapshotReader reader(name, input.source());
  if (const Status read = reader.read_all([](auto, auto, auto) { return Status(); }); !read)
    return fail(read.error(), line.json);
  return print_report(info_report(name, reader.summary()), line.json);
}

int snapshot_restore(const CommandLine& line, const Config& config) {
  const std::string directory = store_directory(line, config);
  if (directory.empty()) return fail_usage(kNoStoreDirectory, line.json);
  if (const Status made = make_default_parents(directory); !made)
    return fail(made.error(), line.json);
  RestoreRequest request;
  request.file = line.store.file;
  request.directory = directory;
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return fail(key.error(), line.json);
  const Result<StoreKeyPtr> file_key = key_of_snapshot(line, config);
  if (!file_key) return fail(file_key.error(), line.json);
  request.key = *key;
  request.file_key = *file_key;
  request.bump_wall_millis = SystemClock().now().wall_millis;
  while (!request.epoch) request.epoch = Epoch(random_seed());
  const Result<CheckedSnapshot> restored = restore_snapshot(request);
  if (!restored) return fail(restored.error(), line.json);
  if (const Status stamped = stamp_origin(directory, request.epoch); !stamped)
    return fail(stamped.error(), line.json);
  Json out = summary_json(request.file, restored->summary, &restored->audit);
  out.set("store", directory).set("new_epoch", to_hex(request.epoch.value()));
  std::string text = fmt::format("restored {} to {}, as the new epoch {}\n",
                                 summary_text(request.file, restored->summary), directory,
                                 to_hex(request.epoch.value()));
  if (!restored->erasures.rows.empty())
    text += "the first start applies the purges and privacy settings that came after it\n";
  text += swarm_table(restored->summary, &restored->audit);
  return print_report(Report{out, text}, line.json);
}

}  // namespace waggle::cli
