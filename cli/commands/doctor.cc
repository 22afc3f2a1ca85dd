// `waggle doctor`: examines a store that no process holds.

#include <fmt/format.h>

#include "base/size_text.h"
#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "memory/database/rocksdb_doctor.h"
#include "runtime/store_key_file.h"

namespace waggle::cli {
namespace {

Json report_json(const std::string& directory, const StoreReport& report) {
  Json out;
  out.set("store", directory).set("healthy", report.findings.empty());
  out.set("kind", report.kind.empty() ? Json() : Json(report.kind));
  out.set("format", report.format == 0 ? Json() : Json(report.format));
  const Epoch epoch = report.audit.store().epoch;
  out.set("epoch", epoch ? Json(to_hex(epoch.value())) : Json());
  Json swarms{Json::Array{}};
  for (const auto& [id, swarm] : report.audit.swarms()) {
    Json one;
    one.set("swarm", id.value()).set("revision", swarm.row.head.value());
    one.set("floor", swarm.row.floor.value()).set("keys", swarm.keys);
    one.set("tombstones", swarm.tombstones);
    swarms.push(one.set("digest", to_hex(swarm.digest)));
  }
  out.set("swarms", std::move(swarms));
  out.set("families", families_json(report.families)).set("free_bytes", report.free_bytes);
  Json findings{Json::Array{}};
  for (const Finding& finding : report.findings) {
    Json one;
    one.set("severity", to_text(finding.severity)).set("file", finding.file);
    findings.push(one.set("text", finding.text).set("remedy", finding.remedy));
  }
  return out.set("findings", std::move(findings));
}

std::string report_text(const std::string& directory, const StoreReport& report) {
  std::string text = directory + ": ";
  text += report.kind.empty() ? "a store" : "a store of the kind '" + report.kind + "'";
  if (report.format != 0) text += fmt::format(", format {}", report.format);
  if (const Epoch epoch = report.audit.store().epoch; epoch)
    text += fmt::format(", epoch {}", to_hex(epoch.value()));
  text +=
      fmt::format(", {} free: {}\n", size_text(report.free_bytes),
                  report.findings.empty() ? "healthy" : counted(report.findings.size(), "finding"));
  for (const Finding& finding : report.findings)
    text += fmt::format("{}: {}: {}\n  what to do: {}\n", to_text(finding.severity), finding.file,
                        printable(finding.text), finding.remedy);
  TableRows rows = {{"SWARM", "REVISION", "FLOOR", "KEYS", "DELETED", "DIGEST"}};
  for (const auto& [id, swarm] : report.audit.swarms())
    rows.push_back({id.value(), std::to_string(swarm.row.head.value()),
                    std::to_string(swarm.row.floor.value()), std::to_string(swarm.keys),
                    std::to_string(swarm.tombstones), to_hex(swarm.digest)});
  if (rows.size() > 1) text += table(rows);
  return text + family_table(report.families);
}

}  // namespace

Json families_json(const std::vector<FamilyRows>& families) {
  Json::Array all;
  for (const FamilyRows& one : families)
    all.push_back(Json::object({{"family", one.family}, {"rows", one.rows}}));
  return all;
}

std::string family_table(const std::vector<FamilyRows>& families) {
  TableRows rows = {{"FAMILY", "ROWS"}};
  for (const FamilyRows& one : families) rows.push_back({one.family, std::to_string(one.rows)});
  return families.empty() ? std::string() : table(rows);
}

std::string store_directory(const CommandLine& line, const Config& config) {
  if (!line.store.directory.empty()) return expand_home(line.store.directory);
  return config.data.empty() ? default_data_directory() : config.data;
}

int doctor(const CommandLine& line, const Config& config) {
  const std::string directory = store_directory(line, config);
  if (directory.empty()) return fail_usage(kNoStoreDirectory, line.json);
  const Result<StoreKeyPtr> key = read_store_key(config.store_key);
  if (!key) return fail(key.error(), line.json);
  const Result<StoreReport> report = examine_store(directory, *key, config.disk_reserve_bytes);
  if (!report && report.error().code == Code::kUnavailable)
    return fail({report.error().code,
                 report.error().text +
                     "; while a coordinator runs, `waggle snapshot save FILE` checks every row"},
                line.json);
  if (!report) return fail(report.error(), line.json);
  const bool told = line.json ? print_json(report_json(directory, *report))
                              : print(report_text(directory, *report));
  return told && report->findings.empty() ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
