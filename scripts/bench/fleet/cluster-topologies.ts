/** The deployments that the cluster workload compares. Each has a bucket of its own. */

import { join } from "node:path";
import {
  memberSettings,
  mergeSettings,
  type Settings,
} from "../../../cmd/testing/member-settings.ts";
import { THIS_CHECKOUT } from "../../harness/checkout.ts";
import { baseSettings, HOST } from "../../harness/settings.ts";
import { TEST_KEYS } from "../../integration/s3-service.ts";
import { createChart, gossipSettings } from "../../stress/cluster/deployments.ts";

export interface Topology {
  readonly members: readonly string[];
  /** The members that take pushes, answer queries, hold lines, and follow the ingesters' ring. */
  readonly groups: Readonly<Record<Group, readonly string[]>>;
  readonly headers?: Readonly<Record<Access, Record<string, string>>> | undefined;
  readonly configure: typeof memberSettings;
}

export type Group = "write" | "read" | "ingesters" | "ringWatchers";
export type Access = "write" | "read" | "admin";

export interface Site {
  readonly folder: string;
  readonly s3Url: string;
  /** The time of the newest lines. */
  readonly nowSeconds: number;
}

const INGESTERS = ["ingester-0", "ingester-1", "ingester-2"];
const RESULT_FRESHNESS_SECONDS = 600;

/**
 * What bears on speed in fixtures/config/seed-rendered.yaml, which Loki 3 does not accept as it is.
 * A cache in the frontend's process replaces memcached.
 */
const REFERENCE_SETTINGS: Settings = {
  tracing: { enabled: false },
  pattern_ingester: { enabled: false },
  ingester: {
    chunk_idle_period: "1h",
    chunk_target_size: 1_572_864,
    max_chunk_age: "2h",
    chunk_encoding: "snappy",
    lifecycler: { ring: { heartbeat_timeout: "10m" } },
    wal: { flush_on_shutdown: false, replay_memory_ceiling: "800mb" },
  },
  querier: { max_concurrent: 16 },
  query_range: {
    align_queries_with_step: true,
    max_retries: 5,
    cache_results: true,
    results_cache: { cache: { embedded_cache: { enabled: true } } },
  },
  limits_config: {
    split_queries_by_interval: "15m",
    max_query_parallelism: 90,
    retention_period: "30d",
  },
  compactor: { apply_retention_interval: "1h", delete_request_store: "s3" },
};

export function createSingle({ folder, s3Url }: Site): Topology {
  const members = ["all"];
  return {
    members,
    groups: { write: members, read: members, ingesters: members, ringWatchers: [] },
    configure: (name, { getAddress }) =>
      baseSettings({ folder: join(folder, name), s3Url }, getAddress(name).port),
  };
}

/** The roles of the reference deployment, for lokits or Loki. */
export function createRoles({ folder, s3Url, nowSeconds }: Site): Topology {
  return {
    members: [
      ...INGESTERS,
      "distributor",
      "querier",
      "query-frontend",
      "index-gateway",
      "compactor",
    ],
    groups: {
      write: ["distributor"],
      read: ["query-frontend"],
      ingesters: INGESTERS,
      ringWatchers: ["distributor", "querier"],
    },
    configure(name, layout) {
      // Loki has no `gateway`, and the store is S3.
      const { gateway, storage_config, ...wiring } = memberSettings(name, layout);
      const getAddress = (member: string) => `${HOST}:${layout.getAddress(member).port + 1}`;
      const shipper = { index_gateway_client: { server_address: getAddress("index-gateway") } };
      // Results count as fresh by the newest line, however long this deployment waited for its turn.
      const lagSeconds = Math.round(Date.now() / 1000 - nowSeconds);
      const own = {
        common: {
          replication_factor: 3,
          ring: { kvstore: { store: "memberlist" }, instance_id: name },
        },
        memberlist: { ...gossipSettings(name, layout), rejoin_interval: "10s" },
        limits_config: {
          max_cache_freshness_per_query: `${RESULT_FRESHNESS_SECONDS + lagSeconds}s`,
        },
        ...(name === "querier" && { storage_config: { tsdb_shipper: shipper } }),
      };
      const base = baseSettings(
        { folder: join(folder, name), s3Url },
        layout.getAddress(name).port,
      );
      return [wiring, base, REFERENCE_SETTINGS, own].reduce(mergeSettings);
    },
  };
}

/** Three whole servers with the wiring of `--join`. */
export function createMembers({ folder, s3Url }: Site): Topology {
  const members = INGESTERS;
  return {
    members,
    groups: { write: members, read: members, ingesters: members, ringWatchers: members },
    configure: (name, layout) =>
      mergeSettings(
        baseSettings({ folder: join(folder, name), s3Url }, layout.getAddress(name).port),
        {
          common: {
            replication_factor: 3,
            ring: { kvstore: { store: "memberlist" }, instance_id: name },
          },
          ingester: { lifecycler: { membership: "cluster" } },
          memberlist: gossipSettings(name, layout),
        },
      ),
  };
}

/** The three replicas of our Helm chart, without its delays and rate limits. */
export function createChartReplicas({ folder, s3Url }: Site): Topology {
  const chart = createChart(folder, { endpoint: s3Url, keys: TEST_KEYS });
  const { members, headers } = chart;
  const configure = chart.configure(THIS_CHECKOUT);
  return {
    members,
    groups: { write: members, read: members, ingesters: members, ringWatchers: members },
    headers,
    configure(name, layout) {
      const { limits_config, server, ingester } = baseSettings(
        { folder: join(folder, name) },
        layout.getAddress(name).port,
      );
      const own = { shutdown_delay: "0s", limits_config, server, ingester };
      return mergeSettings(configure(name, layout), own);
    },
  };
}
