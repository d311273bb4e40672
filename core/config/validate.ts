/**
 * Validates configuration values and their combinations. Each `…Problems` function checks one area
 * and returns its error messages, which are Loki's where Loki has the same check.
 */

import { quote } from "../lib/go/quote.ts";
import { isValidUrlTemplate } from "../lib/net/url-template.ts";
import { OBJECT_STORES, S3_STORAGE_CLASSES } from "../model/object-stores.ts";
import { DAY_MS } from "../model/schema.ts";
import { ENCODINGS } from "../ports/codecs.ts";
import { collectProblems } from "./collect-sources.ts";
import type { Config } from "./config.ts";
import { dayMs } from "./day.ts";
import { KEYS, type Key } from "./keys.ts";
import { SCALARS } from "./scalars.ts";
import { objectStoreProblems } from "./thanos-objstore.ts";
import { authProblems } from "./validate-auth.ts";
import { limitsProblems } from "./validate-limits.ts";
import type { Item } from "./value.ts";

/**
 * Returns every validation error, in the order of Loki's checks. Errors of a specific block are
 * prefixed with its name.
 */
export function configProblems(config: Config, nowMs: number | undefined): readonly string[] {
  const blocks: [string, readonly string[]][] = [
    ["invalid schema config: ", schemaProblems(config, nowMs)],
    ["invalid storage config: ", storageProblems(config)],
    ["invalid queryrange config: ", queryRangeProblems(config)],
    ["invalid querier config: ", querierProblems(config)],
    ["invalid ruler config: ", rulerProblems(config)],
    ["invalid ingester config: ", ingesterProblems(config)],
    ["invalid limits config: ", limitsProblems(config)],
    ["invalid frontend-worker config: ", workerProblems(config)],
    ["invalid compactor config: ", compactorProblems(config)],
    ["invalid auth config: ", authProblems(config)],
    ["invalid page config: ", config.items("page.links").flatMap(linkProblems)],
    ["", collectProblems(config)],
    ["", indexShardProblems(config)],
    ["", enumProblems(config)],
    ["", targetProblems(config)],
    ["", numberProblems(config)],
    ["", addressProblems(config)],
  ];
  const texts = blocks.flatMap(([prefix, problems]) => problems.map((text) => prefix + text));
  // An invalid value in `common` is repeated in every block that derives from it.
  return [...new Set(texts)];
}

function queryRangeProblems(config: Config): string[] {
  const problems: string[] = [];
  // Accept 0s, which appears in configurations printed by Loki.
  if (config.ms("query_range.split_queries_by_interval") !== 0) {
    problems.push(
      "the yaml flag `split_queries_by_interval` must now be set in the `limits_config` section instead of the `query_range` config section",
    );
  }
  for (const path of KEYS.keys()) {
    if (!/^query_range\.\w+\.compression$/.test(path)) continue;
    const compression = config.text(path);
    if (compression !== "" && compression !== "snappy") {
      problems.push(`unsupported compression type: ${compression}`);
    }
  }
  return problems;
}

function linkProblems({ name, field, url }: Item, index: number): string[] {
  if (!name || !field || !url) return [`links[${index}] needs name, field and url`];
  if (isValidUrlTemplate(String(url))) return [];
  return [`links[${index}].url must be an http or https URL, with any {{field}} after the host`];
}

function querierProblems(config: Config): string[] {
  return config.bool("querier.query_store_only") && config.bool("querier.query_ingester_only")
    ? ["querier.query_store_only and querier.query_ingester_only cannot both be true"]
    : [];
}

function rulerProblems(config: Config): string[] {
  const problems: string[] = [];
  const strategy = config.text("ruler.sharding_strategy");
  const algorithm = config.text("ruler.sharding_algo");
  const mode = config.text("ruler.evaluation.mode");
  if (strategy !== "default" && strategy !== "shuffle-sharding") {
    problems.push(
      `invalid sharding strategy ${quote(strategy)}, supported strategies are [default shuffle-sharding]`,
    );
  }
  if (algorithm !== "by-group" && algorithm !== "by-rule") {
    problems.push(
      `invalid sharding algorithm ${quote(algorithm)}, supported algorithms are [by-group by-rule]`,
    );
  }
  if (mode !== "local" && mode !== "remote") {
    problems.push(`invalid evaluation mode: ${mode}. Acceptable modes are: local, remote`);
  }
  const clients = ["client", "clients"].map((key) => config.value(`ruler.remote_write.${key}`));
  if (
    config.bool("ruler.remote_write.enabled") &&
    clients.every((client) => client === undefined)
  ) {
    problems.push(
      "invalid ruler remote-write config: remote-write enabled but no clients URL are configured",
    );
  }
  return problems;
}

