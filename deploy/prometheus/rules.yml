# Alerts. Each has a section in docs/alerts.md and a test in rules.test.yml. A test compares the names with docs/metrics.md.
# Their links need the installation's address in Prometheus's external label `keystone_url`.
groups:
  - name: keystone-parts
    rules:
      - alert: KeystoneControlDown
        expr: >-
          up{job="control-api"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "A control-api cannot be scraped."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonecontroldown"
      - alert: KeystoneEdgeDown
        expr: >-
          up{job="edge-gateway"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "An edge-gateway cannot be scraped."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneedgedown"
      - alert: KeystoneNodeUnreachable
        expr: >-
          up{job="srs"} == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: "A media node's metrics cannot be scraped."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonenodeunreachable"
      - alert: KeystoneBuildsDiffer
        expr: >-
          count(count by (version) ({__name__=~"keystone_(control|edge)_build_info"})) > 1
        for: 1h
        labels: { severity: info }
        annotations:
          summary: "Services are running different versions."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonebuildsdiffer"
  - name: keystone-nodes
    rules:
      - alert: KeystoneNodeDown
        expr: >-
          max(keystone_control_nodes{state="down"}) > 0
        for: 15s
        labels: { severity: warning }
        annotations:
          summary: "A media node is down."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonenodedown"
      - alert: KeystoneNoNodes
        expr: >-
          (max(keystone_control_nodes_accepting) or max(keystone_control_nodes{state="up"})) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "No media node accepts streams."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonenonodes"
      - alert: KeystoneHeartbeatsLate
        expr: >-
          max(keystone_control_node_heartbeat_oldest_seconds) > 8
        for: 10s
        labels: { severity: warning }
        annotations:
          summary: "Heartbeats from a running media node are late."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneheartbeatslate"
      - alert: KeystoneNodeFlapping
        expr: >-
          sum(increase(keystone_control_node_verdicts_total{to="down"}[15m])) > 3
        labels: { severity: warning }
        annotations:
          summary: "Media nodes are failing repeatedly."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonenodeflapping"
      - alert: KeystonePlacementUneven
        expr: >-
          max(keystone_control_node_streams{of="fullest"}) > 4 and max(keystone_control_node_streams{of="fullest"}) > 2.5 * max(keystone_control_node_streams{of="mean_milli"}) / 1000
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "One node has more than 2.5 times the average number of live streams."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneplacementuneven"
      - alert: KeystoneMembershipBehind
        expr: >-
          max(keystone_control_membership_version) - min(keystone_edge_membership_version) > 0 or max(keystone_control_membership_version) - min(keystone_control_membership_version) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An edge or a control-api has an outdated node list."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonemembershipbehind"
  - name: keystone-stores
    rules:
      - alert: KeystoneRedisUnavailable
        expr: >-
          min(keystone_control_redis_connected) == 0 or min(keystone_edge_redis_up) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "Redis is unavailable for at least one process."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneredisunavailable"
      - alert: KeystonePostgresUnavailable
        expr: >-
          min(keystone_control_postgres_up) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "Postgres is unavailable for at least one control-api."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonepostgresunavailable"
      - alert: KeystoneJournalLost
        expr: >-
          sum(increase(keystone_control_journal_total{result="lost"}[10m])) > 0 or sum(increase(keystone_edge_hook_journal_dropped_total[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Journal entries were lost."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonejournallost"
      - alert: KeystoneTruncated
        expr: sum by (limit) (increase(keystone_truncations_total[10m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A limit has made a process omit entries."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonetruncated"
      # prune has its turn once an hour: two and a half are a turn that failed and the next.
      - alert: KeystoneJobStuck
        expr: >-
          time() - min by (job, instance, exported_job) (keystone_control_job_last_run_seconds{exported_job!="prune"}) > 300 or time() - min by (job, instance, exported_job) (keystone_control_job_last_run_seconds{exported_job="prune"}) > 9000
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A control-api background job has not succeeded for 5 minutes (an hourly job for 2.5 hours)."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonejobstuck"
  - name: keystone-requests
    rules:
      - alert: KeystoneErrors
        expr: >-
          sum by (job) (rate({__name__=~"keystone_(control|edge)_http_requests_total", status=~"5..", route!~"readyz|/readyz"}[5m])) / sum by (job) (rate({__name__=~"keystone_(control|edge)_http_requests_total"}[5m])) > 0.05
          or sum by (job) (rate(keystone_edge_http_requests_total{status=~"5..", route!~"readyz|hls-.*"}[5m])) / sum by (job) (rate(keystone_edge_http_requests_total{route!~"hls-.*"}[5m])) > 0.05
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "More than 5 % of requests fail with 5xx."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneerrors"
      - alert: KeystoneSlow
        expr: >-
          histogram_quantile(0.99, sum by (le, job) (rate(keystone_control_http_request_seconds_bucket{route!~"/v1/events|/v1/auth/.*|/metrics|/readyz"}[5m]))) > 1 or histogram_quantile(0.99, sum by (le, job) (rate(keystone_edge_http_request_seconds_bucket{route=~"whip|whep"}[5m]))) > 3
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Requests are slow at the 99th percentile."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneslow"
      - alert: KeystoneHooksSlow
        expr: >-
          histogram_quantile(0.99, sum by (le) (rate(keystone_control_hook_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Media node hooks take more than 250 ms at the 99th percentile."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonehooksslow"
      - alert: KeystoneHooksRefused
        expr: >-
          sum(rate(keystone_control_hooks_total{verdict!~"accepted|nothing"}[5m])) > 0.5
        for: 2m
        labels: { severity: info }
        annotations:
          summary: "Many media node hooks are being rejected."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonehooksrefused"
      - alert: KeystoneUnauthenticatedHooks
        expr: >-
          sum(increase(keystone_control_unauthenticated_hooks_total[5m])) > 0 or sum(increase(keystone_edge_hooks_total{outcome="unauthenticated"}[5m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Hooks are arriving without a valid node secret."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneunauthenticatedhooks"
      - alert: KeystoneSignInsRefused
        expr: >-
          sum(increase(keystone_control_sign_ins_total{outcome=~"wrong|limited"}[5m])) > 50
        labels: { severity: info }
        annotations:
          summary: "Many sign-in attempts are refused."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonesigninsrefused"
  - name: keystone-sessions
    rules:
      - alert: KeystoneDegraded
        expr: >-
          sum(increase(keystone_edge_degraded_total[2m])) > 0
        labels: { severity: info }
        annotations:
          summary: "Edges are running in degraded mode."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonedegraded"
      - alert: KeystoneSessionsLost
        expr: >-
          sum(increase(keystone_edge_sessions_lost_total[5m])) > 0
        labels: { severity: info }
        annotations:
          summary: "Sessions ended because a node failed or a stream moved."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonesessionslost"
      - alert: KeystoneKicksGivenUp
        expr: >-
          sum(increase(keystone_control_kicks_total{result="given_up"}[30m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "A client could not be disconnected from its node."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonekicksgivenup"
      - alert: KeystoneGossipLag
        expr: >-
          histogram_quantile(0.99, sum by (le) (rate(keystone_control_gossip_lag_seconds_bucket[5m]))) > 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Session replication between control-apis is lagging."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonegossiplag"
      - alert: KeystoneGossipDiverged
        expr: >-
          sum(increase(keystone_control_gossip_diverged_total[15m])) > 0
        labels: { severity: critical }
        annotations:
          summary: "Session tables have diverged between control-apis."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonegossipdiverged"
  - name: keystone-machines
    rules:
      - alert: KeystoneDescriptors
        expr: >-
          process_open_fds{job=~"control-api|edge-gateway"} / process_max_fds > 0.8
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A process is about to run out of file descriptors."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonedescriptors"
      - alert: KeystoneLinkFull
        expr: >-
          avg_over_time(keystone_edge_link_full[2m]) > 0.25
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An edge's network link is full, so it refuses new viewers."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonelinkfull"
      - alert: KeystoneEdgesMissing
        expr: >-
          max by (region) (keystone_edges_wanted) > max by (region) (keystone_edges_ready)
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "A region has fewer edges than its present and expected viewers need."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystoneedgesmissing"
      - alert: KeystoneSendErrors
        expr: >-
          rate(keystone_edge_webrtc_send_errors_total[5m]) / ignoring (direction) rate(keystone_edge_webrtc_packets_total{direction="sent"}[5m]) > 0.01
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "An edge fails to send over 1% of its WebRTC packets."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonesenderrors"
  - name: keystone-delivery
    rules:
      - alert: KeystoneRecordingStorage
        expr: >-
          keystone_edge_recording_storage_problem == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "An edge reports a problem with recording storage."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerecordingstorage"
      - alert: KeystoneRecordingBacklog
        expr: >-
          keystone_edge_recording_segments_waiting > 5 * keystone_edge_recordings
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Recorded segments are piling up in the spool of an edge."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerecordingbacklog"
      - alert: KeystoneRecordingDiskFilling
        expr: >-
          min(keystone_control_recording_disk_days_left) < 7
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Recordings will fill their disk within 7 days."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerecordingdiskfilling"
      - alert: KeystoneRecordingExpiryPaused
        expr: >-
          max(keystone_control_recording_expiry_paused) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Recordings do not expire."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerecordingexpirypaused"
      - alert: KeystoneRecordingLoss
        expr: >-
          sum(increase(keystone_edge_recording_segments_lost_total[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: "Segments of a recording were lost."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerecordingloss"
      - alert: KeystoneWebhooksDelayed
        expr: >-
          max(keystone_control_webhook_oldest_pending_seconds) > 900
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A webhook event has been undelivered for more than 15 minutes."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonewebhooksdelayed"
      - alert: KeystoneRestreamsFailing
        expr: >-
          max(keystone_control_restreams_failing) > 0
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "Restreams to other platforms are failing."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonerestreamsfailing"
      - alert: KeystoneSourcesFailing
        expr: >-
          max(keystone_control_sources_failing) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Cameras or other sources are failing."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonesourcesfailing"
      - alert: KeystoneTranscodingUnavailable
        expr: >-
          sum(keystone_edge_stream_warnings{code="transcoding_unavailable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Streams that need transcoding are not getting it."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonetranscodingunavailable"
      - alert: KeystoneDrillFailing
        expr: >-
          keystone_drill_failing == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The test stream of keystone drill does not reach viewers intact."
          runbook_url: "{{ $externalLabels.keystone_url }}/docs/alerts.html#keystonedrillfailing"
