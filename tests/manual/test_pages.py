"""Each page is followed as it is written; ``tests.manual.page`` says how its blocks are marked."""

import os
import re
import shutil

import pytest

from tests.manual.page import blocks_of, pages, prelude_of
from tests.manual.reader import reading


def _cases() -> list[object]:
    return [
        pytest.param(page, marks=[pytest.mark.slow] * ("# slow" in prelude_of(page).splitlines()))
        for page in pages()
        if any(block.is_run for block in blocks_of(page))
    ]


@pytest.mark.timeout(900)
@pytest.mark.parametrize("page", _cases())
def test_page_is_as_written(page: str, tmp_path_factory: pytest.TempPathFactory) -> None:
    needed = " ".join(re.findall(r"^# needs: (.+)", prelude_of(page), re.M)).split()
    for program in ("psql", *needed):
        if shutil.which(program, path=f"{os.environ['PATH']}:/usr/sbin") is None:
            pytest.skip(f"{program} is not installed")
    with reading(tmp_path_factory.mktemp("page")) as reader:
        reader.follow(page)
