apiVersion: v1
kind: ConfigMap
metadata:
  name: keystone
data: {{- include "keystone.settings" . | trim | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: caddy
data:
  Caddyfile: {{ .Files.Get "files/Caddyfile" | toJson }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: srs
data:
  srs.conf: {{ .Values.srs.config | default (.Files.Get "files/srs.conf") | toJson }}
