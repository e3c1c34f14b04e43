"""The test runner: the table of suites, the selection of tests, and the commands behind `make test` and `make quick`."""
