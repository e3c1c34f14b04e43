"""The lab for the template `home`, which a test and a benchmark share."""
