apiVersion: v2
name: lokits
description: A log database that is compatible with Grafana Loki
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.24.0-0"
