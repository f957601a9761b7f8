# The documentation as a site with a search. `make docs-serve` shows it, and `make lint` builds it.
site_name: quinto
docs_dir: ../../docs
site_dir: ../../bin/docs
hooks: [hooks.py]
theme:
  name: material
  font: false # readers ask no other host for anything
  features: [content.code.copy, search.highlight]
validation:
  anchors: warn
  unrecognized_links: warn
markdown_extensions:
  - sane_lists
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
