#!/bin/sh
# usage: edit.sh FILE LINE
# Adds a line to a file in this worktree, and puts the commit on the branch "team".
set -eu

# This only records whether two workers are ever in one file; it keeps nobody out.
mark="$(git rev-parse --git-common-dir)/editing-$(basename "$1")"
mkdir "$mark" 2>/dev/null || echo "$1" >>"$(git rev-parse --git-common-dir)/collisions"
trap 'rmdir "$mark"' EXIT

git checkout --quiet --force --detach team
grep -qxF "$2" "$1" && exit # an earlier attempt got this far
echo "$2" >>"$1"
git commit --quiet --message "$2" -- "$1"
until git update-ref refs/heads/team HEAD HEAD~ 2>/dev/null; do
    git rebase --quiet team
done
