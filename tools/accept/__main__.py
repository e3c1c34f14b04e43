"""Entry point of `python -m tools.accept`."""

import sys

from tools.accept.run import main

sys.exit(main(sys.argv[1:]))
