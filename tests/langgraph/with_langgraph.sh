#!/usr/bin/env bash
# with_langgraph.sh BUILD SCRIPT [ARGS]: runs a Python script with LangGraph, or exits with 77.
set -euo pipefail

python="$("$(dirname "${BASH_SOURCE[0]}")/../../packaging/langgraph/install.sh" "$1" python)"
LANGSMITH_TRACING=false LANGCHAIN_TRACING_V2=false exec "$python" "${@:2}"
