/**
 * Declares the settings of a cache, in memcached or in the process. The same block configures the
 * caches of chunks, of the index and of query results.
 */
import { type KeyDefinition, markAll, setting, under, withFlagPrefix } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

/**
 * `ignoredReason` is reported for the keys of the block that lokits does not implement. The size
 * and TTL of `embedded_cache` take effect only with `hasEmbeddedCache`.
 */
export function cache(
  flagPrefix: string,
  ignoredReason: string,
  { hasEmbeddedCache = false } = {},
): readonly KeyDefinition[] {
  const embeddedNote = hasEmbeddedCache ? {} : { ignored: ignoredReason };
  const flagged = withFlagPrefix(flagPrefix);
  const memcachedSetting = withFlagPrefix(`${flagPrefix}memcached.`);
  return [
    setting("enable_fifocache", "bool", {
      flag: `${flagPrefix}cache.enable-fifocache`,
      ignored: ignoredReason,
      removedInLoki3: true,
    }),
    flagged("default_validity", "duration", {
      default: "1h",
      description: "Default lifetime of cache entries",
    }),
    setting("background.writeback_goroutines", "int", {
      default: "10",
      flag: `${flagPrefix}background.write-back-concurrency`,
      ignored: ignoredReason,
      loki3Default: "1",
    }),
    setting("background.writeback_buffer", "int", {
      default: "10000",
      flag: `${flagPrefix}background.write-back-buffer`,
      ignored: ignoredReason,
      loki3Default: "500000",
    }),
    setting("background.writeback_size_limit", "size", {
      default: "1GB",
      flag: `${flagPrefix}background.write-back-size-limit`,
      ignored: ignoredReason,
      loki3Default: "500MB",
    }),
    flagged("memcached.expiration", "duration", {
      default: "0s",
      description: "Lifetime of entries in memcached; 0 for `default_validity`",
    }),
    setting("memcached.batch_size", "int", {
      default: "1024",
      flag: `${flagPrefix}memcached.batchsize`,
      description: "Keys per memcached request",
      loki3Default: "4",
    }),
    flagged("memcached.parallelism", "int", {
      default: "100",
      ignored: ignoredReason,
      loki3Default: "5",
    }),
    ...under("memcached_client", [
      setting("host", "string", {
        flag: `${flagPrefix}memcached.hostname`,
        description: "Host name for SRV discovery of memcached servers, if `addresses` is empty",
      }),
      memcachedSetting("service", "string", {
        default: "memcached",
        description: "Service name in the SRV record that lists the memcached servers",
      }),
      memcachedSetting("addresses", "string", {
        description:
          "memcached servers, separated by commas; `dns+` and `dnssrv+` prefixes are resolved",
      }),
      memcachedSetting("timeout", "duration", {
        default: "100ms",
        description: "Timeout of a memcached request",
      }),
      memcachedSetting("max_idle_conns", "int", {
        default: "16",
        ignored: ignoredReason,
      }),
      memcachedSetting("max_item_size", "int", {
        default: "0",
        description: "Maximum size of a cached entry, in bytes",
      }),
      memcachedSetting("update_interval", "duration", {
        default: "1m",
        description: "How often the server names are resolved",
      }),
      memcachedSetting("consistent_hash", "bool", {
        default: "true",
        ignored: ignoredReason,
      }),
      memcachedSetting("circuit_breaker_consecutive_failures", "int", {
        default: "10",
        description: "Failures in a row after which a server is skipped",
      }),
      memcachedSetting("circuit_breaker_timeout", "duration", {
        default: "10s",
        description: "How long a failing memcached server is skipped",
      }),
      memcachedSetting("circuit_breaker_interval", "duration", {
        default: "10s",
        ignored: ignoredReason,
      }),
    ]),
    // These are the shared TLS settings, which Loki 3 added for memcached.
    ...markAll(
      { addedInLoki3: true, undocumented: true },
      under("memcached_client", tls(`${flagPrefix}memcached.`, ignoredReason)),
    ),
    flagged("embedded_cache.enabled", "bool", {
      ignored: ignoredReason,
    }),
    flagged("embedded_cache.max_size_mb", "int", {
      default: "100",
      description: "Size of the in-process results cache, in MiB",
      ...embeddedNote,
    }),
    flagged("embedded_cache.ttl", "duration", {
      default: "1h",
      description: "Lifetime of entries in the in-process results cache",
      ...embeddedNote,
    }),
    ...markAll({ ignored: ignoredReason, removedInLoki3: true }, [
      flagged("fifocache.max_size_bytes", "string", {
        default: "1GB",
      }),
      flagged("fifocache.max_size_items", "int", {
        default: "0",
      }),
      flagged("fifocache.ttl", "duration", {
        default: "1h",
      }),
      setting("fifocache.validity", "duration", {
        default: "0s",
        flag: `${flagPrefix}fifocache.duration`,
      }),
      flagged("fifocache.size", "int", {
        default: "0",
      }),
      setting("fifocache.purgeinterval", "duration"),
      setting("async_cache_write_back_concurrency", "int", {
        default: "16",
        flag: `${flagPrefix}max-async-cache-write-back-concurrency`,
      }),
      setting("async_cache_write_back_buffer_size", "int", {
        default: "500",
        flag: `${flagPrefix}max-async-cache-write-back-buffer-size`,
      }),
    ]),
    setting("memcached_client.tls_enabled", "bool", {
      flag: `${flagPrefix}memcached.tls-enabled`,
      description: "Connects with TLS",
      addedInLoki3: true,
    }),
    flagged("embedded_cache.max_size_items", "int", {
      default: "0",
      ignored: ignoredReason,
      addedInLoki3: true,
    }),
    setting("prefix", "string", {
      default: flagPrefix,
      ignored: ignoredReason,
      undocumented: true,
    }),
    setting("redis", "free", { ignored: "lokits caches in memory or in memcached" }),
  ];
}
