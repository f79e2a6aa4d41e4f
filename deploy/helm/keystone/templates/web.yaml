# The web UI, and Caddy, which routes all HTTP, so that the Ingress needs no rewrite rules.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: { app.kubernetes.io/name: web }
spec:
  replicas: {{ .Values.web.replicas }}
  selector:
    matchLabels: { app.kubernetes.io/name: web }
  template:
    metadata:
      labels: { app.kubernetes.io/name: web }
    spec:
      automountServiceAccountToken: false
      {{- include "keystone.scheduling" (list . .Values.web) }}
      securityContext: { runAsNonRoot: true, runAsUser: 101, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: web
          image: {{ include "keystone.image" (list . .Values.images.web) }}
          ports:
            - { name: http, containerPort: 8080 }
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            httpGet: { path: /, port: http }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # Keeps serving until every node has removed the endpoint.
            preStop: { exec: { command: ["sleep", "5"] } }
          resources:
            requests: { cpu: 10m, memory: 32Mi }
            limits: { memory: 64Mi }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 64Mi }
---
apiVersion: v1
kind: Service
metadata:
  name: web
  labels: { app.kubernetes.io/name: web }
spec:
  selector: { app.kubernetes.io/name: web }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: caddy
  labels: { app.kubernetes.io/name: caddy }
spec:
  replicas: {{ .Values.caddy.replicas }}
  selector:
    matchLabels: { app.kubernetes.io/name: caddy }
  template:
    metadata:
      labels: { app.kubernetes.io/name: caddy }
      {{- if not .Values.kustomize }}
      annotations:
        checksum/config: {{ print (.Files.Get "files/Caddyfile") .Values.settings.CADDY_TRUSTED_PROXIES (join " " .Values.podNetworks) | sha256sum }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- include "keystone.scheduling" (list . .Values.caddy) }}
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 10002, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: caddy
          image: {{ .Values.images.caddy }}
          ports:
            - { name: http, containerPort: 8800 }
            - { name: health, containerPort: 8880 }
          env:
            - { name: KEYSTONE_SITE, value: ":8800" }
            - { name: CONTROLS, value: "control-api:8081" }
            - { name: EDGES, value: "edge-gateway:8082" }
            - { name: WEB, value: "web:80" }
            - { name: XDG_DATA_HOME, value: /tmp }
            - { name: XDG_CONFIG_HOME, value: /tmp }
            - name: CADDY_TRUSTED_PROXIES
              valueFrom: { configMapKeyRef: { name: keystone, key: CADDY_TRUSTED_PROXIES } }
          livenessProbe:
            httpGet: { path: /healthz, port: health }
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe:
            # Not a proxied path: the API and playback work without the web UI's pods.
            httpGet: { path: /healthz, port: health }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop: { exec: { command: ["sleep", "5"] } }
          volumeMounts:
            - { name: config, mountPath: /etc/caddy }
            - { name: tmp, mountPath: /tmp }
          resources: {{- toYaml .Values.caddy.resources | nindent 12 }}
          # Caddy's binary has this file capability, and does not start without it.
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL], add: [NET_BIND_SERVICE] }
      volumes:
        - name: config
          configMap: { name: caddy }
        - name: tmp
          emptyDir: { sizeLimit: 16Mi }
---
apiVersion: v1
kind: Service
metadata:
  name: caddy
  labels: { app.kubernetes.io/name: caddy }
  {{- with .Values.caddy.serviceAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector: { app.kubernetes.io/name: caddy }
  ports:
    - { name: http, port: 80, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: caddy
spec:
  {{ include "keystone.disruptionBudget" .Values.caddy.replicas }}
  selector:
    matchLabels: { app.kubernetes.io/name: caddy }