function ingesterProblems(config: Config): string[] {
  const problems: string[] = [];
  const encoding = config.text("ingester.chunk_encoding");
  const names = Object.keys(ENCODINGS);
  if (!names.some((name) => name.toLowerCase() === encoding.toLowerCase())) {
    problems.push(`invalid encoding: ${encoding}, supported: ${names.join(", ")}`);
  }
  if (config.bool("ingester.wal.enabled")) {
    if (config.number("ingester.max_transfer_retries") > 0) {
      problems.push(
        "the use of the write ahead log (WAL) is incompatible with chunk transfers. It's suggested to use the WAL. Please try setting ingester.max-transfer-retries to 0 to disable transfers",
      );
    }
    if (config.ms("ingester.wal.checkpoint_duration") <= 0) {
      problems.push("invalid checkpoint duration: 0s");
    }
  }
  const membership = config.text("ingester.lifecycler.membership");
  if (!["auto", "single", "cluster"].includes(membership))
    problems.push(`lifecycler.membership is ${quote(membership)}, want auto, single or cluster`);
  const sync = config.text("ingester.wal.sync");
  if (!["commit", "interval", "never"].includes(sync)) {
    problems.push(`wal.sync is ${quote(sync)}, want commit, interval or never`);
  }
  const shards = config.number("ingester.index_shards");
  if (shards <= 0) problems.push(`invalid ingester index shard factor: ${shards}`);
  return problems;
}

function workerProblems(config: Config): string[] {
  const both = ["frontend_address", "scheduler_address"].every(
    (key) => config.text(`frontend_worker.${key}`) !== "",
  );
  return both
    ? ["frontend address and scheduler address are mutually exclusive, please use only one"]
    : [];
}

function compactorProblems(config: Config): string[] {
  const problems: string[] = [];
  if (config.number("compactor.max_compaction_parallelism") < 1) {
    problems.push("max compaction parallelism must be >= 1");
  }
  const compactionMs = config.ms("compactor.compaction_interval");
  const retentionMs = config.ms("compactor.apply_retention_interval");
  if (
    config.bool("compactor.retention_enabled") &&
    retentionMs !== 0 &&
    retentionMs % compactionMs !== 0
  ) {
    problems.push(
      "interval for applying retention should either be set to a 0 or a multiple of compaction interval",
    );
  }
  return problems;
}

/** Checks addresses that would otherwise fail only when they are used. */
function addressProblems(config: Config): string[] {
  const problems: string[] = [];
  const address = config.text("server.http_listen_address");
  // Exactly one colon means `host:port`, because an IPv6 address has at least two.
  if (/[\s/]/.test(address) || address.split(":").length === 2) {
    problems.push(
      `server.http_listen_address is ${quote(address)}, want an address without a port`,
    );
  }
  const traces = config.text("tracing.otlp_endpoint");
  if (config.bool("tracing.enabled") && traces !== "" && !/^https?:\/\/[^/]/.test(traces)) {
    problems.push(
      "tracing.otlp_endpoint is not a URL, want one such as http://collector:4318/v1/traces",
    );
  }
  return problems;
}

const KV_STORES = ["consul", "etcd", "inmemory", "memberlist", "multi"];

function indexShardProblems(config: Config): string[] {
  const problems: string[] = [];
  const shards = config.number("ingester.index_shards");
  const stores = config.items("schema_config.configs").map(({ store }) => store);
  if (stores.includes("tsdb") && shards > 0 && !Number.isInteger(Math.log2(shards))) {
    problems.push(
      `Incompatible inverted index shard factor on ingester: It must be a power of two, got ${shards}`,
    );
  }
  config.items("schema_config.configs").forEach(({ store, row_shards: rows }, index) => {
    if (store === "tsdb" || typeof rows !== "number" || rows === 0 || shards % rows === 0) return;
    problems.push(
      `incompatible ingester index shards (${shards}) and period config row shard factor (${rows}) for period config at index (${index}). The ingester factor must be evenly divisible by all period config factors`,
    );
  });
  return problems;
}

