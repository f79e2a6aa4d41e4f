# Generated from deploy/helm/keystone by deploy/helm/generate.sh. Change it in an overlay.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: recording-spool
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests: { storage: 50Gi }
