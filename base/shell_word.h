#pragma once

#include <string>
#include <string_view>

namespace waggle {

// Quotes the text, if necessary, so that a shell reads it as one word. The result is printable: a
// control character is written as $'\ooo', which needs a shell such as bash or zsh.
[[nodiscard]] std::string shell_word(std::string_view text);

}  // namespace waggle
