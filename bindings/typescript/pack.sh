#!/usr/bin/env bash
# Compiles the package in a build directory and packs it there. Prints the path of the tarball.
# It does nothing else if the sources are unchanged since the last time.
set -euo pipefail

build="${1:?usage: pack.sh BUILD_DIRECTORY}"
source="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")"
mkdir -p "$build"
cd "$build"
[[ $(pwd -P) != "$source" ]] || { echo "pack.sh: choose another build directory" >&2 && exit 2; }

inputs=("$source"/{src,package.json,package-lock.json,tsconfig*.json})
manual="$source/../../docs/clients/typescript.md"
digest="$(find "${inputs[@]}" "$manual" "$source/pack.sh" -type f -exec sha256sum {} + | sort | sha256sum)"
exec 9>pack.lock
flock 9
if [[ $digest == "$(cat packed 2>/dev/null)" ]] && compgen -G "$PWD/waggle-swarm-*.tgz"; then exit; fi

rm -rf -- packed src dist waggle-swarm-*.tgz
cp -r "${inputs[@]}" .
cp "$manual" README.md
npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund >&2
node_modules/.bin/tsc --project tsconfig.langgraph.json >&2

# A CommonJS program has its own copy of LangGraph, so Node gets a CommonJS build. An import leads to
# the same files, because instanceof would fail between two copies. Bundlers get dist/index.js.
node_modules/.bin/tsc --project tsconfig.commonjs.json >&2
echo '{ "type": "commonjs" }' >dist/commonjs/package.json
echo 'export * from "./index.js";' | tee dist/commonjs/index.d.mts >dist/commonjs/index.mjs

tarball="$(npm pack --silent)"
echo "$digest" >packed
echo "$PWD/$tarball"
