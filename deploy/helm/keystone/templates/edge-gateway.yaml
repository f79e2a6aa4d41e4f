{{- $nodeAddress := .Values.media.nodeAddress | default "" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: edge-gateway
  labels: { app.kubernetes.io/name: edge-gateway }
spec:
  # No `replicas`, so that an upgrade does not override the autoscaler.
  selector:
    matchLabels: { app.kubernetes.io/name: edge-gateway }
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: edge-gateway }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8082"
        {{- if not .Values.kustomize }}
        checksum/settings: {{ include "keystone.settings" . | sha256sum }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- include "keystone.serviceAccount" (list .Values.edge "edge-gateway") }}
      {{- include "keystone.scheduling" (list . .Values.edge) }}
      # EDGE_DRAIN_DEADLINE_SECONDS, and time to close sessions and deliver the journal.
      terminationGracePeriodSeconds: {{ add (int .Values.settings.EDGE_DRAIN_DEADLINE_SECONDS) 60 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
        {{- if include "keystone.hasSpool" . }}
        fsGroup: 10001
        {{- end }}
      {{ include "keystone.spread" (list . "edge-gateway") }}
      {{- if eq $nodeAddress "ExternalIP" }}
      # The downward API has only a node's internal address. Only this container gets a token.
      initContainers:
        - name: node-address
          image: {{ required "set images.curl" .Values.images.curl }}
          command: ["sh", "-ec"]
          args:
            - |
              node=$(curl -sSf --max-time 30 --cacert /run/api/ca.crt -H "Authorization: Bearer $(cat /run/api/token)" \
                  "https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT/api/v1/nodes/$NODE_NAME")
              printf %s "$node" | tr -d ' \n' | grep -o '"type":"ExternalIP","address":"[0-9.]*"' | head -n 1 | cut -d '"' -f 8 >/tmp/node-address
              grep . /tmp/node-address || { echo "node $NODE_NAME has no external IPv4 address" >&2; exit 1; }
          env:
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: api, mountPath: /run/api, readOnly: true }
          resources:
            requests: { cpu: 10m, memory: 16Mi }
            limits: { memory: 64Mi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      {{- end }}
      containers:
        - name: edge-gateway
          image: {{ include "keystone.image" (list . .Values.images.app) }}
          {{- if eq $nodeAddress "ExternalIP" }}
          command: ["sh", "-ec", "read -r WEBRTC_PUBLIC_ADDR </tmp/node-address; export WEBRTC_PUBLIC_ADDR; exec edge-gateway"]
          {{- else }}
          command: ["edge-gateway"]
          {{- end }}
          ports:
            - { name: http, containerPort: 8082 }
            - { name: rtmp, containerPort: 1935 }
            - { name: srt, containerPort: 10080, protocol: UDP }
            - { name: rtc, containerPort: 8000, protocol: UDP{{ if $nodeAddress }}, hostPort: 8000{{ end }} }
            - { name: rtc-tcp, containerPort: 8000, protocol: TCP{{ if $nodeAddress }}, hostPort: 8000{{ end }} }
            {{- if .Values.media.rtmpsSecret }}
            - { name: rtmps, containerPort: 1936 }
            {{- end }}
            {{- if .Values.media.httpsSecret }}
            - { name: https, containerPort: 8443 }
            {{- end }}
          envFrom:
            - configMapRef: { name: keystone }
            - secretRef: { name: {{ .Values.secrets.redis }} }
            - secretRef: { name: {{ .Values.secrets.recordings }}, optional: true }
            - secretRef: { name: {{ .Values.secrets.srt }}, optional: true }
            {{- include "keystone.secretSettings" .Values.edge }}
          env:
            - { name: EDGE_LISTEN, value: "0.0.0.0:8082" }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: EDGE_ADVERTISE_URL, value: "http://$(POD_IP):8082" }
            {{- if eq $nodeAddress "InternalIP" }}
            - { name: WEBRTC_PUBLIC_ADDR, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            {{- end }}
            {{- if .Values.media.rtmpsSecret }}
            - { name: RTMP_TLS_CERT, value: /run/rtmps/tls.crt }
            - { name: RTMP_TLS_KEY, value: /run/rtmps/tls.key }
            {{- end }}
            {{- if .Values.media.httpsSecret }}
            - { name: EDGE_TLS_LISTEN, value: "0.0.0.0:8443" }
            - { name: EDGE_TLS_CERT, value: /run/https/tls.crt }
            - { name: EDGE_TLS_KEY, value: /run/https/tls.key }
            {{- end }}
            {{- if include "keystone.hasSpool" . }}
            - { name: RECORDINGS_SPOOL, value: /spool }
            {{- end }}
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            # The stores are not checked, because most functions work without them.
            # A terminating pod stays ready, because kube-proxy would otherwise delete its UDP flows.
            httpGet: { path: "/readyz?only=serving,secrets", port: http }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 1
            failureThreshold: 60
          lifecycle:
            preStop: { exec: { command: ["sleep", "5"] } }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- if include "keystone.hasSpool" . }}
            - { name: spool, mountPath: /spool }
            {{- end }}
            {{- if .Values.media.rtmpsSecret }}
            - { name: rtmps, mountPath: /run/rtmps, readOnly: true }
            {{- end }}
            {{- if .Values.media.httpsSecret }}
            - { name: https, mountPath: /run/https, readOnly: true }
            {{- end }}
            {{- include "keystone.secretMounts" .Values.edge }}
          resources: {{- toYaml .Values.edge.resources | nindent 12 }}
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 10Gi }
        {{- if include "keystone.hasSpool" . }}
        - name: spool
          persistentVolumeClaim: { claimName: recording-spool }
        {{- end }}
        {{- with .Values.media.rtmpsSecret }}
        - name: rtmps
          secret: { secretName: {{ . | quote }} }
        {{- end }}
        {{- with .Values.media.httpsSecret }}
        - name: https
          secret: { secretName: {{ . | quote }} }
        {{- end }}
        {{- if eq $nodeAddress "ExternalIP" }}
        - name: api
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt }
        {{- end }}
        {{- include "keystone.secretVolumes" .Values.edge }}
