# The documentation as a site: deploy/docs.sh (`make docs`). Nothing is loaded from elsewhere.
site_name: Keystone
docs_dir: ../docs
site_dir: ../.keystone/docs
use_directory_urls: false
theme:
  name: readthedocs
  highlightjs: false
  include_homepage_in_sidebar: true
plugins: [search]
markdown_extensions: [tables, toc]
validation:
  nav:
    # Runbooks are in the menu by their list.
    omitted_files: info
  links:
    anchors: warn
    # Files above docs/ are looked at by kit/tests/tidy.rs.
    not_found: info
    unrecognized_links: info
nav:
  - Getting started: index.md
  - Installation: install.md
  - Go live from a phone: phone.md
  - The web player: player.md
  - Stream health: health.md
  - Reconnects and backup encoders: reconnect.md
  - Run a cluster:
      - Hosting: hosting.md
      - Settings: config.md
      - Operations: operations.md
      - HLS through a CDN: cdn.md
      - How the cluster works: cluster.md
      - Security: security.md
      - Metrics: metrics.md
      - Runbooks: runbooks/README.md
  - Protocols:
      - WebRTC, WHIP and WHEP: webrtc.md
      - Encoders: encoders.md
      - RTMP: rtmp.md
      - SRT: srt.md
      - Transcoding: transcoding.md
      - HLS, HTTP-FLV and thumbnails: hls.md
      - Playback matrix: matrix.md
  - API:
      - Quickstart: quickstart.md
      - Use the API: api.md
      - Rights and routes: rights.md
      - Errors: errors.md
      - SSO: company-login.md
      - Restreaming: restreaming.md
      - Recordings: recordings.md
      - Webhooks: webhooks.md
      - Viewer analytics: views.md
  - Measurements:
      - Performance: performance.md
      - Failure tests: chaos.md
      - Flood and malformed input tests: hostile.md
  - Development:
      - Development: development.md
      - SRS: srs.md
  - Glossary: glossary.md
