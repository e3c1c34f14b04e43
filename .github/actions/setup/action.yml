name: Set up the test machine
description: Install the programs that the tests cannot install themselves.
runs:
  using: composite
  steps:
    - uses: actions/setup-python@v5
      with: {python-version: "3.11"}
    - uses: actions/setup-go@v5
      with: {go-version: "1.26", cache: false}
    - uses: actions/setup-node@v4
      with: {node-version: "20"}
    - uses: mamba-org/setup-micromamba@v2
      with: {init-shell: none}
    # The tests run as root, in homes of their own, and clone the checkout.
    - run: sudo git config --system --add safe.directory '*'
      shell: bash
