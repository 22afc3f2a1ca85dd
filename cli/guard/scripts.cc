#include "cli/guard/scripts.h"

#include <fmt/format.h>

#include "cli/guard/files.h"
#include "cli/guard/shell_text.h"

namespace waggle::cli::guard {
namespace {

constexpr std::string_view kScriptFunctions = R"sh(
run_waggle() {
  [ -x "$program" ] || program=waggle
  command -v "$program" >/dev/null || {
    echo 'waggle has moved: add it to PATH, or run `waggle guard install` again;' \
      'WAGGLE_GUARD=off skips the check' >&2
    return 1
  }
  "$program" "$@"
}
)sh";

// The shell decides what is a commit, so that checkouts, resets and aborts never need the program.
constexpr std::string_view kTransactionScript = R"sh(
# Prints the git command that process $1 runs, with --no-verify if its options skip the check.
git_command() {
  tr '\0\n' '\n ' <"/proc/$1/cmdline" | {
    read -r word
    case ${word##*/} in git-*) name=${word##*git-} ;; *) name= ;; esac
    skip=
    while read -r word; do
      case $name:$word in
        :-[cC] | :--git-dir | :--work-tree | :--namespace | :--config-env) read -r word ;;
        :-*) ;;
        :*) name=$word ;;
        *:--) break ;;
        merge:--con*) name=commit ;;
        am:--ab* | am:--rebasing | am:-n | am:--no-veri* | commit:--no-veri*) skip=1 ;;
        commit:--verify) skip= ;;
        commit:--message | commit:--file | commit:--author | commit:--trailer) read -r word ;;
        commit:--*) ;;
        commit:-*)
          flags=${word%%[mFcCtuS]*}
          case $flags in *n*) skip=1 ;; esac
          case ${word#"$flags"} in [mFcCt]) read -r word ;; esac ;;
      esac
    done
    [ -n "$skip" ] && echo "$name --no-verify" || echo "$name"
  }
}

# `waggle guard status` tries a check. The failure keeps the rest of the hook from running.
if [ "$WAGGLE_GUARD" = probe ]; then
  [ -r "/proc/$1/cmdline" ] || { echo 'the guard needs /proc' >&2; exit 1; }
  run_waggle guard check ./.gitignore
  echo "checked $?"
  exit 1
fi

[ "$WAGGLE_GUARD" != off ] || exit 0
# Each run of husky overwrites the hook that extends the guard to new worktrees.
if [ -f .husky/_/h ] && ! grep -qs waggle-guard .husky/post-checkout .husky/_/post-checkout; then
  (export WAGGLE_GUARD=extend && run_waggle guard install) >/dev/null 2>&1
fi
command=$(git_command "$1")
case $command in
  commit | revert | cherry-pick | am) ;;
  'commit --no-verify')
    # Git passes this option itself when it commits for another command.
    parent=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$1/status")
    command=$(git_command "$parent" 2>/dev/null)
    case $command in
      revert | cherry-pick) ;;
      # Only --continue uses this file. A rebase's other commits repeat earlier changes.
      rebase) tr '\0' '\n' <"/proc/$1/cmdline" | grep -q '/rebase-merge/message$' || exit 0 ;;
      *) exit 0 ;;
    esac ;;
  *) exit 0 ;;
esac
while read -r _ commit ref; do
  case $ref in HEAD | refs/heads/*)
    export WAGGLE_GUARD_COMMIT="$commit"
    run_waggle guard check --staged && exit
    case $command in
      commit) advice="\`git commit -C $commit\` reuses the message" ;;
      am | rebase) advice="use \`git $command --continue\` later, or \`--abort\`" ;;
      *) advice="use \`git commit -C $commit\` later, or undo them with \`git $command --abort\`"
        advice="$advice (\`git reset --merge\` if no $command is in progress)" ;;
    esac
    echo "waggle: your changes are kept; $advice" >&2
    exit 1 ;;
  esac
done
)sh";

}  // namespace

// The call reads the hook's standard input, and then restores it for the rest of the hook.
const Hook kTransactionHook{
    .name = "reference-transaction",
    .call = R"sh(if [ "${1-}" = prepared ]; then # Added by `waggle guard install`.
  waggle_refs=$(cat)
  case $waggle_refs in *' HEAD'* | *' refs/heads/'*)
    waggle_guard="$(git rev-parse --git-common-dir 2>/dev/null || :)/waggle-guard-transaction"
    [ ! -f "$waggle_guard" ] || sh "$waggle_guard" "$PPID" <<WAGGLE_REFS || exit 1
$waggle_refs
WAGGLE_REFS
  esac
  [ -z "$waggle_refs" ] || exec <<WAGGLE_REFS
$waggle_refs
WAGGLE_REFS
fi
)sh",
    .script_name = kTransactionScriptName,
    .script = kTransactionScript};

const Hook kPreCommitHook{
    .name = "pre-commit",
    .call = R"sh(waggle_guard="$(git rev-parse --git-common-dir)/waggle-guard"; )sh"
            R"sh(if [ -f "$waggle_guard" ]; then sh "$waggle_guard" || exit 1; fi)sh"
            "\n",
    .script_name = kPreCommitScriptName,
    .script = R"sh(
[ "$WAGGLE_GUARD" != off ] || exit 0
# `git clean -x` deletes the other hook if it is inside the worktree.
[ -e "$(git rev-parse --git-path hooks)/reference-transaction" ] ||
  (export WAGGLE_GUARD=extend && run_waggle guard install)
run_waggle guard check --staged
)sh"};

const Hook kCheckoutHook{
    .name = "post-checkout",
    .call = R"sh(waggle_guard="$(git rev-parse --git-common-dir)/waggle-guard-checkout"; )sh"
            R"sh(if [ -f "$waggle_guard" ]; then sh "$waggle_guard" "$@" || :; fi)sh"
            "\n",
    .script_name = "waggle-guard-checkout",
    .script = R"sh(
# A new worktree has no previous commit.
case $1 in *[!0]*) exit 0 ;; esac
export WAGGLE_GUARD=extend
run_waggle guard install
)sh"};

Status write_scripts(const Worktree& worktree) {
  std::error_code unknown;
  const std::string program = std::filesystem::read_symlink("/proc/self/exe", unknown).string();
  for (const Hook* hook : {&kTransactionHook, &kPreCommitHook, &kCheckoutHook}) {
    const std::string text = fmt::format("# Written by `waggle guard install`.\nprogram={}{}{}",
                                         single_quoted(program), kScriptFunctions, hook->script);
    if (Status written = replace_file(hook->script_file(worktree), text); !written) return written;
  }
  return {};
}

Status remove_scripts(const Worktree& worktree) {
  for (const Hook* hook : {&kTransactionHook, &kPreCommitHook, &kCheckoutHook})
    if (Status removed = remove_file(hook->script_file(worktree)); !removed) return removed;
  return {};
}

}  // namespace waggle::cli::guard
