/** The per-tenant limits of a file in Loki's form that sets none. */
import { LIMIT_TABLE, readLimitTable, SHARD_STREAMS_TABLE } from "./limit-table.ts";
import type { Limits } from "./limits.ts";

/** The OTLP resource attributes that become stream labels by default. */
export const OTLP_INDEX_LABELS: readonly string[] = [
  "service.name",
  "service.namespace",
  "service.instance.id",
  "deployment.environment",
  "deployment.environment.name",
  "cloud.region",
  "cloud.availability_zone",
  "k8s.cluster.name",
  "k8s.namespace.name",
  "k8s.pod.name",
  "k8s.container.name",
  "container.name",
  "k8s.replicaset.name",
  "k8s.deployment.name",
  "k8s.statefulset.name",
  "k8s.daemonset.name",
  "k8s.cronjob.name",
  "k8s.job.name",
];

export const DEFAULT_LIMITS: Limits = {
  ...readLimitTable(LIMIT_TABLE, ({ defaultValue }) => defaultValue),
  // As in Loki 2.9, the default of `querier.engine.timeout` replaces that of `query_timeout`.
  queryTimeoutMs: 300_000,
  shardStreams: readLimitTable(SHARD_STREAMS_TABLE, ({ defaultValue }) => defaultValue),
  discoverFields: [],
  otlp: {
    resource: [{ action: "index_label", attributes: OTLP_INDEX_LABELS, regex: "" }],
    scope: [],
    log: [],
    severityTextAsLabel: false,
  },
  policies: { mapping: [], enforcedLabels: new Map(), blockedUntilMs: new Map() },
  blockIngestionUntilMs: 0,
  blockedQueries: [],
  retentionStream: [],
};
