# Publishes the npm package, the image and the executables of a version, each with signed provenance, and the Erlang
# client. Starts when the tag of the version is pushed, for example v1.2.3. Every job can be rerun: it skips what is
# already published. RELEASING.md says what to set up once.
name: release
on:
  push:
    tags: ['v*']

permissions: {}

concurrency: release-${{ github.ref_name }}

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
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
      - name: Check that the tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm ci --no-fund --no-audit
      - name: Set the package's repository URL, which npm checks against the provenance
        run: |
          url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          npm pkg set repository.type=git "repository.url=git+$url.git" "homepage=$url#readme" "bugs=$url/issues"
      - run: mkdir out && npm pack --pack-destination out
      - run: npm run --silent sbom >out/rollcall-sbom.json
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: package
          path: out/
          overwrite: true
      # Only this copy has the scope. A tarball installs under its own name, so the release's must remain rollcall.
      - name: Pack a copy for the npm registry
        env:
          NPM_SCOPE: ${{ vars.NPM_SCOPE }}
        run: |
          mkdir registry
          tar -xzf out/*.tgz -C registry
          cd registry/package
          npm pkg delete scripts devDependencies allowScripts
          npm pkg set "name=${NPM_SCOPE:+@${NPM_SCOPE#@}/}rollcall" "gitHead=$GITHUB_SHA" publishConfig.access=public
          if [[ $GITHUB_REF_NAME == *-* ]]; then npm pkg set publishConfig.tag=next; fi
          npm pack --pack-destination ..
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: registry
          path: registry/*.tgz
          overwrite: true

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
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
      - run: npm ci --no-fund --no-audit
      - run: npm run build:binary -- "out/$FILE"
      - run: out/"$FILE" --version
      - uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ matrix.file }}
          path: out/
          overwrite: true

  # GitHub creates a missing environment without reviewers, and would then publish unasked.
  reviewers:
    runs-on: ubuntu-24.04
    permissions:
      actions: read
    steps:
      - name: Check that a release needs an approval
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if ! gh api "repos/$GITHUB_REPOSITORY/environments/release" --jq '.protection_rules[].type' | grep -x required_reviewers; then
            echo 'Found no required reviewers for the release environment. Add them as in RELEASING.md, then rerun the job.' >&2
            exit 1
          fi

  # This job, `publish` and `hex` wait side by side, so one approval covers all three.
  image:
    needs: [test, package, executable, reviewers]
    runs-on: ubuntu-24.04
    environment: release
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Name the image after this repository, in lower case
        run: echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_ENV"
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
      - name: Build and push the image for both architectures, with an SBOM
        id: push
        run: |
          image=$IMAGE:${GITHUB_REF_NAME#v}
          # A second build would move the version to another digest. An image that was never signed is replaced.
          if gh attestation verify "oci://$image" --repo "$GITHUB_REPOSITORY" --source-digest "$GITHUB_SHA"; then
            echo "$image is already published."
            exit
          fi
          docker buildx create --use
          docker buildx build --file infra/docker/Dockerfile --platform linux/amd64,linux/arm64 --sbom=true --provenance=false \
            --tag "$image" --push --metadata-file pushed.json .
          jq -r '"digest=" + ."containerimage.digest"' pushed.json >>"$GITHUB_OUTPUT"
      - name: Sign its provenance
        if: steps.push.outputs.digest
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true

  publish:
    needs: [test, package, executable, reviewers]
    runs-on: ubuntu-24.04
    # No repository or dependency code runs here.
    environment: release
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: '{package,rollcall-*}'
          path: out
          merge-multiple: true
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: registry
          path: registry
      - name: Sign the provenance of all files
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: out/*
      - name: Sign their SBOM
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: |
            out/*.tgz
            out/rollcall-linux-*
          sbom-path: out/rollcall-sbom.json
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: 26
      # Trusted publishing adds the provenance itself. If another commit has this version, npm refuses to publish.
      - name: Publish to npm
        run: |
          package=$(tar -xzOf registry/*.tgz package/package.json | jq -r '.name + "@" + .version')
          if [ "$(npm view "$package" gitHead 2>/dev/null)" = "$GITHUB_SHA" ]; then
            echo "$package is already published."
            exit
          fi
          npm publish ./registry/*.tgz
      # The release remains a draft until it has all files, so a rerun never changes a published one.
      - name: Publish the GitHub release
        run: |
          tag=$GITHUB_REF_NAME
          prerelease=false
          if [[ $tag == *-* ]]; then prerelease=true; fi
          case $(gh release view "$tag" --json isDraft --jq .isDraft) in
            false) echo "$tag is already published." && exit ;;
            true) ;;
            *) gh release create "$tag" --draft --verify-tag --notes "See [CHANGELOG.md]($CHANGES)." ;;
          esac
          gh release upload "$tag" out/* --clobber
          gh release edit "$tag" --draft=false --prerelease="$prerelease"
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
          CHANGES: ${{ github.server_url }}/${{ github.repository }}/blob/${{ github.ref_name }}/CHANGELOG.md

  hex:
    needs: [test, package, executable, reviewers]
    runs-on: ubuntu-24.04
    # It is a separate job because it runs mix.exs.
    environment: release
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: erlef/setup-beam@54075bcc5e249e4758d363f27d099f55d843f124 # v1.24.1
        with:
          otp-version: '28'
          elixir-version: '1.19'
      - name: Add the README, with links that work on Hex
        run: |
          source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME
          sed -e "s|](\.\./\.\./|]($source/|g" -e "s|](reference|]($source/clients/erlang/reference|g" \
            clients/erlang/README.md >clients/erlang/rollcall/README.md
      - name: Publish to Hex
        env:
          HEX_API_KEY: ${{ secrets.HEX_API_KEY }}
        run: |
          : "${HEX_API_KEY:?is not set. Add this secret to the release environment, then rerun the job.}"
          export ROLLCALL_SOURCE_URL=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/tree/$GITHUB_REF_NAME/clients/erlang
          cd clients/erlang/rollcall
          mix hex.info rollcall "${GITHUB_REF_NAME#v}" || mix hex.publish package --yes
          mix hex.publish docs --yes

  tag:
    needs: publish
    runs-on: ubuntu-24.04
    # This job can push, so it runs no dependency code.
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          name: package
          path: out
      - name: Tag the built package, for installs from git
        run: .ci/install-branch out/*.tgz "refs/tags/install-${GITHUB_REF_NAME#v}"
