"""Adapts pages that are written for a reader of the repository to MkDocs."""

import os
import re
from pathlib import Path

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
# Pages that lie beside their code, by their place in the site.
OUTSIDE = {"reference/javascript.md": "clients/js/README.md", "app/examples.md": "examples/README.md"}
# The menu in its order, by the titles that MkDocs gives the folders.
SECTIONS = {"Tutorials": "Tutorials", "App": "Write an application", "How to": "How to", "Reference": "Reference",
            "Explanation": "Explanation", "Results": "Measurements", "Adr": "Decisions"}
LINK = re.compile(r"\[([^][]*)\]\(([^)\s:#]+)(#[^)\s]*)?\)")
NAMED_BLOCK = re.compile(r"^( *```\w+) (\S+)$", re.M)


def on_files(files, config):
    for place, path in OUTSIDE.items():
        files.append(File.generated(config, place, abs_src_path=str(ROOT / path)))


def on_nav(nav, config, files):
    order = list(SECTIONS)
    nav.items.sort(key=lambda item: order.index(item.title) if item.is_section else -1)
    for item in nav.items:
        if item.is_section:
            item.title = SECTIONS[item.title]


def on_page_markdown(markdown, page, config, files):
    places = {Path(file.abs_src_path).resolve(): file.src_uri for file in files if file.abs_src_path}

    def link(match):
        text, path, anchor = match.groups("")
        target = (Path(page.file.abs_src_path).parent / path).resolve()
        if target in places:
            return f"[{text}]({os.path.relpath(places[target], Path(page.file.src_uri).parent)}{anchor})"
        # The site has no source files, so it says where they are. MkDocs reports a dead link.
        return f"{text} (`{target.relative_to(ROOT)}`)" if target.exists() else match[0]

    return NAMED_BLOCK.sub(r'\1 title="\2"', LINK.sub(link, markdown))
