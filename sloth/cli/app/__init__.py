"""Implements `sloth app`, which deploys and manages an application (an entry with `use: app` in `spec.addons`).

The commands build on `sloth addons`, `sloth status` and `sloth kube`.
"""
