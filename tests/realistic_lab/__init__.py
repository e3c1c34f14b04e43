"""Realistic conditions: an operator who is not root, a slow line, a real bucket, and volumes of real size."""
