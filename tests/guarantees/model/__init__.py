"""Compares random calls with a plain model of a swarm. See docs/internals/reliability.md."""
