"""Contains the rolling update logic shared by `upgrade` and `nodes update`: checks, canary, batches, health gates and halting."""
