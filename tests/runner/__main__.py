"""Run test suites: `python -m tests.runner`."""

import sys

from tests.runner.run import main

sys.exit(main(sys.argv[1:]))
