"""Applications. Their tests on real nodes are in tests/e2e/long, and those of their pages are in tests/web."""
