# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: edge-gateway
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: edge-gateway }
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
    spec:
      automountServiceAccountToken: false
      # EDGE_DRAIN_DEADLINE_SECONDS, and time to close sessions and deliver the journal.
      terminationGracePeriodSeconds: 3660
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile: { type: RuntimeDefault }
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
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 256Mi
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 10Gi }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: edge-gateway
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: edge-gateway }
  minReplicas: 2
  maxReplicas: 12
  # Scaling down disconnects clients, so it is slow.
  behavior:
    scaleDown: { stabilizationWindowSeconds: 1800, policies: [{ type: Pods, value: 1, periodSeconds: 600 }] }
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 60 } }
