# All of CI is in .ci/run, which also runs on a developer's machine.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:bookworm # .ci/run installs Debian's packages, as root.
      # Tests mount small disks and make network namespaces. The containers of the tests run on the engine of the host.
      options: --privileged --init --volume /var/run/docker.sock:/var/run/docker.sock
    steps:
      - name: Install what the next steps need
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates curl bzip2 docker.io docker-compose
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The tests of upgrades unpack earlier releases.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Run all stages
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: git config --global --add safe.directory "$PWD" && .ci/run
