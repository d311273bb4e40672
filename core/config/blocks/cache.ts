/** The keys of a cache block, which occurs in many places. */
import { type KeyDefinition, setting } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

/** `ignoredReason` is reported for the keys of the block that lokits does not implement. */
export function cache(
  flagPrefix: string,
  ignoredReason: string,
  { hasEmbeddedCache = false } = {},
): readonly KeyDefinition[] {
  const embeddedNote = hasEmbeddedCache ? {} : { ignored: ignoredReason };
  return [
    setting("enable_fifocache", "bool", "false", `${flagPrefix}cache.enable-fifocache`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("default_validity", "duration", "1h", `${flagPrefix}default-validity`, {
      description: "Lifetime of cache entries where no other is set",
    }),
    setting(
      "background.writeback_goroutines",
      "int",
      "10",
      `${flagPrefix}background.write-back-concurrency`,
      { ignored: ignoredReason, newer: "1" },
    ),
    setting(
      "background.writeback_buffer",
      "int",
      "10000",
      `${flagPrefix}background.write-back-buffer`,
      { ignored: ignoredReason, newer: "500000" },
    ),
    setting(
      "background.writeback_size_limit",
      "size",
      "1GB",
      `${flagPrefix}background.write-back-size-limit`,
      { ignored: ignoredReason, newer: "500MB" },
    ),
    setting("memcached.expiration", "duration", "0s", `${flagPrefix}memcached.expiration`, {
      description: "Lifetime of entries in memcached; 0 for `default_validity`",
    }),
    setting("memcached.batch_size", "int", "1024", `${flagPrefix}memcached.batchsize`, {
      description: "Keys per memcached request",
      newer: "4",
    }),
    setting("memcached.parallelism", "int", "100", `${flagPrefix}memcached.parallelism`, {
      ignored: ignoredReason,
      newer: "5",
    }),
    setting("memcached_client.host", "string", "", `${flagPrefix}memcached.hostname`, {
      description: "Host name for SRV discovery of memcached servers, if `addresses` is empty",
    }),
    setting("memcached_client.service", "string", "memcached", `${flagPrefix}memcached.service`, {
      description: "Service name of that SRV record",
    }),
    setting("memcached_client.addresses", "string", "", `${flagPrefix}memcached.addresses`, {
      description:
        "memcached servers, separated by commas; `dns+` and `dnssrv+` prefixes are resolved",
    }),
    setting("memcached_client.timeout", "duration", "100ms", `${flagPrefix}memcached.timeout`, {
      description: "Timeout of a memcached request",
    }),
    setting(
      "memcached_client.max_idle_conns",
      "int",
      "16",
      `${flagPrefix}memcached.max-idle-conns`,
      { ignored: ignoredReason },
    ),
    setting("memcached_client.max_item_size", "int", "0", `${flagPrefix}memcached.max-item-size`, {
      description: "Entries with more bytes are not cached",
    }),
    setting(
      "memcached_client.update_interval",
      "duration",
      "1m",
      `${flagPrefix}memcached.update-interval`,
      { description: "How often the server names are resolved" },
    ),
    setting(
      "memcached_client.consistent_hash",
      "bool",
      "true",
      `${flagPrefix}memcached.consistent-hash`,
      { ignored: ignoredReason },
    ),
    setting(
      "memcached_client.circuit_breaker_consecutive_failures",
      "int",
      "10",
      `${flagPrefix}memcached.circuit-breaker-consecutive-failures`,
      { description: "Failures in a row after which a server is skipped" },
    ),
    setting(
      "memcached_client.circuit_breaker_timeout",
      "duration",
      "10s",
      `${flagPrefix}memcached.circuit-breaker-timeout`,
      { description: "How long it is skipped" },
    ),
    setting(
      "memcached_client.circuit_breaker_interval",
      "duration",
      "10s",
      `${flagPrefix}memcached.circuit-breaker-interval`,
      { ignored: ignoredReason },
    ),
    ...tls(`${flagPrefix}memcached.`, ignoredReason).map(([key, type, initial, flag, note]) =>
      setting(`memcached_client.${key}`, type, initial, flag, {
        ...note,
        added: true,
        hidden: true,
      }),
    ),
    setting("embedded_cache.enabled", "bool", "false", `${flagPrefix}embedded-cache.enabled`, {
      ignored: ignoredReason,
    }),
    setting("embedded_cache.max_size_mb", "int", "100", `${flagPrefix}embedded-cache.max-size-mb`, {
      description: "Size of the in-process results cache, in MiB",
      ...embeddedNote,
    }),
    setting("embedded_cache.ttl", "duration", "1h", `${flagPrefix}embedded-cache.ttl`, {
      description: "Lifetime of its entries",
      ...embeddedNote,
    }),
    setting("fifocache.max_size_bytes", "string", "1GB", `${flagPrefix}fifocache.max-size-bytes`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("fifocache.max_size_items", "int", "0", `${flagPrefix}fifocache.max-size-items`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("fifocache.ttl", "duration", "1h", `${flagPrefix}fifocache.ttl`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("fifocache.validity", "duration", "0s", `${flagPrefix}fifocache.duration`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("fifocache.size", "int", "0", `${flagPrefix}fifocache.size`, {
      ignored: ignoredReason,
      removed: true,
    }),
    setting("fifocache.purgeinterval", "duration", undefined, "", {
      ignored: ignoredReason,
      removed: true,
    }),
    setting(
      "async_cache_write_back_concurrency",
      "int",
      "16",
      `${flagPrefix}max-async-cache-write-back-concurrency`,
      { ignored: ignoredReason, removed: true },
    ),
    setting(
      "async_cache_write_back_buffer_size",
      "int",
      "500",
      `${flagPrefix}max-async-cache-write-back-buffer-size`,
      { ignored: ignoredReason, removed: true },
    ),
    setting("memcached_client.tls_enabled", "bool", "false", `${flagPrefix}memcached.tls-enabled`, {
      description: "Connects with TLS",
      added: true,
    }),
    setting(
      "embedded_cache.max_size_items",
      "int",
      "0",
      `${flagPrefix}embedded-cache.max-size-items`,
      { ignored: ignoredReason, added: true },
    ),
    setting("prefix", "string", flagPrefix, "", { ignored: ignoredReason, hidden: true }),
    setting("redis", "free", undefined, "", { ignored: "lokits caches in memory or in memcached" }),
  ];
}
