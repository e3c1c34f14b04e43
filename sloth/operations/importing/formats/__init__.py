"""Contains an importer for the configuration format of each supported tool, such as eksctl or kind.

Each tool implies one sloth provider, so these modules are allowed to refer to that provider by name.
"""
