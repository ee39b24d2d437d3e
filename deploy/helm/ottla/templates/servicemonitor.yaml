{{- $monitor := .Values.metrics.serviceMonitor }}
{{- if $monitor.enabled }}
{{- $cluster := include "ottla.cluster" . | fromJson }}
{{- $user := print $cluster.fullname "-prometheus-user" }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "ottla.metadata" (list . $cluster.fullname) | nindent 2 }}
    {{- with $monitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  # The job is the chart's name, as the alerts in docs/metrics.md expect.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
      app.kubernetes.io/component: headless
  endpoints:
    - port: http
      path: {{ ternary "/metrics/jmx" "/metrics" .Values.metrics.jmx.enabled }}
      {{- range $key := list "interval" "scrapeTimeout" "relabelings" "metricRelabelings" }}
      {{- with get $monitor $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if $cluster.hasHttps }}
      scheme: https
      tlsConfig:
        serverName: {{ $cluster.fullname }}.{{ $cluster.suffix }}
        ca: { secret: { name: {{ include "ottla.tlsSecret" . }}, key: ca.crt } }
      {{- end }}
      {{- if $cluster.isClosed }}
      basicAuth:
        username: { name: {{ $user }}, key: name }
        password: { name: {{ include "ottla.passwordsSecret" . }}, key: prometheus-password }
---
apiVersion: v1
kind: Secret
metadata: {{- include "ottla.metadata" (list . $user) | nindent 2 }}
data:
  name: {{ b64enc "prometheus" }}
      {{- end }}
{{- end }}
