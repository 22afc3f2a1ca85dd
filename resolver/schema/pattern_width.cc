#include "resolver/schema/pattern_width.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <re2/re2.h>

namespace waggle::schema {
namespace {

// A part of an expression. An atom is a literal or a class.
struct Fragment {
  std::size_t atoms = 0;                  // with counted repetitions written out
  std::size_t width = 0;                  // atoms active at once, if it starts at one position
  std::optional<std::size_t> length = 0;  // set if all its matches have the same length
  bool anchored = false;
};

// After a part of variable length, the next one starts at many positions.
Fragment in_sequence(const Fragment& a, const Fragment& b) {
  return {a.atoms + b.atoms, a.length ? std::max(a.width, b.width) : a.width + b.atoms,
          a.length && b.length ? std::optional(*a.length + *b.length) : std::nullopt,
          a.anchored || (a.atoms == 0 && b.anchored)};
}

Fragment in_parallel(const Fragment& a, const Fragment& b) {
  return {a.atoms + b.atoms, a.width + b.width, a.length == b.length ? a.length : std::nullopt,
          a.anchored && b.anchored};
}

Fragment in_repetition(const Fragment& part, std::size_t copies, bool exact) {
  return {part.atoms * copies, part.length ? part.width : part.atoms * copies,
          exact && part.length ? std::optional(*part.length * copies) : std::nullopt};
}

struct OpenGroup {
  std::optional<Fragment> alternatives;  // before the last '|'
  Fragment head;
  Fragment last;  // a quantifier applies to this

  void add(const Fragment& next) {
    head = in_sequence(head, last);
    last = next;
  }
  [[nodiscard]] Fragment whole() const {
    const Fragment current = in_sequence(head, last);
    return alternatives ? in_parallel(*alternatives, current) : current;
  }
};

}  // namespace

std::size_t pattern_width(std::string_view expression) {
  using re2::RE2;
  static const RE2 kCount(R"(\{((?:0|[1-9]\d{0,3}),)?(0|[1-9]\d{0,3})(,?)\}\??)");
  static const RE2 kToken(R"((?s)(\((?:\?:|\?P<[^>]*>|\?)?|[*+?]\??|\[(?:\\.|[^\\\]])*\])"
                          R"(|\\[pPx]\{[^}]*\}|\\[pP].|\\x..|\\0[0-7]{0,2}|\\?.))");
  std::vector<OpenGroup> groups(1);
  re2::StringPiece rest(expression.data(), expression.size());
  while (!rest.empty()) {
    OpenGroup& group = groups.back();
    std::string low;
    std::string open_end;
    if (std::size_t count = 0; RE2::Consume(&rest, kCount, &low, &count, &open_end)) {
      group.last =
          in_repetition(group.last, count + open_end.size(), low.empty() && open_end.empty());
      continue;
    }
    std::string token;
    // A flag such as (?m) can change what '^' means.
    if (!RE2::Consume(&rest, kToken, &token) || token == "(?") return SIZE_MAX;
    if (token.starts_with('(')) {
      groups.emplace_back();
    } else if (token == ")" && groups.size() > 1) {
      const Fragment inner = group.whole();
      groups.pop_back();
      groups.back().add(inner);
    } else if (token == "|") {
      group = {group.whole(), {}, {}};
    } else if (std::string_view("*+?").contains(token.front())) {
      group.last = in_repetition(group.last, 1, false);
    } else if (token == "^" || token == "$" || token == "\\b" || token == "\\B") {
      group.add({.anchored = token == "^"});
    } else {
      group.add({.atoms = 1, .width = 1, .length = 1});
    }
  }
  const Fragment whole = groups.back().whole();
  return std::max<std::size_t>(1, whole.anchored ? whole.width : whole.atoms);
}

}  // namespace waggle::schema