function enumProblems(config: Config): string[] {
  const problems: string[] = [];
  const level = config.text("server.log_level");
  const format = config.text("server.log_format");
  if (!["debug", "info", "warn", "error"].includes(level)) {
    problems.push(`unrecognized log level ${quote(level)}`);
  }
  if (!["logfmt", "json"].includes(format))
    problems.push(`unrecognized log format ${quote(format)}`);
  for (const path of KEYS.keys()) {
    if (!path.endsWith("kvstore.store")) continue;
    const store = config.text(path);
    if (!KV_STORES.includes(store)) problems.push(`invalid KV store type: ${store}`);
  }
  const mode = config.text("index_gateway.mode");
  if (mode !== "simple" && mode !== "ring") {
    problems.push(`mode ${mode} not supported. list of supported modes: simple (default), ring`);
  }
  return problems;
}

function targetProblems(config: Config): string[] {
  const problems: string[] = [];
  const targets = config
    .text("target")
    .split(",")
    .map((name) => name.trim());
  if (targets.includes("backend") && config.bool("legacy_read_target")) {
    problems.push("invalid target, cannot run backend target with legacy read mode");
  }
  if (
    targets.includes("overrides-exporter") &&
    config.text("runtime_config.file") === "" &&
    config.text("limits_config.per_tenant_override_config") === ""
  ) {
    problems.push(
      "overrides-exporter has been enabled, but no runtime configuration file was configured",
    );
  }
  return problems;
}

// Rejects out-of-range numbers that would make a component stall or spin without a visible cause.

interface AllowedRange {
  /** The bounds are written in flag syntax. */
  readonly min: string;
  readonly max?: string;
}

const PORT: AllowedRange = { min: "0", max: "65535" };
const AT_LEAST_ONE: AllowedRange = { min: "1" };
/** For the interval of a periodic task. */
const POSITIVE_INTERVAL: AllowedRange = { min: "1ms" };
/** For durations that may be 0. */
const NOT_NEGATIVE: AllowedRange = { min: "0s" };

const BOUNDS: Readonly<Record<string, AllowedRange>> = {
  "server.http_listen_port": PORT,
  "internal_server.http_listen_port": PORT,
  "server.grpc_listen_port": PORT,
  "server.graceful_shutdown_timeout": NOT_NEGATIVE,
  "server.http_server_read_timeout": NOT_NEGATIVE,
  "server.http_server_write_timeout": NOT_NEGATIVE,
  "server.http_server_idle_timeout": NOT_NEGATIVE,
  shutdown_delay: NOT_NEGATIVE,
  "ingester.concurrent_flushes": AT_LEAST_ONE,
  "ingester.flush_check_period": POSITIVE_INTERVAL,
  "ingester.chunk_block_size": AT_LEAST_ONE,
  "ingester.chunk_target_size": { min: "0" },
  "ingester.max_chunk_age": NOT_NEGATIVE,
  "ingester.chunk_idle_period": NOT_NEGATIVE,
  "ingester.chunk_retain_period": NOT_NEGATIVE,
  "compactor.compaction_interval": POSITIVE_INTERVAL,
  "compactor.retention_delete_delay": NOT_NEGATIVE,
  "compactor.retention_delete_worker_count": AT_LEAST_ONE,
  "compactor.delete_request_cancel_period": NOT_NEGATIVE,
  "compactor.delete_batch_size": AT_LEAST_ONE,
  "compactor.skip_latest_n_tables": { min: "0" },
  "storage_config.max_bytes_in_flight": AT_LEAST_ONE,
  "storage_config.max_parallel_get_chunk": AT_LEAST_ONE,
  "querier.tail_max_duration": NOT_NEGATIVE,
};

function numberProblems(config: Config): readonly string[] {
  const problems: string[] = [];
  for (const [path, bounds] of Object.entries(BOUNDS)) {
    const text = checkRange(KEYS.get(path)!, config, bounds);
    if (text !== undefined) problems.push(text);
  }
  for (const { path, type } of KEYS.values()) {
    if (type !== "float" || !Number.isNaN(config.value(path))) continue;
    problems.push(`${path} is .nan, want a number`);
  }
  return problems;
}

