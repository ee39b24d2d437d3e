{{/* Names and labels. */}}

{{/* A pod's name and a StatefulSet's revision are labels, of 63 signs at most. */}}
{{- define "ottla.fullname" -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- $full := ternary .Release.Name (printf "%s-%s" .Release.Name $name) (contains $name .Release.Name) -}}
{{- default $full .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "ottla.selector" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "ottla.labels" -}}
{{ include "ottla.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Takes (list $ NAME). */}}
{{- define "ottla.metadata" -}}
{{- $ := first . -}}
name: {{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels: {{- include "ottla.labels" $ | nindent 2 }}
{{- end -}}

{{- define "ottla.image" -}}
{{- $image := .Values.image -}}
{{- with default $image.registry .Values.global.imageRegistry }}{{ . }}/{{ end -}}
{{- $image.repository -}}
{{- if $image.digest }}@{{ $image.digest }}{{ else }}:{{ default .Chart.AppVersion $image.tag }}{{ end -}}
{{- end -}}

{{- define "ottla.account" -}}
{{- $account := .Values.serviceAccount -}}
{{- default (ternary (include "ottla.fullname" .) "default" $account.create) $account.name -}}
{{- end -}}

{{- define "ottla.passwordsSecret" -}}
{{- default (printf "%s-user-passwords" (include "ottla.fullname" .)) .Values.sasl.existingSecret -}}
{{- end -}}

{{- define "ottla.tlsSecret" -}}
{{- default (printf "%s-tls" (include "ottla.fullname" .)) .Values.tls.existingSecret -}}
{{- end -}}
