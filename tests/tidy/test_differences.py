"""The page of limits and differences says what the docstrings say."""

from tools.gen_differences import PAGE, page, sections


def test_the_page_is_current() -> None:
    assert PAGE.read_text(encoding="utf-8") == page(), "run python tools/gen_differences.py"


def test_a_title_is_one_anchor() -> None:
    titles = [title.lower() for title, _, _ in sections()]
    assert "partitions" in titles
    assert len(set(titles)) == len(titles)
