# Tests a project of `messenger new`, whose messenger.toml is at the top of its repository. Copy it to .github/workflows/.
name: test
on: push
jobs:
  test:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      # Set the repository's variable MESSENGER_REPOSITORY to the OWNER/NAME of Messenger's sources.
      - uses: actions/checkout@v4
        with: { repository: "${{ vars.MESSENGER_REPOSITORY }}", path: .messenger }
      - id: sources
        run: echo "commit=$(git -C .messenger rev-parse HEAD)" >> "$GITHUB_OUTPUT"
      - id: cache
        uses: actions/cache/restore@v4
        with: { path: ~/.cargo/bin/messenger, key: "messenger-${{ steps.sources.outputs.commit }}" }
      - if: steps.cache.outputs.cache-hit != 'true'
        run: cargo install --path .messenger --locked
      # Saved before the tests, because a failed test fails the job.
      - if: steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@v4
        with: { path: ~/.cargo/bin/messenger, key: "${{ steps.cache.outputs.cache-primary-key }}" }
      # A node in Rust has the path of Messenger's sources on the machine that created it.
      - if: hashFiles('Cargo.toml') != ''
        run: |
          mv .messenger ../messenger-sources
          sed -i '/maelstrom-messenger/s|path = "[^"]*"|path = "../messenger-sources"|' Cargo.toml
      - run: messenger test --strict --junit results/task.xml
      - if: ${{ !cancelled() && hashFiles('regressions/*.json') != '' }}
        run: messenger test --strict --plan regressions --junit results/regressions.xml
      - if: ${{ !cancelled() }}
        run: messenger explore --strict --for 60 --junit results/search.xml
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: results
          path: |
            results
            regressions
            store/index.html
            store/*/2*/index.html
