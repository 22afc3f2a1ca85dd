"""Makes the same calls through Python and TypeScript. See docs/internals/reliability.md."""
