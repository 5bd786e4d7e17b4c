"""Build the source distribution, the wheel and the chart, check them, and put them into dist/.

The wheel is built from the source distribution, which shows that this is complete. All work is
done outside the checkout, and dist/ gets nothing unless every check has passed.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from nodedb.runtime.commit import describe_commit
from sql.release import RELEASE

ROOT = Path(__file__).parents[1]
ASK_A_NODE = """
import nodedb, pg8000.native, urllib.parse
with nodedb.start() as node:
    url = urllib.parse.urlsplit(node.url)
    client = pg8000.native.Connection(url.username, port=url.port, password=url.password)
    print(client.run("SELECT version()")[0][0])
"""


def run(*command: object, cwd: Path) -> str:
    """Return what a command prints; if it fails, show that and end."""
    words = list(map(str, command))
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    done = subprocess.run(
        words, cwd=cwd, env=environment, capture_output=True, text=True, check=False
    )
    if done.returncode:
        sys.exit(f"{done.stdout}{done.stderr}release: this command has failed: {' '.join(words)}")
    return done.stdout.strip()


def expect(what: str, said: str, wanted: str) -> None:
    if wanted not in said:
        sys.exit(f"release: {what} says {said!r}, which lacks {wanted!r}")
    print(f"checked {what}: {wanted.strip()}")


def build_chart(helm: str, made: Path) -> None:
    run(helm, "package", ROOT / "deploy/chart", "--destination", made, cwd=made)
    (chart,) = made.glob("*.tgz")
    shown = run(helm, "show", "chart", chart, cwd=made) + "\n"
    for key in ("version", "appVersion"):
        expect("the chart", shown, f"\n{key}: {RELEASE}\n")
    image = f"localhost/nodedb:{RELEASE}"
    rendered = run(helm, "template", "nodedb", chart, f"--set=image={image}", cwd=made)
    expect("the rendered chart", rendered, f"image: {image}")


def build_packages(made: Path, work: Path) -> Path:
    """Returns the wheel."""
    program = f"import backend; backend.build_sdist({str(made)!r})"
    run("env", "PYTHONPATH=tools/wheel", sys.executable, "-c", program, cwd=ROOT)
    run("tar", "-xzf", made / f"nodedb-{RELEASE}.tar.gz", cwd=work)
    pip = sys.executable, "-m", "pip", "wheel", "--no-deps", "--wheel-dir", made
    run(*pip, f"./nodedb-{RELEASE}", cwd=work)
    shutil.rmtree(work / f"nodedb-{RELEASE}")
    (wheel,) = made.glob("*.whl")
    return wheel


def check_wheel(wheel: Path, work: Path) -> None:
    with zipfile.ZipFile(wheel) as archive:
        foreign = [name for name in archive.namelist() if not name.startswith("nodedb")]
    if foreign:
        sys.exit(f"release: the wheel has files under other names than nodedb: {foreign[:3]}")
    python = work / "venv/bin/python"
    run(sys.executable, "-m", "venv", work / "venv", cwd=work)
    run(ROOT / "tools/install", python, wheel, cwd=work)
    build = run(python.with_name("nodedb"), "version", "--build", cwd=work)
    expect("the installed wheel", build, f"{RELEASE} (commit {describe_commit()})")
    expect("a node of it", run(python, "-c", ASK_A_NODE, cwd=work), f"(nodedb {RELEASE})")


def main() -> None:
    helm = shutil.which("helm", path=f"{sys.prefix}/helm/bin{os.pathsep}{os.environ['PATH']}")
    if helm is None:
        sys.exit("release: the chart needs Helm; `make helm` installs it")
    with tempfile.TemporaryDirectory(prefix="nodedb-release-") as folder:
        work, made = Path(folder), Path(folder, "made")
        made.mkdir()
        build_chart(helm, made)
        check_wheel(build_packages(made, work), work)
        (ROOT / "dist").mkdir(exist_ok=True)
        for earlier in (ROOT / "dist").glob("nodedb-*"):
            earlier.unlink()
        for file in sorted(made.iterdir()):
            shutil.move(file, ROOT / "dist")
            print(f"dist/{file.name}")


if __name__ == "__main__":
    main()
