{{/*
What follows from the values, as JSON. Every template begins with it.

All nodes with partitions are in one StatefulSet. Kubernetes rolls each StatefulSet by itself, so with two of them two
replicas of a partition would be down at once.
*/}}
{{- define "ottla.cluster" -}}
{{- $values := .Values -}}
{{- $fullname := include "ottla.fullname" . -}}
{{- $suffix := printf "%s.svc.%s" .Release.Namespace $values.clusterDomain -}}
{{- $voters := int $values.controller.replicaCount -}}
{{- $apart := $values.controller.controllerOnly -}}
{{- $combined := ternary 0 $voters $apart -}}

{{- $brokers := dict "role" "broker" "count" (add $combined $values.broker.replicaCount) "controllers" $combined -}}
{{- $_ := set $brokers "firstId" (ternary $values.broker.minId $values.controller.minId $apart) -}}
{{- $_ := set $brokers "values" (mergeOverwrite (deepCopy $values.controller) (deepCopy $values.broker)) -}}
{{- $sets := list $brokers -}}
{{- if $apart -}}
{{- $sets = append $sets (dict "role" "controller" "count" $voters "controllers" $voters "firstId" $values.controller.minId "values" $values.controller) -}}
{{- end -}}
{{- range $sets -}}
{{- $_ := set . "name" (printf "%s-%s" $fullname .role) -}}
{{- $_ := set . "domain" (printf "%s-headless.%s" .name $suffix) -}}
{{- end -}}

{{- $quorum := last $sets -}}
{{- $addresses := list -}}
{{- range until $voters -}}
{{- $addresses = append $addresses (printf "%d@%s-%d.%s:%d" (add $quorum.firstId .) $quorum.name . $quorum.domain (int $values.listeners.controller.containerPort)) -}}
{{- end -}}

{{- $listeners := deepCopy $values.listeners -}}
{{- if not $values.externalAccess.enabled }}{{ $_ := unset $listeners "external" }}{{ end -}}
{{- $hasTls := false -}}
{{- $hasSasl := false -}}
{{- range $listeners -}}
{{- $_ := set . "hasTls" (hasSuffix "SSL" .protocol) -}}
{{- $_ := set . "hasSasl" (hasPrefix "SASL" .protocol) -}}
{{- $_ := set . "sslClientAuth" (default (ternary $values.tls.sslClientAuth "none" (eq .protocol "SSL")) .sslClientAuth) -}}
{{- $_ := set . "authenticates" (or .hasSasl (and .hasTls (eq .sslClientAuth "required"))) -}}
{{- $hasTls = or $hasTls .hasTls -}}
{{- $hasSasl = or $hasSasl .hasSasl -}}
{{- end -}}
{{- $client := $listeners.client -}}
{{- $isClosed := $client.authenticates -}}

{{- $first := $values.externalAccess.controller.service -}}
{{- $rest := $values.externalAccess.broker.service -}}
{{- $external := mergeOverwrite (deepCopy $first) (deepCopy $rest) -}}
{{- range list "loadBalancerNames" "loadBalancerIPs" "loadBalancerAnnotations" "nodePorts" -}}
{{- $_ := set $external . (concat (ternary list (get $first .) $apart) (default list (get $rest .)) | default list) -}}
{{- end -}}
{{- $discovers := and $values.externalAccess.enabled (eq $external.type "LoadBalancer") (empty $external.loadBalancerNames) (empty $external.loadBalancerIPs) -}}

{{- dict "fullname" $fullname "suffix" $suffix "sets" $sets "brokers" $brokers "voters" (join "," $addresses) "listeners" $listeners
  "hasTls" $hasTls "hasPasswords" (or $hasSasl $isClosed) "isClosed" $isClosed "hasHttps" $client.hasTls "external" $external "discovers" $discovers | toJson -}}
{{- end -}}

{{/* What nodes must agree on to reach each other. A rolling upgrade cannot change it. */}}
{{- define "ottla.fixed" -}}
{{- $values := .Values -}}
{{- $fixed := dict "controller.replicaCount" $values.controller.replicaCount "controller.controllerOnly" $values.controller.controllerOnly
  "controller.minId" $values.controller.minId "broker.minId" $values.broker.minId "clusterDomain" $values.clusterDomain
  "sasl.interBrokerMechanism" $values.sasl.interBrokerMechanism "sasl.controllerMechanism" $values.sasl.controllerMechanism
  "sasl.interbroker.user" $values.sasl.interbroker.user "sasl.controller.user" $values.sasl.controller.user -}}
{{- range $listener := list "controller" "interbroker" -}}
{{- range list "name" "containerPort" "protocol" -}}
{{- $_ := set $fixed (printf "listeners.%s.%s" $listener .) (index $values.listeners $listener .) -}}
{{- end -}}
{{- end -}}
{{- toJson $fixed -}}
{{- end -}}
