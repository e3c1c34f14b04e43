"""`sloth stop` and `sloth start`: switch a cluster's machines off and on, keeping all data."""
