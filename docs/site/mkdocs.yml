# The site that ./dev docs builds. pages.py adds the pages and the navigation.
site_name: troupe
use_directory_urls: false
theme:
  name: material
  font: false  # The site loads nothing from other hosts.
  features: [navigation.tabs, navigation.sections, search.highlight]
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
