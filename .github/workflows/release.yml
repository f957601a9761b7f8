# docs/how-to/release.md names the secrets and variables.
name: release
on:
  push:
    tags: ["v[0-9]*"]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/test.yml

  release:
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
          cache: false
      - name: Build and sign
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          (umask 077; echo "${RELEASE_KEY:?is not among the secrets}" >"$RUNNER_TEMP/key")
          make release KEY="$RUNNER_TEMP/key"
      - name: Push the image
        if: vars.IMAGE != ''
        env:
          IMAGE: ${{ vars.IMAGE }}
          LOGIN: ${{ secrets.IMAGE_LOGIN || format('{0}:{1}', github.actor, github.token) }}
        run: |
          version="${GITHUB_REF_NAME#v}"
          skopeo copy --all --preserve-digests --dest-creds "$LOGIN" "oci-archive:dist/quinto_$version.oci.tar" "docker://$IMAGE:$version"
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$PRERELEASE" --notes-file dist/NOTES.md dist/*