function checkRange(
  { path, type }: Key,
  config: Config,
  { min, max }: AllowedRange,
): string | undefined {
  const scalar = SCALARS[type as keyof typeof SCALARS];
  const value = config.value(path);
  if (value === undefined) return undefined;
  const isTooLow = value < scalar.parseFlag(min);
  const isTooHigh = max !== undefined && value > scalar.parseFlag(max);
  if (!isTooLow && !isTooHigh) return undefined;
  const want = max === undefined ? `at least ${min}` : `${min} to ${max}`;
  return `${path} is ${scalar.print(value)}, want ${want}`;
}

// Validates `schema_config`.

const MIN_SCHEMA_VERSION = 9;
const MAX_SCHEMA_VERSION = 13;

/** Returns the index of the last `schema_config` period that has begun, or -1. */
export function activePeriod(periods: readonly Item[], nowMs: number | undefined): number {
  return periods.findLastIndex((period) => nowMs === undefined || fromMs(period) <= nowMs);
}

function schemaProblems(config: Config, nowMs: number | undefined): readonly string[] {
  const periods = config.items("schema_config.configs");
  if (periods.length === 0) return ["must specify at least one schema configuration"];
  const active = activePeriod(periods, nowMs);
  return periods.flatMap((period, index) => [
    ...versionProblems(period),
    ...tableProblems(period, { active: index === active, upcoming: index > active }),
    ...indexPrefixProblems(period),
    ...(index > 0 && fromMs(period) <= fromMs(periods[index - 1]!)
      ? ["from time in schemas must be distinct and in increasing order"]
      : []),
  ]);
}

function versionProblems({ schema, row_shards: rowShards }: Item): string[] {
  const text = String(schema);
  const digits = text.startsWith("v") ? text.slice(1) : text;
  if (!/^[-+]?\d+$/.test(digits)) {
    const shown = quote(text.startsWith("v") ? digits : text);
    return [`invalid schema version: strconv.Atoi: parsing ${shown}: invalid syntax`];
  }
  const version = Number(digits);
  if (text === "v14")
    return ["invalid schema version: v14 is not supported, lokits reads and writes v9 to v13"];
  if (!text.startsWith("v") || version < MIN_SCHEMA_VERSION || version > MAX_SCHEMA_VERSION)
    return ["invalid schema version"];
  // Row shards exist since schema v10.
  if (version > MIN_SCHEMA_VERSION && rowShards === 0) {
    return [`must have row_shards > 0 (current: 0) for schema (${text})`];
  }
  return [];
}

function tableProblems(
  period: Item,
  { active, upcoming }: { active: boolean; upcoming: boolean },
): string[] {
  const lengthMs = Number((period["index.period"] as bigint | undefined) ?? 0n) / 1e6;
  if (period["store"] === "tsdb") {
    return lengthMs === DAY_MS
      ? []
      : ["tsdb must always have periodic config for index set to 24h"];
  }
  if (period["store"] === "boltdb-shipper" && lengthMs !== DAY_MS) {
    if (active) {
      return [
        "boltdb-shipper works best with 24h periodic index config. Either add a new config with future date set to 24h to retain the existing index or change the existing config to use 24h period",
      ];
    }
    if (upcoming) {
      return [
        "boltdb-shipper with future date must always have periodic config for index set to 24h",
      ];
    }
  }
  return lengthMs % DAY_MS === 0
    ? []
    : ["the table period must be a multiple of 24h (1h for schema v1)"];
}

/** The prefix and the table number together must fit in a directory name. */
const MAX_PREFIX_LENGTH = 200;

/**
 * Rejects index prefixes that an object store would normalize, because queries could then not find
 * the flushed data.
 */
function indexPrefixProblems(period: Item): string[] {
  const path = String(period["index.path_prefix"] ?? "");
  const prefix = String(period["index.prefix"]);
  const problems: string[] = [];
  if (path !== "" && !(path.endsWith("/") && isNormalizedPath(path))) {
    problems.push(`index path_prefix is ${quote(path)}, want a folder such as "index/"`);
  }
  if (!isNormalizedPath(prefix) || prefix.length > MAX_PREFIX_LENGTH) {
    problems.push(
      `index prefix is ${quote(prefix)}, want the beginning of a name such as "index_"`,
    );
  }
  return problems;
}

