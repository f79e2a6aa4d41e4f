# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: srs
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: srs }
---
apiVersion: v1
kind: Service
metadata:
  name: srs
  labels: { app.kubernetes.io/name: srs }
spec:
  clusterIP: None
  # A node is found by its heartbeats also before it is ready.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: srs }
  ports:
    - { name: api, port: 1985, targetPort: api }
    - { name: metrics, port: 9972, targetPort: metrics }
---
# Media nodes. A pod's name is its node ID, and its heartbeats carry its current address.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: srs
  labels: { app.kubernetes.io/name: srs }
spec:
  serviceName: srs
  replicas: 3
  podManagementPolicy: Parallel
  # A node that restarts ends its streams: `keystone nodes drain srs-1`, then delete the pod (docs/operations.md).
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app.kubernetes.io/name: srs }
  template:
    metadata:
      labels: { app.kubernetes.io/name: srs }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "9972" }
    spec:
      automountServiceAccountToken: false
      # Time for streams to end by themselves when a pod is evicted without a drain.
      terminationGracePeriodSeconds: 900
      securityContext: { runAsNonRoot: true, runAsUser: 10003, seccompProfile: { type: RuntimeDefault } }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app.kubernetes.io/name: srs } }
      containers:
        - name: srs
          image: ossrs/srs:v7.0-r0
          # Each pod mounts only its own secret. SRS reads the hook URLs from variables.
          command: ["/bin/bash", "-c"]
          args:
            - |
              set -eu
              secret=$(cat /run/keystone/secret)
              base="http://${EDGE_HOOKS_SERVICE_HOST}:8082/v1/hooks"
              export SRS_HEARTBEAT_URL="$base/heartbeat/$SRS_SERVER_ID/$secret"
              for event in CONNECT CLOSE PUBLISH UNPUBLISH PLAY STOP; do
                  export "SRS_VHOST_HTTP_HOOKS_ON_$event=$base/srs/$SRS_SERVER_ID/$secret"
              done
              if [ -f /run/keystone/candidate ]; then CANDIDATE=$(cat /run/keystone/candidate); export CANDIDATE; fi
              if [ -n "${RTC_PORT_BASE:-}" ]; then export SRS_RTC_SERVER_LISTEN="$((RTC_PORT_BASE + ${SRS_SERVER_ID##*-}))"; fi
              export SRS_HEARTBEAT_DEVICE_ID="$SRS_SERVER_ID@$SRS_DEVICE_IP,rtc=${SRS_RTC_SERVER_LISTEN:-8000}"
              # SRS logs the URL of a failed hook, which ends with the node's secret. The shell stays, so that SRS's last lines are written too.
              set -o pipefail
              trap 'kill $(jobs -p); wait $!; exit' TERM
              # On a line of its own, `wait` would miss the status of an SRS that has already failed.
              ./objs/srs -c conf/keystone/srs.conf 2>&1 | sed -uE 's|(/v1/hooks/[a-z]+/[^/]+/)[^ ,]+|\1REDACTED|g' & wait $!
          ports:
            - { name: rtmp, containerPort: 1935 }
            - { name: api, containerPort: 1985 }
            - { name: http, containerPort: 8080 }
            - { name: metrics, containerPort: 9972 }
            - { name: rtc, containerPort: 8000, protocol: UDP }
            - { name: srt, containerPort: 10080, protocol: UDP }
          env:
            - { name: SRS_SERVER_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: SRS_HEARTBEAT_PORTS, value: "on" }
            - { name: SRS_DEVICE_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: CANDIDATE, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
          livenessProbe:
            httpGet: { path: /api/v1/versions, port: api }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # This only checks that the process listens. control-api decides whether it gets streams.
          readinessProbe:
            tcpSocket: { port: rtmp }
            periodSeconds: 5
          lifecycle:
            # Waits for the node's publishers. After a drain there are none.
            preStop:
              exec:
                command:
                  - /bin/bash
                  - -c
                  - |
                    publishers() {
                        exec 3<>/dev/tcp/127.0.0.1/1985 || return 1
                        printf 'GET /api/v1/streams/?count=10000 HTTP/1.0\r\n\r\n' >&3
                        timeout 5 cat <&3 | grep -q '"publish":{"active":true'
                    }
                    for _ in $(seq 170); do publishers || exit 0; sleep 5; done
          volumeMounts:
            - { name: config, mountPath: /usr/local/srs/conf/keystone }
            - { name: secrets, mountPath: /run/keystone/secret, subPathExpr: $(SRS_SERVER_ID), readOnly: true }
            - { name: html, mountPath: /usr/local/srs/objs/nginx/html }
            - { name: tmp, mountPath: /tmp }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 512Mi
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      volumes:
        - name: config
          configMap: { name: srs }
        - name: secrets
          secret: { secretName: keystone-nodes }
        # SRS writes here only with an older srs.conf, which has HLS on.
        - name: html
          emptyDir: { medium: Memory, sizeLimit: 1Gi }
        - name: tmp
          emptyDir: { sizeLimit: 16Mi }
