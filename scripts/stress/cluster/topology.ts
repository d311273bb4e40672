/**
 * Starts what the loki-distributed chart deploys, with the chart's configuration: all roles,
 * memcached, nginx and an S3 server.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { type ClusterOptions, TestCluster } from "../../../cmd/testing/cluster.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { type Daemon, startDaemon, startMemcached } from "../../integration/daemon.ts";
import { freePorts } from "../../integration/free-port.ts";
import { TEST_KEYS } from "../../integration/s3-service.ts";
import { startS3rver } from "../../integration/s3rver.ts";
import { BRIDGE_ADDRESS } from "./network.ts";

export interface Topology {
  readonly cluster: TestCluster;
  readonly folder: string;
  /** The URL of nginx. */
  readonly url: string;
  memcached: Daemon;
  stop(): Promise<void>;
}

const readProjectFile = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../..", name), "utf8");

/** The settings needed to replay Loki's recorded queries, whose lines date from 2023. */
const RECORDING_SETTINGS = {
  chunk_store_config: { max_look_back_period: "0s" },
  limits_config: {
    retention_period: "0s",
    max_query_length: "0s",
    volume_enabled: true,
    split_queries_by_interval: "30m",
  },
  query_range: { align_queries_with_step: false },
};

export async function startTopology(
  options: ClusterOptions & { readonly settings?: Settings },
): Promise<Topology> {
  const { folder, network } = options;
  const host = network === undefined ? "127.0.0.1" : BRIDGE_ADDRESS;
  const base = parse(readProjectFile("fixtures/config/seed-rendered.yaml"));
  const s3 = await startS3rver(host);
  await s3.makeBucket(base.storage_config.aws.bucketnames);
  const memcached = await startMemcached(`${host}:${await freePorts(1)}`);
  const cache = { memcached_client: { addresses: memcached.address } };
  const keys = {
    access_key_id: TEST_KEYS.accessKeyId,
    secret_access_key: TEST_KEYS.secretAccessKey,
  };
  mkdirSync(join(folder, "rules"), { recursive: true });
  const localSettings = {
    server: { admin_routes: "open" },
    runtime_config: { file: "" },
    schema_config: { configs: [{ ...base.schema_config.configs[0], from: "2023-01-01" }] },
    storage_config: {
      aws: { endpoint: s3.endpoint, s3forcepathstyle: true, ...keys },
      index_queries_cache_config: cache,
    },
    chunk_store_config: { chunk_cache_config: cache, write_dedupe_cache_config: cache },
    query_range: { results_cache: { cache } },
    ruler: { storage: { local: { directory: join(folder, "rules") } }, alertmanager_url: "" },
  };
  const settings = [RECORDING_SETTINGS, options.settings ?? {}].reduce(
    mergeSettings,
    localSettings,
  );
  const cluster = new TestCluster({ ...options, base, settings });
  process.once("exit", () => void cluster.stop("SIGKILL"));
  await cluster.start();
  const nginx = await startNginx(cluster, folder);
  const topology = {
    cluster,
    folder,
    memcached,
    url: `http://${nginx.address}`,
    stop: async () => {
      await Promise.all([cluster.stop("SIGKILL"), nginx.stop(), topology.memcached.stop()]);
      await s3.close();
    },
  };
  return topology;
}

async function startNginx(cluster: TestCluster, folder: string): Promise<Daemon> {
  const address = `127.0.0.1:${await freePorts(1)}`;
  // nginx needs an address for every upstream, so the distributor stands in for roles that are not
  // running.
  const upstream = (role: string) =>
    new URL(cluster.url(cluster.members.has(role) ? role : "distributor")).host;
  const text = readProjectFile("docs/examples/nginx.conf")
    .replace("listen 8080", `listen ${address}`)
    .replaceAll(/(upstream (\S+) \{ server )[^;]+/g, (_, start, role) => start + upstream(role));
  writeFileSync(join(folder, "nginx.conf"), `master_process off;\nuser root;\n${text}`);
  return await startDaemon(
    ["nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"],
    address,
    "/",
  );
}
