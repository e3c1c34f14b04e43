"""Makes a release: `make release VERSION=0.2.0` (docs/decisions/0025-release.md)."""
