# `make site`. Pages and navigation come from the tree: see integrations/site/hooks.py.
site_name: sloth
site_description: One YAML file, one command, one highly available Kubernetes cluster.
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [integrations/site/hooks.py]
validation: {omitted_files: warn, absolute_links: warn, unrecognized_links: warn, anchors: warn}
theme:
  name: material
  font: false  # no requests to other hosts
  features: [content.code.copy, navigation.footer, navigation.prune, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: teal}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: teal}
markdown_extensions:
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}  # GitHub's anchors
