{{/* The files from which files/prepare.sh makes a pod's settings. Each takes (list $ SET). */}}

{{- define "ottla.serverProperties" -}}
{{- $ := first . -}}
{{- $set := last . -}}
{{- $values := $.Values -}}
{{- $cluster := include "ottla.cluster" $ | fromJson -}}
{{- $listeners := $cluster.listeners -}}
{{- $hasThree := ge (int $cluster.brokers.count) 3 -}}
{{- $keys := dict "controller.quorum.voters" $cluster.voters "log.dirs" "/var/lib/ottla/data"
  "controller.listener.names" $listeners.controller.name "inter.broker.listener.name" $listeners.interbroker.name
  "default.replication.factor" (ternary 3 1 $hasThree) "min.insync.replicas" (ternary 2 1 $hasThree)
  "ottla.http.listeners" (ternary "https://:8080" "http://:8080" $cluster.hasHttps) -}}
{{- with $values.clusterId }}{{ $_ := set $keys "cluster.id" . }}{{ end -}}
{{- /* HTTP is as open, and as little encrypted, as the client listener. */ -}}
{{- if not (and $cluster.isClosed $cluster.hasHttps) }}{{ $_ := set $keys "ottla.http.allow.anonymous" true }}{{ end -}}

{{- $protocols := list -}}
{{- $superUsers := $values.acl.superUsers -}}
{{- $ofNodes := dict "controller" (list "sasl.mechanism.controller.protocol" $values.sasl.controllerMechanism)
  "interbroker" (list "sasl.mechanism.inter.broker.protocol" $values.sasl.interBrokerMechanism) -}}
{{- range $kind, $listener := $listeners -}}
{{- $prefix := printf "listener.name.%s." (lower .name) -}}
{{- $protocols = append $protocols (printf "%s:%s" .name .protocol) -}}
{{- if .hasTls }}{{ $_ := set $keys (print $prefix "ssl.client.auth") .sslClientAuth }}{{ end -}}
{{- if .hasSasl -}}
{{- $mechanisms := $values.sasl.enabledMechanisms -}}
{{- with get $ofNodes $kind -}}
{{- $mechanisms = last . -}}
{{- $_ := set $keys (first .) $mechanisms -}}
{{- $superUsers = append $superUsers (print "User:" (get $values.sasl $kind).user) -}}
{{- end -}}
{{- $_ := set $keys (print $prefix "sasl.enabled.mechanisms") $mechanisms -}}
{{- end -}}
{{- end -}}
{{- $_ := set $keys "listener.security.protocol.map" (join "," $protocols) -}}
{{- if $cluster.isClosed -}}
{{- $_ := set $keys "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
{{- $_ := set $keys "allow.everyone.if.no.acl.found" $values.acl.allowEveryoneIfNoAclFound -}}
{{- $_ := set $keys "super.users" (join ";" $superUsers) -}}
{{- end -}}
{{- if $cluster.hasTls }}{{ include "ottla.tlsProperties" $ }}{{ "\n" }}{{ end -}}

{{- range $overrides := list $values.overrideConfiguration $set.values.overrideConfiguration -}}
{{- range $key, $value := $overrides }}{{ $_ := set $keys $key $value }}{{ end -}}
{{- end -}}
{{- range $key, $value := $keys -}}
{{- /* As JSON a large number has no exponent. */ -}}
{{- $text := ternary (toString $value) (toJson $value) (kindIs "string" $value) -}}
{{- printf "%s=%s\n" $key ($text | replace "\\" "\\\\" | replace "\n" "\\n") -}}
{{- end -}}
{{- end -}}

{{- define "ottla.tlsProperties" -}}
ssl.keystore.type=PEM
ssl.keystore.location=/etc/ottla/tls
ssl.truststore.type=PEM
ssl.truststore.location=/etc/ottla/tls/ca.crt
ssl.endpoint.identification.algorithm={{ .Values.tls.endpointIdentificationAlgorithm }}
{{- end -}}

{{/* For tools in the pod. They connect as other brokers do. */}}
{{- define "ottla.clientProperties" -}}
{{- $ := first . -}}
{{- $listener := (include "ottla.cluster" $ | fromJson).listeners.interbroker -}}
security.protocol={{ $listener.protocol }}
{{- if $listener.hasSasl }}
sasl.mechanism={{ $.Values.sasl.interBrokerMechanism }}
{{- end }}
{{- if $listener.hasTls }}
{{ include "ottla.tlsProperties" $ }}
{{- end }}
{{- end -}}

{{/* The schema lets no sign into these values that a shell would read. */}}
{{- define "ottla.shellSettings" -}}
{{- $ := first . -}}
{{- $set := last . -}}
{{- $sasl := $.Values.sasl -}}
{{- $listeners := (include "ottla.cluster" $ | fromJson).listeners -}}
domain={{ $set.domain }}
first_id={{ int $set.firstId }}
controllers={{ int $set.controllers }}
is_broker={{ eq $set.role "broker" }}
has_racks={{ $.Values.brokerRackAwareness.enabled }}
broker_listeners=({{ range list $listeners.client $listeners.interbroker }} {{ .name }}:{{ int .containerPort }}{{ end }} )
controller_listener={{ with $listeners.controller }}{{ .name }}:{{ int .containerPort }}{{ end }}
external_listener={{ with $listeners.external }}{{ .name }}:{{ int .containerPort }}{{ end }}
passwords_secret={{ include "ottla.passwordsSecret" $ }}
interbroker_login=({{ with $listeners.interbroker }}{{ if .hasSasl }}{{ lower .name }} {{ $sasl.interBrokerMechanism }} {{ $sasl.interbroker.user }}{{ end }}{{ end }})
controller_login=({{ with $listeners.controller }}{{ if .hasSasl }}{{ lower .name }} {{ $sasl.controllerMechanism }} {{ $sasl.controller.user }}{{ end }}{{ end }})
client_listeners=({{ range pick $listeners "client" "external" }}{{ if .hasSasl }} {{ lower .name }}{{ end }}{{ end }} )
mechanisms=({{ replace "," " " $sasl.enabledMechanisms }})
users=({{ join " " $sasl.client.users }})
{{- end -}}

{{- define "ottla.externalAddresses" -}}
{{- $cluster := include "ottla.cluster" (first .) | fromJson -}}
{{- $service := $cluster.external -}}
{{- range $pod := until (int $cluster.brokers.count) -}}
{{- if eq $service.type "NodePort" -}}
{{- printf "%s %d\n" (default "HOST_IP" $service.domain) (index $service.nodePorts $pod | int) -}}
{{- else if $cluster.discovers -}}
{{- printf "LOAD_BALANCER %d\n" (int $service.ports.external) -}}
{{- else -}}
{{- printf "%s %d\n" (index (default $service.loadBalancerIPs $service.loadBalancerNames) $pod) (int $service.ports.external) -}}
{{- end -}}
{{- end -}}
{{- end -}}
