version: 2
updates:
  - package-ecosystem: nuget
    directory: /
    schedule: { interval: weekly }
    groups:
      libraries: { update-types: [minor, patch] }
  - package-ecosystem: npm
    directories: [/eng/check/grafana, /eng/install/oidc]
    schedule: { interval: monthly }
    groups:
      test-tools: { patterns: ['*'] }
  - package-ecosystem: github-actions
    directories: [/, /.github/actions/tools]
    schedule: { interval: monthly }
    groups:
      actions: { patterns: ['*'] }
