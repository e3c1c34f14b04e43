"""The log of changes: written before and after each call, chained, shown and verified."""
