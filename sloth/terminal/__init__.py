"""Views for events (live display, plain text, JSON, log file), and the output of errors."""
