apiVersion: apps/v1
kind: Deployment
metadata:
  name: control-api
  labels: { app.kubernetes.io/name: control-api }
spec:
  # No `replicas`, so that an upgrade does not override the autoscaler.
  selector:
    matchLabels: { app.kubernetes.io/name: control-api }
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: control-api }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8081"
        {{- if not .Values.kustomize }}
        checksum/settings: {{ include "keystone.settings" . | sha256sum }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- include "keystone.serviceAccount" (list .Values.control "control-api") }}
      {{- include "keystone.scheduling" (list . .Values.control) }}
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 10001, seccompProfile: { type: RuntimeDefault } }
      {{ include "keystone.spread" (list . "control-api") }}
      containers:
        - name: control-api
          image: {{ include "keystone.image" (list . .Values.images.app) }}
          command: ["control-api"]
          ports:
            - { name: http, containerPort: 8081 }
          envFrom:
            # First, so that the settings override it.
            - secretRef: { name: keystone-defaults, optional: true }
            - configMapRef: { name: keystone }
            - secretRef: { name: {{ .Values.secrets.control }} }
            - secretRef: { name: {{ .Values.secrets.redis }} }
            {{- include "keystone.secretSettings" .Values.control }}
          env:
            - { name: CONTROL_LISTEN, value: "0.0.0.0:8081" }
            - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            # Edges call each control-api at its own address, and fail over to the next.
            - { name: CONTROL_ADVERTISE_URL, value: "http://$(POD_IP):8081" }
          # Liveness checks no dependency, so that an outage of a store restarts no pod.
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            # The stores are not checked, because most functions work without them.
            httpGet: { path: "/readyz?only=secrets,sessions", port: http }
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 1
            failureThreshold: 60
          lifecycle:
            # Keeps serving until load balancers have removed the endpoint.
            preStop: { exec: { command: ["sleep", "5"] } }
          resources: {{- toYaml .Values.control.resources | nindent 12 }}
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      {{- if .Values.control.secretFiles }}
          volumeMounts: {{- include "keystone.secretMounts" .Values.control }}
      volumes: {{- include "keystone.secretVolumes" .Values.control }}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: control-api
  labels: { app.kubernetes.io/name: control-api }
spec:
  selector: { app.kubernetes.io/name: control-api }
  ports:
    - { name: http, port: 8081, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: control-api
spec:
  {{ include "keystone.disruptionBudget" .Values.control.minReplicas }}
  selector:
    matchLabels: { app.kubernetes.io/name: control-api }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: control-api
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: control-api }
  minReplicas: {{ .Values.control.minReplicas }}
  maxReplicas: {{ .Values.control.maxReplicas }}
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: 70 } }
