# Publishes the npm package, the image and the executables of a version, each with signed provenance. Starts when the tag of the version is
# pushed, for example v1.2.3. CONTRIBUTING.md says what to set up once.
name: release
on:
  push:
    tags: ['v*']

permissions: {}

jobs:
  test:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  package:
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci --no-fund --no-audit
      - name: Set the package's repository URL, which npm checks against the provenance
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "homepage=$url#readme" "bugs=$url/issues"
      - run: mkdir out && npm pack --pack-destination out
      - run: npm run --silent sbom >out/rollcall-sbom.json
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: package
          path: out/

  executable:
    strategy:
      matrix:
        include:
          - runner: ubuntu-24.04
            file: rollcall-linux-x64
          - runner: ubuntu-24.04-arm
            file: rollcall-linux-arm64
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    env:
      FILE: ${{ matrix.file }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - run: npm ci --no-fund --no-audit
      - run: npm run build:binary -- "out/$FILE"
      - run: out/"$FILE" --version
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: ${{ matrix.file }}
          path: out/

  image:
    needs: [test, package, executable]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    env:
      TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Name the image after this repository, in lower case
        run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
      - name: Build and push the image for both architectures, with an SBOM
        id: push
        run: |
          docker buildx create --use
          docker buildx build --file infra/docker/Dockerfile --platform linux/amd64,linux/arm64 --sbom=true --provenance=false \
            --tag "$IMAGE:${GITHUB_REF_NAME#v}" --push --metadata-file pushed.json .
          jq -r '"digest=" + ."containerimage.digest"' pushed.json >>"$GITHUB_OUTPUT"
      - name: Sign its provenance
        uses: actions/attest@a1948c3f048ba23858d222213b7c278aabede763 # v4.1.1
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  publish:
    needs: image
    runs-on: ubuntu-24.04
    # Needs manual approval, because an npm version cannot be replaced. No repository or dependency code runs here.
    environment: release
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          path: out
          merge-multiple: true
      - name: Sign the provenance of all files
        uses: actions/attest@a1948c3f048ba23858d222213b7c278aabede763 # v4.1.1
        with:
          subject-path: out/*
      - name: Sign their SBOM
        uses: actions/attest@a1948c3f048ba23858d222213b7c278aabede763 # v4.1.1
        with:
          subject-path: |
            out/*.tgz
            out/rollcall-linux-*
          sbom-path: out/rollcall-sbom.json
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 24
      - run: npm publish --provenance ./out/*.tgz
      - run: gh release create "$GITHUB_REF_NAME" out/* --verify-tag --notes "See [CHANGELOG.md]($CHANGES)."
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          CHANGES: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md

  tag:
    needs: publish
    runs-on: ubuntu-24.04
    # This job can push, so it runs no dependency code.
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: package
          path: out
      - name: Tag the built package, for installs from git
        run: .ci/install-branch out/*.tgz "refs/tags/install-${GITHUB_REF_NAME#v}"