/** A normalized path has no leading slash, backslash or NUL, and no folder named "", "." or "..". */
function isNormalizedPath(path: string): boolean {
  return !/^\/|\\|(^|\/)(\.{0,2})\/|\0/.test(path);
}

function fromMs({ from }: Item): number {
  return typeof from === "string" ? dayMs(from) : 0;
}

// Validates `storage_config` and the caches.

function storageProblems(config: Config): readonly string[] {
  return [
    ...s3Problems(config).map(
      (text) => `invalid AWS Storage config: invalid S3 Storage config: ${text}`,
    ),
    ...sharedStorePrefixProblems(config, "tsdb_shipper").map(
      (text) => `invalid tsdb config: ${text}`,
    ),
    ...sharedStorePrefixProblems(config, "boltdb_shipper").map(
      (text) => `invalid boltdb-shipper config: ${text}`,
    ),
    ...namedStoreProblems(config),
    ...objectStoreProblems(config),
    ...cacheProblems(config),
    ...lookBackProblems(config),
  ];
}

function s3Problems(config: Config): string[] {
  const problems: string[] = [];
  const version = config.text("storage_config.aws.signature_version");
  if (version !== "v4" && version !== "v2") problems.push("unsupported signature version");
  const storageClass = config.text("storage_config.aws.storage_class");
  if (!S3_STORAGE_CLASSES.includes(storageClass)) {
    problems.push(
      `unsupported S3 storage class: ${storageClass}. Supported values: ${S3_STORAGE_CLASSES.join(", ")}`,
    );
  }
  return problems;
}

function sharedStorePrefixProblems(config: Config, shipper: string): string[] {
  const prefix = config.text(`storage_config.${shipper}.shared_store_key_prefix`);
  const problems: string[] = [];
  if (prefix.includes("\\")) problems.push("only have '/' as a path separator");
  if (prefix.startsWith("/")) problems.push("never start with a path separator i.e '/'");
  if (prefix !== "" && !prefix.endsWith("/")) problems.push("end with a path separator i.e '/'");
  if (/(^|\/)\.{1,2}\/|\/\//.test(prefix)) problems.push("name folders, not '.', '..' or nothing");
  return problems.map((text) => `shared store key prefix should ${text}`);
}

function namedStoreProblems(config: Config): string[] {
  const problems: string[] = [];
  const owners = new Map<string, string>();
  for (const path of KEYS.keys()) {
    const type = /^storage_config\.named_stores\.(\w+)$/.exec(path)?.[1];
    if (type === undefined) continue;
    for (const name of Object.keys((config.value(path) ?? {}) as Item)) {
      const owner = owners.get(name);
      if (OBJECT_STORES.includes(name)) {
        problems.push(
          `named store "${name}" should not match with the name of a predefined storage type`,
        );
      } else if (owner !== undefined) {
        problems.push(`named store "${name}" is already defined under ${owner}`);
      }
      owners.set(name, type);
    }
  }
  return problems;
}

function cacheProblems(config: Config): string[] {
  const problems: string[] = [];
  for (const path of KEYS.keys()) {
    if (!path.endsWith(".memcached_client.host")) continue;
    const cache = path.slice(0, -".memcached_client.host".length);
    const memcached =
      config.text(path) !== "" || config.text(`${cache}.memcached_client.addresses`) !== "";
    const redis = (config.value(`${cache}.redis`) as Item | undefined)?.["endpoint"] ?? "";
    if (memcached && redis !== "") {
      problems.push("use of multiple cache storage systems is not supported");
    }
  }
  return problems;
}

function lookBackProblems(config: Config): string[] {
  const onDisk = config
    .items("schema_config.configs")
    .every(({ object_store: store }) => store === "filesystem");
  return config.ms("ingester.query_store_max_look_back_period") !== 0 && !onDisk
    ? [
        "it is an error to specify a non zero `query_store_max_look_back_period` value when using any object store other than `filesystem`",
      ]
    : [];
}
