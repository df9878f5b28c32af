name: Gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  stage:
    strategy:
      fail-fast: false
      matrix:
        stage:
          - format
          - types
          - npm-test
          - package
          - lint
          - kubernetes
          - hosts
          - disasters
          - cluster
          - releases
          - integration
    uses: ./.github/workflows/script.yml
    with:
      script: gate -- --only ${{ matrix.stage }}
