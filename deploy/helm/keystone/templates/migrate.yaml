# Migrates the database and creates the cluster's keys. It may run again, and beside another patch release.
# For a new minor version, scale control-api and the edges to 0 and back up first (docs/upgrade.md). It refuses while they run.
apiVersion: batch/v1
kind: Job
metadata:
  name: keystone-migrate{{ if not .Values.kustomize }}-{{ .Release.Revision }}{{ end }}
  labels: { app.kubernetes.io/name: migrate }
spec:
  backoffLimit: 6
  ttlSecondsAfterFinished: 600
  template:
    metadata:
      labels: { app.kubernetes.io/name: migrate }
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      {{- include "keystone.serviceAccount" (list .Values.control "control-api") }}
      {{- include "keystone.scheduling" (list . .Values.control) }}
      securityContext: { runAsNonRoot: true, runAsUser: 10001, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: migrate
          image: {{ include "keystone.image" (list . .Values.images.app) }}
          command: ["control-api", "migrate"]
          envFrom:
            - configMapRef: { name: keystone }
            - secretRef: { name: {{ .Values.secrets.control }} }
            - secretRef: { name: {{ .Values.secrets.redis }} }
            {{- include "keystone.secretSettings" .Values.control }}
          resources:
            requests: { cpu: 100m, memory: 64Mi }
            limits: { memory: 256Mi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
      {{- if .Values.control.secretFiles }}
          volumeMounts: {{- include "keystone.secretMounts" .Values.control }}
      volumes: {{- include "keystone.secretVolumes" .Values.control }}
      {{- end }}
