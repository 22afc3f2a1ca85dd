#pragma once

// Finds the entries registered under any prefix of a key, with one lookup per prefix length in
// use. The cost of a commit therefore does not grow with the number of unrelated subscribers.

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

namespace waggle {

template <typename Entry>
class PrefixIndex {
 public:
  void insert(const std::string& prefix, const Entry& entry) {
    by_length_[prefix.size()][prefix].insert(entry);
  }

  void erase(const std::string& prefix, const Entry& entry) {
    auto& prefixes = by_length_[prefix.size()];
    auto& entries = prefixes[prefix];
    entries.erase(entry);
    if (entries.empty()) prefixes.erase(prefix);
    if (prefixes.empty()) by_length_.erase(prefix.size());
  }

  template <typename Visit>
  void for_each_match(std::string_view key, Visit visit) const {
    for (const auto& [length, prefixes] : by_length_) {
      if (length > key.size()) return;
      const auto found = prefixes.find(key.substr(0, length));
      if (found == prefixes.end()) continue;
      for (const Entry& entry : found->second) visit(entry);
    }
  }

 private:
  std::map<std::size_t, std::map<std::string, std::set<Entry>, std::less<>>> by_length_;
};

}  // namespace waggle
