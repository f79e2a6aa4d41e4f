apiVersion: apps/v1
kind: Deployment
metadata:
  name: edge-gateway
  labels: { app.kubernetes.io/name: edge-gateway }
spec:
  # No `replicas`: every later apply would undo what the autoscaler below has chosen.
  selector:
    matchLabels: { app.kubernetes.io/name: edge-gateway }
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: edge-gateway }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "8082" }
    spec:
      automountServiceAccountToken: false
      # EDGE_DRAIN_DEADLINE_SECONDS, and time to end sessions and hand in the journal.
      terminationGracePeriodSeconds: 3660
      securityContext: { runAsNonRoot: true, runAsUser: 10001, seccompProfile: { type: RuntimeDefault } }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: edge-gateway } }
      containers:
        - name: edge-gateway
          image: keystone-app
          command: ["edge-gateway"]
          ports:
            - { name: http, containerPort: 8082 }
            - { name: rtmp, containerPort: 1935 }
            - { name: srt, containerPort: 10080, protocol: UDP }
            - { name: rtc, containerPort: 8000, protocol: UDP }
            - { name: rtc-tcp, containerPort: 8000, protocol: TCP }
          envFrom:
            - configMapRef: { name: keystone }
            - secretRef: { name: keystone-redis }
            - secretRef: { name: keystone-recordings, optional: true }
            - secretRef: { name: keystone-srt, optional: true }
          env:
            - { name: EDGE_LISTEN, value: "0.0.0.0:8082" }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: EDGE_ADVERTISE_URL, value: "http://$(POD_IP):8082" }
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            # Not by stores: what goes on without them must stay in the balancers.
            httpGet: { path: "/readyz?only=edge,secrets", port: http }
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
            # Holds the recording spool, which is lost with the pod. The component recording-spool makes it persistent.
            - { name: tmp, mountPath: /tmp }
          resources:
            requests: { cpu: 500m, memory: 256Mi }
            # 1 GiB for the edge, and 512 MiB for each of EDGE_TRANSCODE_CORES.
            limits: { memory: 2Gi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 10Gi }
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
# Its ClusterIP is where SRS sends hooks: a number that outlives every pod. Pods see it as EDGE_HOOKS_SERVICE_HOST.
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
# An Ingress carries no UDP and no RTMP. Two services, since not every cloud mixes TCP and UDP in one; give both the same reserved address.
apiVersion: v1
kind: Service
metadata:
  name: edge-media-udp
  labels: { app.kubernetes.io/name: edge-media }
spec:
  type: LoadBalancer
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
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector: { app.kubernetes.io/name: edge-gateway }
  ports:
    - { name: rtmp, port: 1935, targetPort: rtmp }
    - { name: rtc-tcp, port: 8000, targetPort: rtc-tcp }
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
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: edge-gateway
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: edge-gateway }
  minReplicas: 2
  maxReplicas: 12
  # An edge that goes ends the connections of its clients, so they go slowly.
  behavior:
    scaleDown: { stabilizationWindowSeconds: 1800, policies: [{ type: Pods, value: 1, periodSeconds: 600 }] }
  # With a Prometheus adapter, also scale on keystone_edge_utilization_ratio, which includes the bandwidth limit.
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
