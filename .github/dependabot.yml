# CONTRIBUTING.md has the rules for updates.
version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /infra/aws, /test, /test/peers, /test/peers/javascript, /test/peers/npm, /test/lab/sim]
    schedule:
      interval: weekly
    # A bad release is usually found and removed within days. Security updates do not wait.
    cooldown:
      default-days: 7
    ignore:
      # Version 15 no longer supports Node.js 20.
      - dependency-name: commander
        update-types: [version-update:semver-major]
      # The tests of the oldest versions that a program may have.
      - dependency-name: '*-oldest'
    groups:
      small:
        update-types: [minor, patch]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
