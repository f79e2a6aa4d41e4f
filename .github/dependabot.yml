version: 2
updates:
  - package-ecosystem: cargo
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
    groups:
      patches: { update-types: [patch] }
  - package-ecosystem: npm
    directory: /web
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
  - package-ecosystem: npm
    directory: /tests/clients/node
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
  - package-ecosystem: uv
    directories: [/scripts, /examples/captions]
    schedule: { interval: monthly }
    cooldown: { default-days: 7 }
  - package-ecosystem: docker
    directories: [/, /web]
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
  # An update of a generated file needs the same change in scripts/templates/compose.yml.j2.
  - package-ecosystem: docker-compose
    directory: /deploy
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: weekly }
    cooldown: { default-days: 7 }
