{{/* `helm upgrade --reuse-values` omits the defaults of newer values, so templates must tolerate their absence. */}}

{{/* Takes the root context and an image name. Adds the chart's version unless the name has a tag or digest. */}}
{{- define "keystone.image" -}}
{{- $root := first . }}{{ $name := last . }}
{{- if or $root.Values.kustomize (contains ":" (base $name)) }}{{ $name }}{{ else }}{{ $name }}:{{ $root.Chart.AppVersion }}{{ end }}
{{- end }}

{{/* Not empty if the edges get a persistent spool. An emptyDir that fills during a bucket's outage gets its pod evicted, with the segments. */}}
{{- define "keystone.hasSpool" -}}
{{- $spool := .Values.edge.spool }}
{{- if $spool.enabled }}true
{{- else if ne (toString (.Values.settings.RECORDINGS_URL | default "off")) "off" }}
{{- $_ := required "RECORDINGS_URL needs a persistent spool: set edge.spool.storageClassName to a class that offers ReadWriteMany" $spool.storageClassName }}true
{{- end }}
{{- end }}

{{/* The entries of the ConfigMap keystone. */}}
{{- define "keystone.settings" -}}
{{- $settings := deepCopy .Values.settings }}
{{- range $name, $value := $settings }}
{{- $isSecret := regexMatch "(SECRET|SECRET_PREVIOUS|PASSWORD|PASSPHRASE|ACCESS_KEY|ACCOUNT_KEY|MASTER_KEY|SAS_KEY|_TOKEN|OTLP_HEADERS|^DATABASE_URL.*|^REDIS_URL|^NODES_BOOTSTRAP)$" $name }}
{{- if or $isSecret (and (eq $name "SMTP_URL") (contains "@" (toString $value))) }}
{{- fail (printf "settings.%s would be stored in a ConfigMap. Put it into a Secret, and name that under secrets or secretSettings" $name) }}
{{- end }}
{{- end }}
{{- range $name, $workload := pick .Values "control" "edge" }}
{{- if gt (int $workload.minReplicas) (int $workload.maxReplicas) }}
{{- fail (printf "%s.minReplicas is greater than %s.maxReplicas" $name $name) }}
{{- end }}
{{- end }}
{{- if not .Values.kustomize }}
{{- $url := printf "https://%s" (required "set host to the public host name" .Values.host) }}
{{- $address := required "set media.address to the public IP address of the media load balancers" .Values.media.address }}
{{- $media := .Values.media.host | default (include "keystone.urlHost" $address) }}
{{- $tcp := .Values.media.tcp | default dict }}
{{- $rtmp := $tcp.host | default (include "keystone.urlHost" ($tcp.address | default "")) | default $media }}
{{- $derived := dict "EDGE_BASE_URL" $url "CONTROL_API_CORS_ORIGINS" $url "WEBRTC_PUBLIC_ADDR" $address }}
{{- $_ := set $derived "RTMP_BASE_URL" (printf "rtmp://%s:1935" $rtmp) }}
{{- $_ = set $derived "SRT_BASE_URL" (printf "srt://%s:10080" $media) }}
{{- if (.Values.edge.scaleAhead).enabled }}
{{- $_ = set $derived "SCALE_EDGES_MAX" (toString (int .Values.edge.maxReplicas)) }}
{{- end }}
{{- if and $tcp.address (not .Values.media.nodeAddress) }}
{{- $_ = set $derived "WEBRTC_TCP_PUBLIC_ADDR" $tcp.address }}
{{- end }}
{{- if .Values.media.httpsSecret }}
{{- if not (or $tcp.host (and .Values.media.host (not $tcp.address))) }}
{{- fail "media.httpsSecret needs the host name of its certificate: set media.tcp.host, or media.host if the load balancers share an address" }}
{{- end }}
{{- $_ = set $derived "HLS_BASE_URL" (printf "https://%s" $rtmp) }}
{{- end }}
{{- $settings = merge $settings $derived }}
{{- end }}
{{- range $network := .Values.podNetworks }}
{{- if contains ":" $network }}
{{- fail "podNetworks: pods need IPv4 as their primary address, because SRS receives WebRTC only over IPv4. List only IPv4 networks" }}
{{- end }}
{{- range list "TRUSTED_PROXIES" "NODES_CIDR" "EDGE_HOOKS_FROM" "EDGE_METRICS_FROM" }}
{{- $_ := set $settings . (printf "%s,%s" (get $settings . | default "127.0.0.0/8,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16") $network) }}
{{- end }}
{{- $_ := set $settings "CADDY_TRUSTED_PROXIES" (printf "%s %s" $settings.CADDY_TRUSTED_PROXIES $network) }}
{{- end }}
{{- range $name, $value := $settings }}
{{- /* YAML reads an unquoted on or off as a boolean. */}}
{{- $takesOff := regexMatch "(_LISTEN|_LIMIT|^WEBRTC_TCP|^RECORDINGS_URL|^EDGE_(FFMPEG|TRANSCODE_CORES|SOCKET_BUFFER))$" $name }}
{{- if and $takesOff (kindIs "bool" $value) }}
{{- $value = ternary "on" "off" $value }}
{{- end }}
{{- /* Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{ $name }}: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}

{{/* Takes the root context and a component's values. */}}
{{- define "keystone.scheduling" -}}
{{- with (first .).Values.images.pullSecrets }}
      imagePullSecrets:
      {{- range . }}
        - name: {{ . | quote }}
      {{- end }}
{{- end }}
{{- with (last .).nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
{{- end }}
{{- with (last .).tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
{{- end }}
{{- end }}

{{/* Takes the root context and a workload's name. */}}
{{- define "keystone.spread" -}}
      topologySpreadConstraints:
{{- range (first .).Values.topologyKeys }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: {{ last $ }} } }
{{- end }}
{{- end }}

{{/* Takes the least number of replicas. With one, minAvailable would block every drain of its Kubernetes node. */}}
{{- define "keystone.disruptionBudget" -}}
{{ gt (int .) 1 | ternary "minAvailable" "maxUnavailable" }}: 1
{{- end }}

{{/* Takes an IP address. */}}
{{- define "keystone.urlHost" -}}
{{ contains ":" . | ternary (printf "[%s]" .) . }}
{{- end }}

{{/* Takes a component's values and its name. Empty for the namespace's default account. */}}
{{- define "keystone.serviceAccountName" -}}
{{- with (first .).serviceAccount }}{{ if .name }}{{ .name }}{{ else if .create }}{{ last $ }}{{ end }}{{ end }}
{{- end }}

{{- define "keystone.serviceAccount" -}}
{{- with include "keystone.serviceAccountName" . }}
      serviceAccountName: {{ . | quote }}
{{- end }}
{{- end }}

{{/* The next three take a component's values. */}}
{{- define "keystone.secretSettings" -}}
{{- range .secretSettings }}
            - secretRef: { name: {{ . | quote }} }
{{- end }}
{{- end }}

{{- define "keystone.secretMounts" -}}
{{- range $index, $name := .secretFiles }}
            - { name: secret-{{ $index }}, mountPath: /etc/keystone/{{ $name }}, readOnly: true }
{{- end }}
{{- end }}

{{- define "keystone.secretVolumes" -}}
{{- range $index, $name := .secretFiles }}
        - name: secret-{{ $index }}
          secret: { secretName: {{ $name | quote }} }
{{- end }}
{{- end }}
