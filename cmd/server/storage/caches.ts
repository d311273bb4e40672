import { MemcachedCache } from "../../../adapters/memcached/cache.ts";
import type { Config } from "../../../core/config/config.ts";
import { MemoryCache } from "../../../core/lib/cache/cache.ts";
import { EmbeddedCache } from "../../../core/lib/cache/embedded-cache.ts";
import type { Cache } from "../../../core/ports/cache.ts";
import type { Logger } from "../../../core/ports/logger.ts";
import type { Meter } from "../../../core/ports/meter.ts";
import { cachedObjects } from "../../../core/storage/store/objects/cached-objects.ts";
import { addressLookup } from "../../platform/address-lookup.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { readClientTls } from "../../platform/client-tls.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { meteredMemcached } from "../../platform/request-metrics.ts";
import { runtime } from "../../platform/runtime.ts";
import { type ConfiguredStore, wrapStores } from "../../stores/store-config.ts";

export const MEMCACHED_PORT = 11211;
/** The send buffer limit per server. */
const MAX_SEND_BUFFER_BYTES = 32 << 20;
/** memcached interprets a larger expiration as a Unix timestamp. */
const MAX_EXPIRATION_SECONDS = 30 * 86_400;
/** The retry interval after a failed server lookup. */
const LOOKUP_RETRY_MS = 5000;

/** The keys under `storage_config` that set the size of one part of the in-process cache. */
const CACHE_SIZE_KEYS = [
  "chunk_cache_bytes",
  "index_segment_cache_bytes",
  "tsdb_shipper.open_files_bytes",
];
const RESULTS_CACHES = [
  "results_cache",
  "index_stats_results_cache",
  "volume_results_cache",
  "series_results_cache",
  "label_results_cache",
];

const memoryCaches = new WeakMap<Config, MemoryCache>();

/** Returns the server's in-process cache. There is one instance per configuration. */
export function getMemoryCache(config: Config): MemoryCache {
  return memoryCaches.getOrInsertComputed(config, () => {
    const budget = config.bytes("storage_config.memory_cache_bytes") || defaultBudget(config);
    return new MemoryCache(budget);
  });
}

/**
 * Returns the default size of the in-process cache: a quarter of the memory limit, plus
 * every individual cache size that is configured explicitly.
 */
function defaultBudget(config: Config): number {
  let bytes = Math.floor(memoryLimit() / 4);
  for (const name of CACHE_SIZE_KEYS) {
    const key = `storage_config.${name}`;
    if (!config.isDefault(key)) bytes += config.bytes(key);
  }
  for (const name of RESULTS_CACHES) {
    const key = `query_range.${name}.cache.embedded_cache.max_size_mb`;
    if (!config.isDefault(key)) bytes += config.number(key) * 2 ** 20;
  }
  return bytes;
}

export interface CacheDeps {
  readonly logger: Logger;
  readonly meter: Meter;
  /** Closes the connections when aborted. */
  readonly signal: AbortSignal;
}

/**
 * Wraps the stores with the configured memcached caches. In-process caching of chunks and index
 * files is separate.
 */
export function withMemcached(
  config: Config,
  storage: ConfiguredStore,
  deps: CacheDeps & { readonly compacts: boolean },
): ConfiguredStore {
  const openIfMemcached = (block: string) =>
    readMemcachedAddresses(config, block) === "" ? undefined : openCache(config, block, deps);
  const chunks = openIfMemcached("chunk_store_config.chunk_cache_config");
  const writeDeduplication = openIfMemcached("chunk_store_config.write_dedupe_cache_config");
  // A compactor does not cache index files, because it must notice when they are deleted.
  const index = deps.compacts
    ? undefined
    : openIfMemcached("storage_config.index_queries_cache_config");
  if (!chunks && !writeDeduplication && !index) return storage;
  const caches = { chunks, written: writeDeduplication, index, meter: deps.meter };
  return wrapStores(storage, { wrap: (objects) => cachedObjects(objects, caches) });
}

/**
 * Opens the cache configured at the path `block`, such as `query_range.results_cache.cache`. The
 * path is also the cache's name in metrics.
 */
export function openCache(config: Config, block: string, deps: CacheDeps): Cache {
  const cache = createCache(config, block, deps);
  const count = (metric: string, keys: number) => deps.meter.count(metric, keys, { name: block });
  return {
    put: (key, value) => cache.put(key, value),
    get: async (keys) => {
      const found = await cache.get(keys);
      count("loki_cache_fetched_keys", keys.length);
      count("loki_cache_hits", found.filter((value) => value !== undefined).length);
      return found;
    },
  };
}

function createCache(config: Config, block: string, { logger, meter, signal }: CacheDeps): Cache {
  const clientBlock = `${block}.memcached_client`;
  const clientNumber = (key: string) => config.number(`${clientBlock}.${key}`);
  const clientDurationMs = (key: string) => config.ms(`${clientBlock}.${key}`);
  const names = readMemcachedAddresses(config, block);
  if (names === "") {
    const megabytes = config.number(`${block}.embedded_cache.max_size_mb`);
    const ttlMs = config.ms(`${block}.embedded_cache.ttl`);
    return new EmbeddedCache({
      memory: getMemoryCache(config),
      maxBytes: megabytes * 2 ** 20,
      ttlMs,
      clock: runtime.clock,
    });
  }
  let servers: readonly string[] = [];
  const tls = readClientTls(config, clientBlock);
  const lookup = addressLookup(names, logger, MEMCACHED_PORT);
  const refreshServers = async () => {
    if (tls !== undefined) await loadSystemCaCertificates();
    let failures = 0;
    while (!signal.aborted) {
      try {
        servers = await lookup();
        failures = 0;
      } catch (err) {
        if (failures++ === 0) logger.log("warn", "memcached not found", { names, err });
      }
      await runtime.clock.sleep(
        failures > 0 ? LOOKUP_RETRY_MS : clientDurationMs("update_interval"),
        signal,
      );
    }
  };
  void refreshServers();
  const expirationMs =
    config.ms(`${block}.memcached.expiration`) || config.ms(`${block}.default_validity`);
  const cache = new MemcachedCache({
    servers: () => servers,
    tls,
    expirationSeconds: Math.min(MAX_EXPIRATION_SECONDS, Math.ceil(expirationMs / 1000)),
    timeoutMs: clientDurationMs("timeout"),
    maxItemBytes: clientNumber("max_item_size"),
    maxKeysPerRequest: Math.max(1, config.number(`${block}.memcached.batch_size`)),
    maxFailures: Math.max(1, clientNumber("circuit_breaker_consecutive_failures")),
    pauseMs: clientDurationMs("circuit_breaker_timeout"),
    maxSendBufferBytes: MAX_SEND_BUFFER_BYTES,
  });
  signal.addEventListener("abort", () => cache.close(), { once: true });
  return meteredMemcached(cache, block, meter);
}

/** Returns the configured addresses, or an SRV name built from host and service. */
export function readMemcachedAddresses(config: Config, block: string): string {
  const [addresses, host, service] = ["addresses", "host", "service"].map((key) =>
    config.text(`${block}.memcached_client.${key}`),
  );
  return addresses || (host === "" ? "" : `dnssrv+_${service}._tcp.${host}`);
}
