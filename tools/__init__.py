"""Programs for maintainers: releases, benchmarks and generators. Not in the wheel."""
