#pragma once

// Which keys a listing returns, and in what order.

#include <iterator>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle {

struct KeyScan {
  std::string glob;  // empty: every key
  Key after{};       // where the previous page ended; empty: from the start
  bool reverse = false;
  // In `glob`, a backslash makes the next character literal. This is an option because a backslash
  // stands for itself in all other patterns.
  bool escaped = false;

  bool operator==(const KeyScan&) const = default;

  // True if `a` is listed before `b`.
  [[nodiscard]] bool precedes(const Key& a, const Key& b) const { return reverse ? b < a : a < b; }
  [[nodiscard]] bool contains(const Key& key) const;
  // Every key of the scan starts with this text.
  [[nodiscard]] std::string prefix() const;
  // An unescaped glob that matches at least the keys of the scan.
  [[nodiscard]] std::string bounding_glob() const;

  // Calls `visit` with the entries of a std::map that lie under the prefix and beyond `after`, in
  // order, until it returns false. The caller still has to match their keys.
  template <typename Map, typename Visit>
  void for_each_candidate(const Map& map, const Visit& visit) const {
    const Key first(prefix());
    const auto walk = [&](auto entry, const auto& end) {
      while (entry != end && entry->first.value().starts_with(first.value()) && visit(*entry))
        ++entry;
    };
    if (!reverse)
      return walk(after < first ? map.lower_bound(first) : map.upper_bound(after), map.end());
    const Key beyond(first.value() + '\xff');  // no UTF-8 text has this byte
    const Key& bound = !after.empty() && after < beyond ? after : beyond;
    walk(std::make_reverse_iterator(map.lower_bound(bound)), map.rend());
  }
};

// KeyScan::contains() for many keys: it unescapes the glob once. The scan must outlive it.
class KeyMatcher {
 public:
  explicit KeyMatcher(const KeyScan& scan);
  [[nodiscard]] bool operator()(const Key& key) const;

 private:
  const KeyScan& scan_;
  std::string unescaped_;  // empty unless the scan is escaped
};

// False if the escaped glob ends with a backslash that escapes nothing.
[[nodiscard]] bool has_complete_escapes(std::string_view glob);

}  // namespace waggle
