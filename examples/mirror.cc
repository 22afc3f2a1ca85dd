// Keeps a copy of a running coordinator's swarm in a file. Started again, it fetches only what has
// changed since the cursor in that file.
//
//   mirror ADDRESS SWARM FILE

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <map>
#include <string>

#include <waggle/state_synchronizer.h>

namespace {

struct Copy {
  waggle::StateVersion cursor;
  std::map<std::string, std::string> values;  // of registers and texts
};

Copy load(const std::string& file) {
  Copy copy;
  std::ifstream in(file);
  in >> copy.cursor.epoch >> copy.cursor.revision;
  for (std::string key, value; in >> std::quoted(key) >> std::quoted(value);)
    copy.values[key] = value;
  return copy;
}

// The cursor and the values replace the file together, so that they always match.
void save(const Copy& copy, const std::string& file) {
  std::ofstream out;
  out.exceptions(std::ios::failbit | std::ios::badbit);
  out.open(file + ".new");
  out << copy.cursor.epoch << ' ' << copy.cursor.revision << '\n';
  for (const auto& [key, value] : copy.values)
    out << std::quoted(key) << ' ' << std::quoted(value) << '\n';
  out.close();
  std::filesystem::rename(file + ".new", file);
}

int fail(const std::string& text) {
  std::cerr << text << '\n';
  return EXIT_FAILURE;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return fail("usage: mirror ADDRESS SWARM FILE");
  const std::string swarm = argv[2];
  const std::string file = argv[3];
  const auto hive = waggle::StateSynchronizer::connect({.coordinator = argv[1]});
  if (!hive) return fail(hive.error().text);

  Copy copy = load(file);
  const auto apply = [&](const waggle::DeltaResult& delta) {
    // A restore may have undone what the copy has.
    if (delta.snapshot) copy.values.clear();
    for (const waggle::StateItem& item : delta.changes)
      if (!item.exists)
        copy.values.erase(item.key);
      else
        copy.values[item.key] = item.stub ? "(a large value; see get_stream())" : item.bytes;
    copy.cursor = delta.to;
    save(copy, file);
    std::cout << (delta.snapshot ? "snapshot" : "delta") << ": " << delta.changes.size()
              << " changed, " << copy.values.size() << " in the copy\n"
              << std::flush;
  };
  const auto ended = (*hive)->follow(swarm, copy.cursor, apply, {});
  return ended ? EXIT_SUCCESS : fail(ended.error().text);
}
