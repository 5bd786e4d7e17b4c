"""Sphinx's settings for ``make docs``, whose source directory is the repository (ADR 0166).

The pages are plain Markdown without Sphinx's directives. This file adds the navigation, which it
reads from the parts of ``docs/README.md``. The README is the front page.
"""

import posixpath
import re
import shutil
from pathlib import Path

from sphinx.application import Sphinx

from sql.release import RELEASE

ROOT = Path(__file__).parents[2]
INDEX = "docs/README.md"

project = "nodedb"
release = RELEASE
extensions = ["myst_parser"]
root_doc = "README"
source_suffix = {".md": "markdown"}
include_patterns = ["*.md", "docs/**.md", "examples/**.md"]
# Sphinx would otherwise list every file of virtual environments, stores and the source.
exclude_patterns = [
    path.name for path in ROOT.iterdir() if path.is_dir() and path.name not in {"docs", "examples"}
]

myst_heading_anchors = 6  # the anchors that a code host gives to headings
smartquotes = False
highlight_language = "text"
suppress_warnings = [
    "misc.highlighting_failure",  # Pygments does not know all of PostgreSQL's and nodedb's SQL.
    "toc.not_included",  # Decision records have their own index, which tests/tidy checks.
]

html_theme = "furo"
html_title = f"{project} {release}"
html_theme_options = {"top_of_page_buttons": []}
html_static_path = ["static"]
html_css_files = ["manual.css"]
html_js_files = ["parts.js"]
html_search_scorer = str(Path(__file__).with_name("scorer.js"))
html_copy_source = False
html_show_copyright = False
html_use_index = False


def navigation() -> str:
    """Return a hidden table of contents for each part of the index, with the pages that it links."""
    _, *parts = re.split(r"^## ", (ROOT / INDEX).read_text(encoding="utf-8"), flags=re.M)
    trees = [_tree("", [f"All pages <{INDEX}>"])]
    for part in parts:
        links = re.findall(r"\]\(([^)#:]+\.md)\)", part)
        pages = [posixpath.normpath(f"docs/{link}") for link in dict.fromkeys(links)]
        trees.append(_tree(part.partition("\n")[0], pages))
    return "".join(trees)


def _tree(caption: str, entries: list[str]) -> str:
    options = [":hidden:", f":caption: {caption}"] if caption else [":hidden:"]
    return "\n".join(["", "```{toctree}", *options, "", *entries, "```", ""])


def _add_navigation(app: Sphinx, name: str, source: list[str]) -> None:
    if name == root_doc:
        source[0] += navigation()


def _copy_front_page(app: Sphinx, error: Exception | None) -> None:
    if error is None:
        shutil.copyfile(app.outdir / f"{root_doc}.html", app.outdir / "index.html")


def setup(app: Sphinx) -> None:
    app.connect("source-read", _add_navigation)
    app.connect("build-finished", _copy_front_page)
