{{- range $name, $component := dict "control-api" .Values.control "edge-gateway" .Values.edge }}
{{- if ($component.serviceAccount).create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "keystone.serviceAccountName" (list $component $name) | quote }}
  {{- with $component.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- else if ($component.serviceAccount).annotations }}
{{- fail "serviceAccount.annotations needs serviceAccount.create" }}
{{- end }}
{{- end }}
{{- if eq (.Values.media.nodeAddress | default "") "ExternalIP" }}
{{- $account := include "keystone.serviceAccountName" (list .Values.edge "edge-gateway") }}
{{- $role := printf "keystone-node-address-%s" .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $role }} }
subjects:
  - kind: ServiceAccount
    name: {{ required "media.nodeAddress: ExternalIP needs edge.serviceAccount.create or edge.serviceAccount.name" $account | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
