"""Compares the product with itself. See docs/internals/reliability.md."""
