# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
# Migrates the database and creates the cluster's keys. It may run again, and beside another patch release.
# For a new minor version, scale control-api and the edges to 0 and back up first (docs/upgrade.md). It refuses while they run.
apiVersion: batch/v1
kind: Job
metadata:
  name: keystone-migrate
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
      securityContext: { runAsNonRoot: true, runAsUser: 10001, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: migrate
          image: keystone-app
          command: ["control-api", "migrate"]
          envFrom:
            - configMapRef: { name: keystone }
            - secretRef: { name: keystone-control }
            - secretRef: { name: keystone-redis }
          resources:
            requests: { cpu: 100m, memory: 64Mi }
            limits: { memory: 256Mi }
          securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
