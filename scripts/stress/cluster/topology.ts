/**
 * Starts what the loki-distributed chart deploys, with the chart's configuration: all roles,
 * memcached, nginx and an S3 server.
 */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import type { TestCluster } from "../../../cmd/testing/cluster.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import type { Testbed } from "../../harness/testbed.ts";
import { type Daemon, startDaemon, startMemcached } from "../../integration/daemon.ts";
import { freePorts } from "../../integration/free-port.ts";
import { MockS3 } from "../../integration/mock-s3.ts";
import { type S3Service, TEST_KEYS } from "../../integration/s3-service.ts";
import { BRIDGE_ADDRESS, type Network } from "./network.ts";

export interface Topology {
  readonly cluster: TestCluster;
  readonly folder: string;
  /** The URL of nginx. */
  readonly url: string;
  memcached: Daemon;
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
  testbed: Testbed,
  roles: readonly string[],
  network: Network,
): Promise<Topology> {
  const { folder } = testbed;
  const s3 = await new MockS3("S3").listen(0, BRIDGE_ADDRESS);
  testbed.defer(() => s3.close());
  await s3.makeBucket("logs");
  const memcached = await startMemcached(`${BRIDGE_ADDRESS}:${await freePorts(1)}`);
  const reference = referenceSettings(folder, s3, memcached);
  const settings = mergeSettings(reference.settings, RECORDING_SETTINGS);
  const cluster = await testbed.launch({ ...reference, settings, roles, network });
  const nginx = await startNginx(cluster, folder);
  const topology = { cluster, folder, memcached, url: `http://${nginx.address}` };
  testbed.defer(() => Promise.all([nginx.stop(), topology.memcached.stop()]));
  return topology;
}

/** Returns the chart's configuration, and the settings that point it at local services. */
export function referenceSettings(
  folder: string,
  s3: S3Service,
  memcached: Daemon,
): { base: Settings; settings: Settings } {
  const base = parse(readProjectFile("fixtures/config/seed-rendered.yaml"));
  const cache = { memcached_client: { addresses: memcached.address } };
  const { accessKeyId, secretAccessKey } = s3.keys ?? TEST_KEYS;
  const keys = { access_key_id: accessKeyId, secret_access_key: secretAccessKey };
  mkdirSync(join(folder, "rules"), { recursive: true });
  const settings = {
    server: { admin_routes: "open" },
    runtime_config: { file: "" },
    schema_config: { configs: [{ ...base.schema_config.configs[0], from: "2023-01-01" }] },
    storage_config: {
      aws: { endpoint: s3.endpoint, bucketnames: "logs", s3forcepathstyle: true, ...keys },
      index_queries_cache_config: cache,
    },
    chunk_store_config: { chunk_cache_config: cache, write_dedupe_cache_config: cache },
    query_range: { results_cache: { cache } },
    ruler: { storage: { local: { directory: join(folder, "rules") } }, alertmanager_url: "" },
  };
  return { base, settings };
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
