{{- $cluster := include "ottla.cluster" . | fromJson }}
{{- $account := include "ottla.account" . }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "ottla.metadata" (list . $account) | nindent 2 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if and .Values.rbac.create .Values.brokerRackAwareness.enabled }}
{{- $name := printf "%s-%s-zones" .Release.Namespace $cluster.fullname }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
{{- if and .Values.rbac.create $cluster.discovers }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "ottla.metadata" (list . $cluster.fullname) | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [services]
    verbs: [get]
    resourceNames:
      {{- range until (int $cluster.brokers.count) }}
      - {{ $cluster.brokers.name }}-{{ . }}-external
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "ottla.metadata" (list . $cluster.fullname) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $cluster.fullname }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
