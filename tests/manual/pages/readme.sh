# slow
# As if the reader stood in a clone whose .venv is the one that runs this test.
enter_clone() {
    mkdir -p .venv/bin
    printf '#!/bin/sh\ncd "%s" && exec "%s" "$@"\n' "$REPOSITORY" "$PYTHON" >.venv/bin/python
    chmod +x .venv/bin/python
}
