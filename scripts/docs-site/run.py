"""Runs Zensical on a copy of the documentation in bin/docs, to make a site with a search.

    run.py serve             shows the site. Start it again to see a change.
    run.py build --strict    writes bin/docs/site, and fails at a dead link

The pages are written for a reader of the repository. The copy differs where a site needs it.
"""

import json
import os
import re
import shutil
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PROJECT = ROOT / "bin/docs"
# The folders of docs in the order of the menu, with their titles.
SECTIONS = {"tutorials": "Tutorials", "app": "Write an application", "how-to": "How to", "reference": "Reference",
            "explanation": "Explanation", "results": "Measurements", "adr": "Decisions"}
# The place of each file in the site. Two pages lie beside their code.
PLACES = {path: path.relative_to(ROOT / "docs") for path in sorted(ROOT.glob("docs/**/*.*"))} | {
    ROOT / "clients/js/README.md": Path("reference/javascript.md"),
    ROOT / "examples/README.md": Path("app/examples.md"),
}
LINK = re.compile(r"\[([^][]*)\]\(([^)\s:#]+)(#[^)\s]*)?\)")
NAMED_BLOCK = re.compile(r"^( *```\w+) (\S+)$", re.M)


def adapted(page):
    """Returns the text of a page, with links that work in the site and with titles on named blocks."""

    def link(match):
        text, path, anchor = match.groups("")
        target = (page.parent / path).resolve()
        if target in PLACES:
            return f"[{text}]({os.path.relpath(PLACES[target], PLACES[page].parent)}{anchor})"
        # The site has no source files, so it says where they are. Zensical reports a dead link.
        return f"{text} (`{target.relative_to(ROOT)}`)" if target.exists() else match[0]

    return NAMED_BLOCK.sub(r'\1 title="\2"', LINK.sub(link, page.read_text("utf-8")))


def main():
    shutil.rmtree(PROJECT, ignore_errors=True)
    for source, place in PLACES.items():
        copy = PROJECT / "docs" / place
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(adapted(source).encode() if source.suffix == ".md" else source.read_bytes())
    settings = (HERE / "zensical.toml").read_text("utf-8")
    for folder, title in SECTIONS.items():
        pages = [str(place) for place in PLACES.values() if place.parts[0] == folder]
        settings += f'\n[[project.nav]]\n"{title}" = {json.dumps(pages)}\n'
    (PROJECT / "zensical.toml").write_text(settings, "utf-8")
    os.chdir(PROJECT)
    os.execv(sys.executable, [sys.executable, "-m", "zensical", *sys.argv[1:]])


if __name__ == "__main__":
    main()
