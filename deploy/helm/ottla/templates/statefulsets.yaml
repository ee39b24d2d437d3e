{{- $cluster := include "ottla.cluster" . | fromJson }}
{{- $bootstrap := list }}
{{- range until (min 3 $cluster.brokers.count | int) }}
{{- $bootstrap = append $bootstrap (printf "%s-%d.%s:%d" $cluster.brokers.name . $cluster.brokers.domain (int $cluster.listeners.interbroker.containerPort)) }}
{{- end }}
{{- range $set := $cluster.sets }}
{{- $values := .values }}
{{- $isBroker := eq .role "broker" }}
{{- $needsToken := and $isBroker (or $cluster.discovers $.Values.brokerRackAwareness.enabled) }}
{{- $selector := printf "%s\napp.kubernetes.io/component: %s" (include "ottla.selector" $) .role }}
{{- $containerSecurity := ternary (omit $values.containerSecurityContext "enabled") dict $values.containerSecurityContext.enabled }}
{{- $settings := list (include "ottla.serverProperties" (list $ $set)) (include "ottla.shellSettings" (list $ $set)) ($.Files.Get "files/prepare.sh") }}
{{- if and $isBroker $.Values.externalAccess.enabled }}{{ $settings = append $settings (pick $cluster.external "type" "ports" "domain") }}{{ end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "ottla.metadata" (list $ .name) | nindent 2 }}
    app.kubernetes.io/component: {{ .role }}
spec:
  replicas: {{ int .count }}
  serviceName: {{ .name }}-headless
  # A first node is not ready before it has met the others. Upgrades still take one pod at a time.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int $values.minReadySeconds }}
  updateStrategy: {{- toYaml $values.updateStrategy | nindent 4 }}
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (fromYaml $selector) $values.podLabels $.Values.commonLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: ottla
        # Other settings restart the pods. Another number of brokers does not.
        checksum/settings: {{ toJson $settings | sha256sum }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ include "ottla.account" $ }}
      automountServiceAccountToken: false
      # A service called ottla would set OTTLA_PORT and the like, which a node takes for keys.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
      {{- with concat $.Values.global.imagePullSecrets $.Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - {{ ternary (dict "name" .) . (kindIs "string" .) | toJson }}
        {{- end }}
      {{- end }}
      {{- if $values.podSecurityContext.enabled }}
      securityContext: {{- omit $values.podSecurityContext "enabled" | toYaml | nindent 8 }}
      {{- end }}
      {{- range $key := list "nodeSelector" "tolerations" "priorityClassName" "affinity" "topologySpreadConstraints" }}
      {{- with get $values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- if and $values.podAntiAffinityPreset (not $values.affinity) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromYaml $selector)) }}
      affinity:
        podAntiAffinity:
          {{- if eq $values.podAntiAffinityPreset "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $term }} }]
          {{- end }}
      {{- end }}
      {{- if not $values.topologySpreadConstraints }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      {{- end }}
      initContainers:
        - name: prepare
          image: {{ include "ottla.image" $ | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          command: [/bin/bash, /etc/ottla/chart/prepare.sh]
          securityContext: {{ toJson $containerSecurity }}
          resources: {{ toJson $values.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
            - { name: HOST_IP, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
          volumeMounts:
            - { name: chart, mountPath: /etc/ottla/chart, readOnly: true }
            - { name: settings, mountPath: /run/ottla }
            {{- if $cluster.hasPasswords }}
            - { name: passwords, mountPath: /etc/ottla/passwords, readOnly: true }
            {{- end }}
            {{- if $needsToken }}
            - { name: token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- end }}
      containers:
        - name: ottla
          image: {{ include "ottla.image" $ | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [broker, --config, /run/ottla/server.properties]
          securityContext: {{ toJson $containerSecurity }}
          resources: {{ toJson $values.resources }}
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            - { name: OTTLA_BOOTSTRAP_SERVER, value: {{ join "," $bootstrap | quote }} }
            {{- with $values.extraEnvVars }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: http, containerPort: 8080 }
            {{- range $kind, $listener := $cluster.listeners }}
            {{- if ternary (gt (int $set.controllers) 0) $isBroker (eq $kind "controller") }}
            - { name: {{ $kind }}, containerPort: {{ int .containerPort }} }
            {{- end }}
            {{- end }}
          {{- range $probe, $path := dict "readinessProbe" "/readyz" "livenessProbe" "/healthz" }}
          {{- with get $values $probe }}
          {{- if .enabled }}
          {{ $probe }}:
            httpGet: { path: {{ $path }}, port: http, scheme: {{ ternary "HTTPS" "HTTP" $cluster.hasHttps }} }
            {{- omit . "enabled" | toYaml | nindent 12 }}
          {{- end }}
          {{- end }}
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/ottla }
            - { name: settings, mountPath: /run/ottla, readOnly: true }
            {{- if $cluster.hasTls }}
            - { name: tls, mountPath: /etc/ottla/tls, readOnly: true }
            {{- end }}
            {{- with $values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with $values.sidecars }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - { name: chart, configMap: { name: {{ .name }} } }
        - { name: settings, emptyDir: { medium: Memory, sizeLimit: 4Mi } }
        {{- if $cluster.hasPasswords }}
        - { name: passwords, secret: { secretName: {{ include "ottla.passwordsSecret" $ }} } }
        {{- end }}
        {{- if $cluster.hasTls }}
        - name: tls
          secret:
            secretName: {{ include "ottla.tlsSecret" $ }}
            # Not the authority's key.
            items: [{ key: tls.key, path: tls.key }, { key: tls.crt, path: tls.crt }, { key: ca.crt, path: ca.crt }]
        {{- end }}
        {{- if $needsToken }}
        - name: token
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 3600 }
              - configMap: { name: kube-root-ca.crt }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
        {{- end }}
        {{- if not $values.persistence.enabled }}
        - { name: data, emptyDir: {} }
        {{- end }}
        {{- with $values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if $values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        {{- with $values.persistence.annotations }}
        annotations: {{ toJson . }}
        {{- end }}
      spec:
        accessModes: {{ toJson $values.persistence.accessModes }}
        resources: { requests: { storage: {{ quote $values.persistence.size }} } }
        {{- with default $.Values.global.defaultStorageClass $values.persistence.storageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
  {{- end }}
{{- end }}
