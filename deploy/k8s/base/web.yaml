# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: caddy
spec:
  minAvailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: caddy }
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
apiVersion: v1
kind: Service
metadata:
  name: caddy
  labels: { app.kubernetes.io/name: caddy }
spec:
  selector: { app.kubernetes.io/name: caddy }
  ports:
    - { name: http, port: 80, targetPort: http }
---
# The web UI, and Caddy, which routes all HTTP, so that the Ingress needs no rewrite rules.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: { app.kubernetes.io/name: web }
spec:
  replicas: 2
  selector:
    matchLabels: { app.kubernetes.io/name: web }
  template:
    metadata:
      labels: { app.kubernetes.io/name: web }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsNonRoot: true, runAsUser: 101, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: web
          image: keystone-web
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
apiVersion: apps/v1
kind: Deployment
metadata:
  name: caddy
  labels: { app.kubernetes.io/name: caddy }
spec:
  replicas: 2
  selector:
    matchLabels: { app.kubernetes.io/name: caddy }
  template:
    metadata:
      labels: { app.kubernetes.io/name: caddy }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext: { runAsNonRoot: true, runAsUser: 10002, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: caddy
          image: caddy:2-alpine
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
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 64Mi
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