---
apiVersion: v1
kind: Service
metadata:
  name: edge-gateway
  labels: { app.kubernetes.io/name: edge-gateway }
spec:
  selector: { app.kubernetes.io/name: edge-gateway }
  ports:
    - { name: http, port: 8082, targetPort: http }
---
# SRS sends its hooks to this ClusterIP, which outlives every pod. Pods see it as EDGE_HOOKS_SERVICE_HOST.
apiVersion: v1
kind: Service
metadata:
  name: edge-hooks
  labels: { app.kubernetes.io/name: edge-hooks }
spec:
  selector: { app.kubernetes.io/name: edge-gateway }
  # A node's hooks keep their order while its edge lives.
  sessionAffinity: ClientIP
  ports:
    - { name: hooks, port: 8082, targetPort: http }
---
# An Ingress carries neither UDP nor RTMP. There are two Services because not every cloud mixes TCP and UDP in one.
apiVersion: v1
kind: Service
metadata:
  name: edge-media-udp
  labels: { app.kubernetes.io/name: edge-media }
  {{- with merge dict ((.Values.media.udp).annotations | default dict) (.Values.media.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: LoadBalancer
  {{- if .Values.media.requestAddress }}
  loadBalancerIP: {{ .Values.media.address | quote }}
  {{- end }}
  # Keeps clients' addresses, and balancers with 5-tuple affinity keep a flow at its edge.
  externalTrafficPolicy: Local
  selector: { app.kubernetes.io/name: edge-gateway }
  ports:
    - { name: srt, port: 10080, targetPort: srt, protocol: UDP }
    - { name: rtc, port: 8000, targetPort: rtc, protocol: UDP }
---
apiVersion: v1
kind: Service
metadata:
  name: edge-media-tcp
  labels: { app.kubernetes.io/name: edge-media }
  {{- with merge dict ((.Values.media.tcp).annotations | default dict) (.Values.media.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: LoadBalancer
  {{- if .Values.media.requestAddress }}
  loadBalancerIP: {{ (.Values.media.tcp).address | default .Values.media.address | quote }}
  {{- end }}
  externalTrafficPolicy: Local
  selector: { app.kubernetes.io/name: edge-gateway }
  ports:
    - { name: rtmp, port: 1935, targetPort: rtmp }
    - { name: rtc-tcp, port: 8000, targetPort: rtc-tcp }
    {{- if .Values.media.rtmpsSecret }}
    - { name: rtmps, port: 1936, targetPort: rtmps }
    {{- end }}
    {{- if .Values.media.httpsSecret }}
    - { name: https, port: 443, targetPort: https }
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: edge-gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: edge-gateway }
---
{{- if (.Values.edge.scaleAhead).enabled }}
{{- $ahead := .Values.edge.scaleAhead }}
{{- $query := printf `max(keystone_edges_wanted{namespace="%s",region="%s"})` .Release.Namespace (.Values.settings.EDGE_REGION | default "default") }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: edge-gateway
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: edge-gateway }
  minReplicaCount: {{ .Values.edge.minReplicas }}
  maxReplicaCount: {{ .Values.edge.maxReplicas }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp: { stabilizationWindowSeconds: 0, policies: [{ type: Pods, value: {{ .Values.edge.maxReplicas }}, periodSeconds: 15 }] }
        # The metric has already waited five minutes, and each removed pod drains.
        scaleDown: { stabilizationWindowSeconds: 60, policies: [{ type: Percent, value: 50, periodSeconds: 30 }] }
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: {{ required "set edge.scaleAhead.prometheusUrl" $ahead.prometheusUrl | quote }}
        query: {{ $ahead.query | default $query | quote }}
        threshold: "1"
        # Without the metric, the number of edges stays as it is.
        ignoreNullValues: "false"
{{- else }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: edge-gateway
  {{- if not .Values.kustomize }}
  # The upgrade that enables scaleAhead creates KEDA's object before it removes this one.
  annotations: { validations.keda.sh/hpa-ownership: "false" }
  {{- end }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: edge-gateway }
  minReplicas: {{ .Values.edge.minReplicas }}
  maxReplicas: {{ .Values.edge.maxReplicas }}
  # Scaling down disconnects clients, so it is slow.
  behavior:
    scaleDown: { stabilizationWindowSeconds: 1800, policies: [{ type: Pods, value: 1, periodSeconds: 600 }] }
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
    {{- if .Values.edge.scaleOnUtilization }}
    - type: Pods
      pods:
        metric: { name: keystone_edge_utilization_ratio }
        target: { type: AverageValue, averageValue: 700m }
    {{- end }}
{{- end }}
