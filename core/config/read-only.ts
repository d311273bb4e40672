/**
 * Turns any configuration, such as that of a running Loki cluster, into one for `--read-only`: a lone
 * querier that touches nothing which the other program uses, apart from reading its bucket.
 */
import type { Config } from "./config.ts";
import type { Layer, Value } from "./value.ts";

/** The folder in the data directory for everything that a read-only server keeps. */
export const READ_ONLY_FOLDER = "read-only";

/** The settings that lead to other processes: members, queues, gateways and shared caches. */
const CLUSTER_KEY =
  /^(memberlist|frontend_worker|index_gateway|ruler|ruler_storage)\.|^common\.compactor_|\.(kvstore|index_gateway_client|memcached|memcached_client|redis)(\.|$)/;

/** Takes and returns layers with the highest precedence first. */
export function makeReadOnly(layers: readonly Layer[], folder: string): Layer[] {
  const forced = new Map<string, Value>([
    ["target", "querier"],
    ["querier.query_store_only", true],
    ["querier.query_ingester_only", false],
    ["ingester.lifecycler.ring.kvstore.store", "inmemory"],
    ["compactor.working_directory", folder],
    ...["tsdb", "boltdb"].flatMap((index): [string, string][] => [
      [`storage_config.${index}_shipper.active_index_directory`, `${folder}/${index}-active`],
      [`storage_config.${index}_shipper.cache_location`, `${folder}/${index}-cache`],
    ]),
  ]);
  return [
    forced,
    ...layers.map((layer) => new Map([...layer].filter(([key]) => !CLUSTER_KEY.test(key)))),
  ];
}

const HOUR_MS = 3_600_000;

/**
 * Returns the age at which Loki has stored a line. The added hour covers the idle period of a quiet
 * stream, the upload of the index and its download here.
 */
export function getFlushedAfterMs(config: Config): number {
  const chunkAgeMs = config.ms("ingester.max_chunk_age");
  // The built-in configuration says nothing about Loki, whose default is two hours.
  return (config.isDefaultServer ? Math.max(chunkAgeMs, 2 * HOUR_MS) : chunkAgeMs) + HOUR_MS;
}
