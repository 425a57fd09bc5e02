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
      # The test of the message on an unsupported Node.js.
      - dependency-name: node-unsupported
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
