{{- if include "keystone.hasSpool" . }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: recording-spool
  {{- if not .Values.kustomize }}
  # Segments that await upload outlive the release.
  annotations: { helm.sh/resource-policy: keep }
  {{- end }}
spec:
  accessModes: [ReadWriteMany]
  {{- with .Values.edge.spool.storageClassName }}
  storageClassName: {{ . | quote }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.edge.spool.size }} }
{{- end }}
