# Drafts a release. A maintainer adds the signature and publishes it, so no key is stored here.
name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  gate:
    uses: ./.github/workflows/gate.yml
  build:
    runs-on: ubuntu-24.04
    container: node:20-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --system --add safe.directory '*'
      - run: npm ci && npm run release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: dist/release
  draft:
    needs: [gate, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file NOTES.md ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
