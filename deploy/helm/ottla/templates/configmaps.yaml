{{- $cluster := include "ottla.cluster" . | fromJson }}
{{- include "ottla.checks" . }}
{{- range $set := $cluster.sets }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list $ .name) | nindent 2 }}
data:
  prepare.sh: | {{- $.Files.Get "files/prepare.sh" | nindent 4 }}
  settings.sh: | {{- include "ottla.shellSettings" (list $ $set) | nindent 4 }}
  server.properties: | {{- include "ottla.serverProperties" (list $ $set) | nindent 4 }}
  client.properties: | {{- include "ottla.clientProperties" (list $ $set) | nindent 4 }}
  {{- if and (eq .role "broker") $.Values.externalAccess.enabled }}
  external-addresses: | {{- include "ottla.externalAddresses" (list $ $set) | nindent 4 }}
  {{- end }}
{{- end }}
---
# What upgrades are checked against. It stays with the volumes, as a new release finds them again.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "ottla.metadata" (list . (print $cluster.fullname "-shape")) | nindent 2 }}
  {{- if $cluster.brokers.values.persistence.enabled }}
  annotations: { helm.sh/resource-policy: keep }
  {{- end }}
data:
  fixed: {{ include "ottla.fixed" . | quote }}
  brokers: {{ int $cluster.brokers.count | quote }}
