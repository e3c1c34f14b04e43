"""`python -m tests.release.client FOLDER`, as released guides have it. The program is `tools.release.client`."""

import runpy

if __name__ == "__main__":
    runpy.run_module("tools.release.client", run_name="__main__")
