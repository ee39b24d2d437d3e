apiVersion: v2
name: ottla
description: A Raft-replicated, Kafka-compatible event broker in one binary
type: application
version: 0.4.0-dev
appVersion: "0.4.0-dev"
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming, raft]
