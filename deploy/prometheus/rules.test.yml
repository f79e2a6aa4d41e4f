# Each alert on a fault that sets it off, and all of them on a cluster that is well and counts things that happened long ago.
rule_files: [rules.yml]
evaluation_interval: 15s
tests:
  - name: KeystoneControlDown
    interval: 15s
    input_series:
      - series: 'up{job="control-api",instance="c0"}'
        values: '1 0x20'
      - series: 'up{job="control-api",instance="c1"}'
        values: '1x20'
    external_labels: &site { keystone_url: "https://live.example.com" }
    alert_rule_test:
      - alertname: KeystoneControlDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"job": "control-api", "instance": "c0", "severity": "warning"}
            exp_annotations: {"summary": "A control-api cannot be scraped.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonecontroldown"}
  - name: KeystoneEdgeDown
    interval: 15s
    input_series:
      - series: 'up{job="edge-gateway",instance="e0"}'
        values: '0x20'
      - series: 'up{job="edge-gateway",instance="e1"}'
        values: '1x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneEdgeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"job": "edge-gateway", "instance": "e0", "severity": "warning"}
            exp_annotations: {"summary": "An edge-gateway cannot be scraped.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneedgedown"}
  - name: KeystoneNodeUnreachable
    interval: 15s
    input_series:
      - series: 'up{job="srs",instance="n0"}'
        values: '0x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneNodeUnreachable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"job": "srs", "instance": "n0", "severity": "warning"}
            exp_annotations: {"summary": "A media node's metrics cannot be scraped.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonenodeunreachable"}
  - name: KeystoneBuildsDiffer
    interval: 15s
    input_series:
      - series: 'keystone_control_build_info{version="0.1.0"}'
        values: '1x300'
      - series: 'keystone_edge_build_info{version="0.2.0"}'
        values: '1x300'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneBuildsDiffer
        eval_time: 70m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Services are running different versions.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonebuildsdiffer"}
  - name: KeystoneNodeDown
    interval: 15s
    input_series:
      - series: 'keystone_control_nodes{state="down",instance="c0"}'
        values: '0 0 1x20'
      - series: 'keystone_control_nodes{state="up",instance="c0"}'
        values: '2x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneNodeDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "A media node is down.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonenodedown"}
  - name: KeystoneNoNodes while every node is drained
    interval: 15s
    input_series:
      - series: 'keystone_control_nodes{state="up",instance="c0"}'
        values: '2x20'
      - series: 'keystone_control_nodes_accepting{instance="c0"}'
        values: '2 0x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneNoNodes
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "No media node accepts streams.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonenonodes"}
  # Releases before 0.5.0 have no keystone_control_nodes_accepting.
  - name: KeystoneNoNodes
    interval: 15s
    input_series:
      - series: 'keystone_control_nodes{state="up",instance="c0"}'
        values: '2 0x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneNoNodes
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "No media node accepts streams.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonenonodes"}
  - name: KeystoneHeartbeatsLate
    interval: 15s
    input_series:
      - series: 'keystone_control_node_heartbeat_oldest_seconds'
        values: '2 20x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneHeartbeatsLate
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Heartbeats from a running media node are late.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneheartbeatslate"}
  - name: KeystoneNodeFlapping
    interval: 15s
    input_series:
      - series: 'keystone_control_node_verdicts_total{to="down",cause="two_refused"}'
        values: '0+1x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneNodeFlapping
        eval_time: 10m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Media nodes are failing repeatedly.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonenodeflapping"}
  - name: KeystonePlacementUneven
    interval: 15s
    input_series:
      - series: 'keystone_control_node_streams{of="fullest"}'
        values: '30x60'
      - series: 'keystone_control_node_streams{of="mean_milli"}'
        values: '10000x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystonePlacementUneven
        eval_time: 15m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "One node has more than 2.5 times the average number of live streams.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneplacementuneven"}
  - name: KeystoneMembershipBehind
    interval: 15s
    input_series:
      - series: 'keystone_control_membership_version{instance="c0"}'
        values: '7x20'
      - series: 'keystone_edge_membership_version{instance="e0"}'
        values: '7x20'
      - series: 'keystone_edge_membership_version{instance="e1"}'
        values: '6x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneMembershipBehind
        eval_time: 3m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "An edge or a control-api has an outdated node list.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonemembershipbehind"}
  - name: KeystoneRedisUnavailable
    interval: 15s
    input_series:
      - series: 'keystone_control_redis_connected{instance="c0"}'
        values: '1x20'
      - series: 'keystone_edge_redis_up{instance="e0"}'
        values: '1 0x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRedisUnavailable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "Redis is unavailable for at least one process.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneredisunavailable"}
  - name: KeystonePostgresUnavailable
    interval: 15s
    input_series:
      - series: 'keystone_control_postgres_up{instance="c0"}'
        values: '1 0x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystonePostgresUnavailable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "Postgres is unavailable for at least one control-api.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonepostgresunavailable"}
  - name: KeystoneJournalLost
    interval: 15s
    input_series:
      - series: 'keystone_control_journal_total{result="lost"}'
        values: '0+3x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneJournalLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "Journal entries were lost.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonejournallost"}
  - name: KeystoneTruncated
    interval: 15s
    input_series:
      - series: 'keystone_truncations_total{limit="placements"}'
        values: '0+3x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneTruncated
        eval_time: 3m
        exp_alerts:
          - exp_labels: {"severity": "warning", "limit": "placements"}
            exp_annotations: {"summary": "A limit has made a process omit entries.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonetruncated"}
  - name: KeystoneJobStuck
    interval: 15s
    input_series:
      - series: 'keystone_control_job_last_run_seconds{exported_job="kicks",job="control-api",instance="c0"}'
        values: '0x660'
      - series: 'keystone_control_job_last_run_seconds{exported_job="prune",job="control-api",instance="c0"}'
        values: '0x660'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneJobStuck
        eval_time: 12m
        exp_alerts:
          - exp_labels: {"exported_job": "kicks", "job": "control-api", "instance": "c0", "severity": "warning"}
            exp_annotations: {"summary": "A control-api background job has not succeeded for 5 minutes (an hourly job for 2.5 hours).", "runbook_url": "https://live.example.com/docs/alerts.html#keystonejobstuck"}
      - alertname: KeystoneJobStuck
        eval_time: 155m
        exp_alerts:
          - exp_labels: {"exported_job": "kicks", "job": "control-api", "instance": "c0", "severity": "warning"}
            exp_annotations: {"summary": "A control-api background job has not succeeded for 5 minutes (an hourly job for 2.5 hours).", "runbook_url": "https://live.example.com/docs/alerts.html#keystonejobstuck"}
          - exp_labels: {"exported_job": "prune", "job": "control-api", "instance": "c0", "severity": "warning"}
            exp_annotations: {"summary": "A control-api background job has not succeeded for 5 minutes (an hourly job for 2.5 hours).", "runbook_url": "https://live.example.com/docs/alerts.html#keystonejobstuck"}
  - name: KeystoneErrors
    interval: 15s
    input_series:
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="whip",status="503"}'
        values: '0+20x60'
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="whip",status="201"}'
        values: '0+80x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: {"job": "edge-gateway", "severity": "warning"}
            exp_annotations: {"summary": "More than 5 % of requests fail with 5xx.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneerrors"}
  - name: KeystoneErrors beside many HLS requests
    interval: 15s
    input_series:
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="hls-playlist",status="200"}'
        values: '0+50000x80'
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="whip",status="502"}'
        values: '0+10x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneErrors
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning", "job": "edge-gateway"}
            exp_annotations: {"summary": "More than 5 % of requests fail with 5xx.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneerrors"}
  - name: KeystoneSlow
    interval: 15s
    input_series:
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/v1/streams",le="1"}'
        values: '0+10x60'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/v1/streams",le="5"}'
        values: '0+90x60'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/v1/streams",le="+Inf"}'
        values: '0+90x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneSlow
        eval_time: 14m
        exp_alerts:
          - exp_labels: {"job": "control-api", "severity": "warning"}
            exp_annotations: {"summary": "Requests are slow at the 99th percentile.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneslow"}
  - name: KeystoneHooksSlow
    interval: 15s
    input_series:
      - series: 'keystone_control_hook_seconds_bucket{action="on_publish",le="0.1"}'
        values: '0+10x60'
      - series: 'keystone_control_hook_seconds_bucket{action="on_publish",le="0.5"}'
        values: '0+90x60'
      - series: 'keystone_control_hook_seconds_bucket{action="on_publish",le="+Inf"}'
        values: '0+90x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneHooksSlow
        eval_time: 14m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Media node hooks take more than 250 ms at the 99th percentile.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonehooksslow"}
  - name: KeystoneHooksRefused
    interval: 15s
    input_series:
      - series: 'keystone_control_hooks_total{action="on_publish",verdict="no_credential"}'
        values: '0+60x60'
      - series: 'keystone_control_hooks_total{action="on_publish",verdict="accepted"}'
        values: '0+600x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneHooksRefused
        eval_time: 10m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Many media node hooks are being rejected.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonehooksrefused"}
  - name: KeystoneUnauthenticatedHooks
    interval: 15s
    input_series:
      - series: 'keystone_control_unauthenticated_hooks_total{reason="secret"}'
        values: '0+1x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneUnauthenticatedHooks
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Hooks are arriving without a valid node secret.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneunauthenticatedhooks"}
  - name: KeystoneSignInsRefused
    interval: 15s
    input_series:
      - series: 'keystone_control_sign_ins_total{outcome="wrong"}'
        values: '0+30x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneSignInsRefused
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Many sign-in attempts are refused.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonesigninsrefused"}
  - name: KeystoneDegraded
    interval: 15s
    input_series:
      - series: 'keystone_edge_degraded_total{decision="token"}'
        values: '0+5x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneDegraded
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Edges are running in degraded mode.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonedegraded"}
  - name: KeystoneSessionsLost
    interval: 15s
    input_series:
      - series: 'keystone_edge_sessions_lost_total'
        values: '0 0 9x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneSessionsLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Sessions ended because a node failed or a stream moved.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonesessionslost"}
  - name: KeystoneKicksGivenUp
    interval: 15s
    input_series:
      - series: 'keystone_control_kicks_total{result="given_up"}'
        values: '0 0 1x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneKicksGivenUp
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "A client could not be disconnected from its node.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonekicksgivenup"}
  - name: KeystoneGossipLag
    interval: 15s
    input_series:
      - series: 'keystone_control_gossip_lag_seconds_bucket{le="1"}'
        values: '0+10x60'
      - series: 'keystone_control_gossip_lag_seconds_bucket{le="5"}'
        values: '0+90x60'
      - series: 'keystone_control_gossip_lag_seconds_bucket{le="+Inf"}'
        values: '0+90x60'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneGossipLag
        eval_time: 10m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Session replication between control-apis is lagging.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonegossiplag"}
  - name: KeystoneGossipDiverged
    interval: 15s
    input_series:
      - series: 'keystone_control_gossip_diverged_total'
        values: '0 0 1x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneGossipDiverged
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"severity": "critical"}
            exp_annotations: {"summary": "Session tables have diverged between control-apis.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonegossipdiverged"}
  - name: KeystoneDescriptors
    interval: 15s
    input_series:
      - series: 'process_open_fds{job="edge-gateway",instance="e0"}'
        values: '900x20'
      - series: 'process_max_fds{job="edge-gateway",instance="e0"}'
        values: '1024x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneDescriptors
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"job": "edge-gateway", "instance": "e0", "severity": "warning"}
            exp_annotations: {"summary": "A process is about to run out of file descriptors.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonedescriptors"}
  - name: KeystoneLinkFull
    interval: 15s
    input_series:
      - series: 'keystone_edge_link_full{instance="e0"}'
        values: '0 1x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneLinkFull
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "e0", "severity": "warning"}
            exp_annotations: {"summary": "An edge's network link is full, so it refuses new viewers.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonelinkfull"}
  - name: KeystoneSendErrors
    interval: 15s
    input_series:
      - series: 'keystone_edge_webrtc_send_errors_total{instance="e0"}'
        values: '0+50x20'
      - series: 'keystone_edge_webrtc_packets_total{instance="e0",direction="sent"}'
        values: '0+1000x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneSendErrors
        eval_time: 5m
        exp_alerts:
          - exp_labels: {"instance": "e0", "severity": "warning"}
            exp_annotations: {"summary": "An edge fails to send over 1% of its WebRTC packets.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonesenderrors"}
  - name: all is well
    interval: 15s
    input_series:
      - series: 'up{job="control-api",instance="c0"}'
        values: '1x300'
      - series: 'up{job="edge-gateway",instance="e0"}'
        values: '1x300'
      - series: 'up{job="srs",instance="n0"}'
        values: '1x300'
      - series: 'keystone_control_build_info{version="0.1.0"}'
        values: '1x300'
      - series: 'keystone_edge_build_info{version="0.1.0"}'
        values: '1x300'
      - series: 'keystone_control_nodes{state="down"}'
        values: '0x300'
      - series: 'keystone_control_nodes{state="up"}'
        values: '2x300'
      - series: 'keystone_control_nodes_accepting'
        values: '2x300'
      - series: 'keystone_control_node_heartbeat_oldest_seconds'
        values: '2x300'
      - series: 'keystone_control_node_verdicts_total{to="down",cause="two_refused"}'
        values: '1x300'
      - series: 'keystone_control_node_streams{of="fullest"}'
        values: '12x300'
      - series: 'keystone_control_node_streams{of="mean_milli"}'
        values: '10000x300'
      - series: 'keystone_control_membership_version{instance="c0"}'
        values: '7x300'
      - series: 'keystone_edge_membership_version{instance="e0"}'
        values: '7x300'
      - series: 'keystone_control_redis_connected'
        values: '1x300'
      - series: 'keystone_edge_redis_up'
        values: '1x300'
      - series: 'keystone_control_postgres_up'
        values: '1x300'
      - series: 'keystone_control_journal_total{result="lost"}'
        values: '0x300'
      - series: 'keystone_edge_hook_journal_dropped_total'
        values: '0x300'
      - series: 'keystone_control_job_last_run_seconds{exported_job="kicks",job="control-api",instance="c0"}'
        values: '0+15x300'
      - series: 'keystone_control_job_last_run_seconds{exported_job="prune",job="control-api",instance="c0"}'
        values: '0x239 3600x61'
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="whip",status="503"}'
        values: '0+1x300'
      - series: 'keystone_edge_http_requests_total{job="edge-gateway",route="whip",status="201"}'
        values: '0+99x300'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/v1/streams",le="1"}'
        values: '0+90x300'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/v1/streams",le="+Inf"}'
        values: '0+90x300'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/metrics",le="1"}'
        values: '0x300'
      - series: 'keystone_control_http_request_seconds_bucket{job="control-api",route="/metrics",le="+Inf"}'
        values: '0+15x300'
      - series: 'keystone_control_hook_seconds_bucket{action="on_publish",le="0.1"}'
        values: '0+90x300'
      - series: 'keystone_control_hook_seconds_bucket{action="on_publish",le="+Inf"}'
        values: '0+90x300'
      - series: 'keystone_control_hooks_total{action="on_publish",verdict="accepted"}'
        values: '0+600x300'
      - series: 'keystone_control_hooks_total{action="on_publish",verdict="no_credential"}'
        values: '3x300'
      - series: 'keystone_control_unauthenticated_hooks_total{reason="secret"}'
        values: '2x300'
      - series: 'keystone_edge_hooks_total{kind="on_publish",outcome="forwarded"}'
        values: '0+60x300'
      - series: 'keystone_control_sign_ins_total{outcome="wrong"}'
        values: '0+1x300'
      - series: 'keystone_edge_degraded_total{decision="token"}'
        values: '5x300'
      - series: 'keystone_edge_sessions_lost_total'
        values: '9x300'
      - series: 'keystone_control_kicks_total{result="given_up"}'
        values: '1x300'
      - series: 'keystone_control_gossip_lag_seconds_bucket{le="1"}'
        values: '0+90x300'
      - series: 'keystone_control_gossip_lag_seconds_bucket{le="+Inf"}'
        values: '0+90x300'
      - series: 'keystone_control_gossip_diverged_total'
        values: '1x300'
      - series: 'process_open_fds{job="edge-gateway",instance="e0"}'
        values: '100x300'
      - series: 'process_max_fds{job="edge-gateway",instance="e0"}'
        values: '1024x300'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneControlDown, eval_time: 70m }
      - { alertname: KeystoneEdgeDown, eval_time: 70m }
      - { alertname: KeystoneNodeUnreachable, eval_time: 70m }
      - { alertname: KeystoneBuildsDiffer, eval_time: 70m }
      - { alertname: KeystoneNodeDown, eval_time: 70m }
      - { alertname: KeystoneNoNodes, eval_time: 70m }
      - { alertname: KeystoneHeartbeatsLate, eval_time: 70m }
      - { alertname: KeystoneNodeFlapping, eval_time: 70m }
      - { alertname: KeystonePlacementUneven, eval_time: 70m }
      - { alertname: KeystoneMembershipBehind, eval_time: 70m }
      - { alertname: KeystoneRedisUnavailable, eval_time: 70m }
      - { alertname: KeystonePostgresUnavailable, eval_time: 70m }
      - { alertname: KeystoneJournalLost, eval_time: 70m }
      - { alertname: KeystoneTruncated, eval_time: 70m }
      - { alertname: KeystoneJobStuck, eval_time: 70m }
      - { alertname: KeystoneErrors, eval_time: 70m }
      - { alertname: KeystoneSlow, eval_time: 70m }
      - { alertname: KeystoneHooksSlow, eval_time: 70m }
      - { alertname: KeystoneHooksRefused, eval_time: 70m }
      - { alertname: KeystoneUnauthenticatedHooks, eval_time: 70m }
      - { alertname: KeystoneSignInsRefused, eval_time: 70m }
      - { alertname: KeystoneDegraded, eval_time: 70m }
      - { alertname: KeystoneSessionsLost, eval_time: 70m }
      - { alertname: KeystoneKicksGivenUp, eval_time: 70m }
      - { alertname: KeystoneGossipLag, eval_time: 70m }
      - { alertname: KeystoneGossipDiverged, eval_time: 70m }
      - { alertname: KeystoneLinkFull, eval_time: 70m }
      - { alertname: KeystoneSendErrors, eval_time: 70m }
      - { alertname: KeystoneDescriptors, eval_time: 70m }
  - name: KeystoneRecordingStorage
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_storage_problem{job="edge-gateway",instance="e0",problem="store_unavailable"}'
        values: '1x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRecordingStorage
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"job": "edge-gateway", "instance": "e0", "problem": "store_unavailable", "severity": "warning"}
            exp_annotations: {"summary": "An edge reports a problem with recording storage.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerecordingstorage"}
  - name: KeystoneRecordingStorage in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_storage_problem{job="edge-gateway",instance="e0",problem="store_unavailable"}'
        values: '1x4 0x76'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRecordingStorage, eval_time: 20m }
  - name: KeystoneRecordingBacklog
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_segments_waiting{job="edge-gateway",instance="e0"}'
        values: '0+7x80'
      - series: 'keystone_edge_recordings{job="edge-gateway",instance="e0"}'
        values: '2x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRecordingBacklog
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"job": "edge-gateway", "instance": "e0", "severity": "warning"}
            exp_annotations: {"summary": "Recorded segments are piling up in the spool of an edge.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerecordingbacklog"}
  - name: KeystoneRecordingBacklog in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_segments_waiting{job="edge-gateway",instance="e0"}'
        values: '2x80'
      - series: 'keystone_edge_recordings{job="edge-gateway",instance="e0"}'
        values: '2x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRecordingBacklog, eval_time: 20m }
  - name: KeystoneRecordingDiskFilling
    interval: 15s
    input_series:
      - series: 'keystone_control_recording_disk_days_left{job="control-api",instance="c0"}'
        values: '6x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRecordingDiskFilling
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Recordings will fill their disk within 7 days.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerecordingdiskfilling"}
  - name: KeystoneRecordingDiskFilling in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_control_recording_disk_days_left{job="control-api",instance="c0"}'
        values: '7x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRecordingDiskFilling, eval_time: 20m }
  - name: KeystoneRecordingExpiryPaused
    interval: 15s
    input_series:
      - series: 'keystone_control_recording_expiry_paused{job="control-api",instance="c0"}'
        values: '1x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRecordingExpiryPaused
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Recordings do not expire.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerecordingexpirypaused"}
  - name: KeystoneRecordingExpiryPaused in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_control_recording_expiry_paused{job="control-api",instance="c0"}'
        values: '0x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRecordingExpiryPaused, eval_time: 20m }
  - name: KeystoneRecordingLoss
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_segments_lost_total{job="edge-gateway",instance="e0"}'
        values: '0x60 3x20'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRecordingLoss
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Segments of a recording were lost.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerecordingloss"}
  - name: KeystoneRecordingLoss in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_edge_recording_segments_lost_total{job="edge-gateway",instance="e0"}'
        values: '3x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRecordingLoss, eval_time: 20m }
  - name: KeystoneWebhooksDelayed
    interval: 15s
    input_series:
      - series: 'keystone_control_webhook_oldest_pending_seconds{job="control-api",instance="c0"}'
        values: '0+15x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneWebhooksDelayed
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "A webhook event has been undelivered for more than 15 minutes.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonewebhooksdelayed"}
  - name: KeystoneWebhooksDelayed in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_control_webhook_oldest_pending_seconds{job="control-api",instance="c0"}'
        values: '30x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneWebhooksDelayed, eval_time: 20m }
  - name: KeystoneRestreamsFailing
    interval: 15s
    input_series:
      - series: 'keystone_control_restreams_failing{job="control-api",instance="c0"}'
        values: '2x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneRestreamsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "info"}
            exp_annotations: {"summary": "Restreams to other platforms are failing.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonerestreamsfailing"}
  - name: KeystoneRestreamsFailing in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_control_restreams_failing{job="control-api",instance="c0"}'
        values: '0x70 1x10'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneRestreamsFailing, eval_time: 20m }
  - name: KeystoneSourcesFailing
    interval: 15s
    input_series:
      - series: 'keystone_control_sources_failing{job="control-api",instance="c0"}'
        values: '2x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneSourcesFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Cameras or other sources are failing.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonesourcesfailing"}
  - name: KeystoneSourcesFailing in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_control_sources_failing{job="control-api",instance="c0"}'
        values: '0x70 1x10'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneSourcesFailing, eval_time: 20m }
  - name: KeystoneTranscodingUnavailable
    interval: 15s
    input_series:
      - series: 'keystone_edge_stream_warnings{job="edge-gateway",instance="e0",code="transcoding_unavailable"}'
        values: '1x80'
    external_labels: *site
    alert_rule_test:
      - alertname: KeystoneTranscodingUnavailable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning"}
            exp_annotations: {"summary": "Streams that need transcoding are not getting it.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonetranscodingunavailable"}
  - name: KeystoneTranscodingUnavailable in normal operation
    interval: 15s
    input_series:
      - series: 'keystone_edge_stream_warnings{job="edge-gateway",instance="e0",code="transcoding_unavailable"}'
        values: '0x70 1x10'
      - series: 'keystone_edge_stream_warnings{job="edge-gateway",instance="e0",code="b_frames"}'
        values: '1x80'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneTranscodingUnavailable, eval_time: 20m }
  - name: KeystoneDrillFailing after several rounds, and not after one
    interval: 15s
    input_series:
      - series: 'keystone_drill_failing{job="drill",instance="d0"}'
        values: '0x20 1x7 0x10 1x40'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneDrillFailing, eval_time: 7m }
      - alertname: KeystoneDrillFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {"severity": "warning", "job": "drill", "instance": "d0"}
            exp_annotations: {"summary": "The test stream of keystone drill does not reach viewers intact.", "runbook_url": "https://live.example.com/docs/alerts.html#keystonedrillfailing"}
  - name: KeystoneEdgesMissing unless they start within minutes
    interval: 15s
    input_series:
      - series: 'keystone_edges_wanted{job="control-api",instance="c0",region="eu"}'
        values: '5x40 9x40'
      - series: 'keystone_edges_ready{job="control-api",instance="c0",region="eu"}'
        values: '2x8 5x72'
    external_labels: *site
    alert_rule_test:
      - { alertname: KeystoneEdgesMissing, eval_time: 4m }
      - alertname: KeystoneEdgesMissing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {"severity": "warning", "region": "eu"}
            exp_annotations: {"summary": "A region has fewer edges than its present and expected viewers need.", "runbook_url": "https://live.example.com/docs/alerts.html#keystoneedgesmissing"}
