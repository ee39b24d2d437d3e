{{- $cluster := include "ottla.cluster" . | fromJson }}
{{- /* The console has a service of its own, so that nobody exposes it together with the brokers. */}}
{{- range $port, $name := dict "client" $cluster.fullname "http" (print $cluster.fullname "-http") }}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list $ $name) | nindent 2 }}
  {{- with $.Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- if eq $port "http" }}
  # A session of the console and a consumer over HTTP are known to one node.
  sessionAffinity: ClientIP
  {{- end }}
  selector: {{- include "ottla.selector" $ | nindent 4 }}
    app.kubernetes.io/component: broker
  ports:
    - { name: {{ $port }}, port: {{ get $.Values.service.ports $port | int }}, targetPort: {{ $port }} }
{{- end }}
{{- range $cluster.sets }}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list $ (print .name "-headless")) | nindent 2 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  # Nodes become ready by finding each other. Tools and the console are reached by these names while no pod is ready.
  publishNotReadyAddresses: true
  selector: {{- include "ottla.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ .role }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    {{- /* A service mesh passes only what a service names. */}}
    {{- range $kind, $listener := omit $cluster.listeners "external" }}
    - { name: {{ $kind }}, port: {{ int .containerPort }}, appProtocol: tcp }
    {{- end }}
{{- end }}
{{- if .Values.externalAccess.enabled }}
{{- $service := $cluster.external }}
{{- range $pod := until (int $cluster.brokers.count) }}
{{- $name := printf "%s-%d" $cluster.brokers.name $pod }}
---
apiVersion: v1
kind: Service
metadata: {{- include "ottla.metadata" (list $ (print $name "-external")) | nindent 2 }}
  {{- $annotations := deepCopy $service.annotations }}
  {{- with $service.loadBalancerAnnotations }}{{ $annotations = mergeOverwrite $annotations (index . $pod) }}{{ end }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $service.type }}
  # A broker may lead partitions while it catches up with others, and while it stops.
  publishNotReadyAddresses: true
  selector: {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $name }}
  ports:
    - name: external
      port: {{ int $service.ports.external }}
      targetPort: external
      {{- with $service.nodePorts }}
      nodePort: {{ index . $pod | int }}
      {{- end }}
  {{- if eq $service.type "LoadBalancer" }}
  {{- with $service.loadBalancerIPs }}
  loadBalancerIP: {{ index . $pod | quote }}
  {{- end }}
  {{- range $key := list "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- with get $service $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
