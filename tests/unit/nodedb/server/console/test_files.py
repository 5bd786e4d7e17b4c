"""The pages are whole: what they name exists, and nothing comes from elsewhere."""

import posixpath
import re

from nodedb.server.console.files import DOCUMENT, PAGES, files
from nodedb.server.console.sections import SECTIONS


def imported(name: str) -> set[str]:
    """Return the files that a module names before it runs."""
    paths = re.findall(r'from "(\.[\w./]+)"', files().by_name[name].body.decode())
    return {posixpath.normpath(posixpath.join(posixpath.dirname(name), path)) for path in paths}


def reached(*names: str) -> set[str]:
    return {*names, *(each for name in names for each in reached(*imported(name)))}


def announced() -> set[str]:
    pattern = rf"/console/static/{files().digest}/([\w./]+)"
    return set(re.findall(pattern, document().decode()))


def test_what_the_files_name_exists() -> None:
    modules = reached("main.js", "scram.js", *(f"pages/{page}.js" for page in PAGES))
    assert modules | announced() == set(files().by_name) - {DOCUMENT}


def test_modules_of_the_first_page_are_announced() -> None:
    """A module that the document does not name is found one round trip later."""
    modules = {name for name in announced() if name.endswith(".js")}
    assert modules == reached("main.js", "pages/overview.js")


def test_nothing_comes_from_elsewhere_and_nothing_is_inline() -> None:
    for name, file in files().by_name.items():
        addresses = set(re.findall(rb"https?://[\w.]+", file.body))
        assert addresses <= {b"http://www.w3.org"}, name  # The name of SVG.
    assert not re.search(rb"<script(?![^>]* src=)|<style| style=| on\w+=", document())


def test_pages_follow_sections_that_exist() -> None:
    texts = [files().by_name[f"pages/{page}.js"].body.decode() for page in PAGES]
    lists = re.findall(r'(?:sections|late): \[[^\]]*\]|section: "\w+"', "".join(texts))
    followed = {name for each in lists for name in re.findall(r'"(\w+)"', each)}
    assert followed == set(SECTIONS)
    text = files().by_name["pages.js"].body.decode()
    pages = re.findall(r"^  (\w+): \{ title: ", text, re.MULTILINE)
    assert tuple(pages) == PAGES


def document() -> bytes:
    return files().by_name[DOCUMENT].body
