# Runs one npm script as root on Debian, with all programs that the tests need.
name: Script
on:
  workflow_call:
    inputs:
      script:
        description: The words after `npm run`
        type: string
        required: true
      minutes:
        type: number
        default: 90
permissions:
  contents: read
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: node:20-bookworm
      # The labs boot hosts in namespaces, and their overlays need a real disk.
      options: --privileged --init --cgroupns=host --shm-size=8g --volume /tmp
    steps:
      - uses: actions/checkout@v4
        with:
          # The tests build earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: '1.26'
          cache-dependency-path: tools/programs/**/go.sum
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --system --add safe.directory '*'
      - run: .ci/install haproxy libfaketime
      - run: npm ci && npm run etcd:build && npm run s3:build
      - run: npm run ${{ inputs.script }}
