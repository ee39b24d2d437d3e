{{- /*
A broker stays ready without a quorum, but could not start again. So its budget counts the controllers too. They cannot have
another one beside it: Kubernetes evicts no pod that has two.
*/}}
{{- $covered := list }}
{{- range (include "ottla.cluster" . | fromJson).sets }}
{{- if .values.pdb.create }}{{ $covered = append $covered . }}{{ end }}
{{- end }}
{{- if $covered }}
{{- $roles := list }}
{{- $most := (first $covered).values.pdb.maxUnavailable }}
{{- range $covered }}
{{- $roles = append $roles .role }}
{{- if not .values.pdb.maxUnavailable }}{{ $most = 0 }}{{ end }}
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "ottla.metadata" (list . (first $covered).name) | nindent 2 }}
spec:
  maxUnavailable: {{ toJson $most }}
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: {{ toJson $roles }} }
{{- end }}
