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
  - Start:
      - Getting started: index.md
      - Run an event: events.md
      - Record and watch cameras: cameras.md
      - A private stream in your app: quickstart.md
      - Installation: install.md
      - The web UI: webui.md
  - Publish:
      - OBS: obs.md
      - FFmpeg and GStreamer: ffmpeg.md
      - Browser: browser.md
      - Phone: phone.md
      - Camera: camera.md
      - RTSP for recorders: rtsp-bridge.md
      - Stream health: health.md
      - Reconnects and backup encoders: reconnect.md
      - Transcoding: transcoding.md
      - Restreaming: restreaming.md
  - Play and embed:
      - The web player: player.md
      - Other players: players.md
      - Managers, audiences and rehearsals: access.md
      - Recordings: recordings.md
      - Cuts: cuts.md
      - Viewer analytics: views.md
      - Viewer limits: limits.md
      - Admission by callback: callback.md
  - Host:
      - Choose a deployment: hosting.md
      - One server: server.md
      - One container: container.md
      - Docker Compose: compose.md
      - VMs: vms.md
      - Kubernetes: kubernetes.md
      - Regions: regions.md
      - Clouds and managed stores: clouds.md
      - Large audiences and CDNs: cdn.md
      - Performance and sizing: performance.md
      - SSO: company-login.md
      - Mail: mail.md
      - Security: security.md
  - Operate:
      - Operations: operations.md
      - Usage: usage.md
      - Scaling: scaling.md
      - Upgrading: upgrade.md
      - Drill: drill.md
      - How the cluster works: cluster.md
  - Troubleshoot:
      - By symptom: troubleshooting.md
      - By alert: runbooks/README.md
  - Reference:
      - Settings: config.md
      - CLI: cli.md
      - API: api.md
      - Webhooks: webhooks.md
      - Rights and routes: rights.md
      - Metrics: metrics.md
      - Errors: errors.md
      - Glossary: glossary.md
  - Protocols:
      - WebRTC: webrtc.md
      - RTMP: rtmp.md
      - SRT: srt.md
      - HLS and HTTP-FLV: hls.md
      - Captions and metadata: captions.md
      - What encoders may send: encoders.md
  - Test results:
      - What was tested: tested.md
      - Playback matrix: matrix.md
      - WHIP and WHEP conformance: conformance.md
      - Failures: chaos.md
      - Floods and malformed input: hostile.md
  - Develop:
      - Development: development.md
      - SRS: srs.md
