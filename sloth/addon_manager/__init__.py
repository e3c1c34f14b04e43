"""Loads the addons that a spec selects from the data directories in `addons/`, renders them, and compares them with a cluster."""
