name: Nightly
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        script:
          - test:matrix
          - test:kill
          - test:hosts
          - test:kubernetes
          # Each run has its own seeds.
          - disasters -- --jobs 2 --seeds ${{ github.run_number }}00-${{ github.run_number }}49
          - disasters -- --jobs 2 --log surprises --seeds ${{ github.run_number }}00-${{ github.run_number }}29
          - simulate -- --runs 100000 --seed ${{ github.run_number }}
    uses: ./.github/workflows/script.yml
    with:
      script: ${{ matrix.script }}
      minutes: 360
