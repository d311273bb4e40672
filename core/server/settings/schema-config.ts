/** Reads `schema_config`: the schema that is written by, and what of it cannot be read or written. */
import type { Config } from "../../config/config.ts";
import { dayMs } from "../../config/day.ts";
import type { Item } from "../../config/value.ts";
import {
  DAY_MS,
  isBolt,
  periodAt,
  type Schema,
  type SchemaPeriod,
  type SchemaVersion,
} from "../../model/schema.ts";
import {
  isRead,
  type UnreadPeriod,
  unreadPeriods,
  writtenSchema,
} from "../../storage/store/index/unread-periods.ts";

export function schemaOf(config: Config): Schema {
  return writtenSchema(configured(config));
}

export function unreadOf(config: Config): readonly UnreadPeriod[] {
  return unreadPeriods(configured(config));
}

function configured(config: Config): Schema {
  return config.items("schema_config.configs").map((period): SchemaPeriod => {
    return {
      fromMs: dayMs(String(period["from"] ?? "1970-01-01")),
      schema: period["schema"] as SchemaVersion,
      store: String(period["store"]),
      objectStore: String(period["object_store"]),
      indexPrefix: tableNameOf(period).prefix,
      tableMs: Number(period["index.period"]) / 1e6,
      ...(period["store"] === "boltdb-shipper" && { rowShards: Number(period["row_shards"]) }),
    };
  });
}

/** `team/index_` are tables `index_…` in a folder `team/`: tables are listed by folders. */
export function tableNameOf(period: Item): { folders: string; prefix: string } {
  const text = String(period["index.prefix"]);
  const at = text.lastIndexOf("/") + 1;
  return { folders: text.slice(0, at), prefix: text.slice(at) };
}

/** Types of index that Loki has or had. */
const OLDER_STORES = [
  ...["boltdb-shipper", "boltdb", "aws", "aws-dynamo", "bigtable", "bigtable-hashed"],
  ...["gcp", "gcp-columnkey", "cassandra", "grpc-store"],
];

/** Why this schema cannot be written by at this moment, with the way out. */
export function writtenProblem(config: Config, nowMs: number): string | undefined {
  const schema = configured(config);
  const stranger = schema.find((period) => !isRead(period) && !OLDER_STORES.includes(period.store));
  if (stranger !== undefined) {
    return `Unrecognized storage client ${stranger.store}, choose one of: boltdb-shipper, tsdb`;
  }
  const active = periodAt(schema, nowMs);
  if (active === undefined || isRead(active)) return undefined;
  const item = config.items("schema_config.configs")[schema.indexOf(active)]!;
  return `not implemented yet: index store ${active.store}, which is written to now; ${wayOut(schema, { active, item, nowMs })}`;
}

/** How to move on from an older index that is written to: a period from tomorrow on, for the tables of today stay as they are. */
export function moveAdvice(config: Config, nowMs: number): string | undefined {
  const schema = configured(config);
  const active = periodAt(schema, nowMs);
  if (!isBolt(active) || schema.some(({ fromMs }) => fromMs > nowMs)) return undefined;
  const item = config.items("schema_config.configs")[schema.indexOf(active!)]!;
  const period = periodText({
    from: dayOf(nowMs + DAY_MS),
    objectStore: active!.objectStore,
    schema: "v13",
    prefix: String(item["index.prefix"]),
  });
  return `the index is written as boltdb-shipper, which knows no sizes and no structured metadata; to move on add this period at the end of schema_config.configs: - ${period}`;
}

/** Today is the first day that lokits can write; what Loki wrote of it before stays in the old table. */
function wayOut(
  schema: Schema,
  { active, item, nowMs }: { active: SchemaPeriod; item: Item; nowMs: number },
): string {
  const today = dayOf(nowMs);
  const next = schema.find((period) => period.fromMs > nowMs);
  if (next !== undefined && isRead(next)) {
    return `the period from ${dayOf(next.fromMs)} on is tsdb: start lokits then, or set its date to ${today}`;
  }
  if (dayOf(active.fromMs) === today)
    return "its period begins today: make it tsdb with schema v13";
  const { objectStore } = active;
  const prefix = `${item["index.prefix"]}tsdb_`;
  const period = periodText({ from: today, objectStore, schema: "v13", prefix });
  return `add this period at the end of schema_config.configs: - ${period}`;
}

/** What a configuration says of its index once the older ones were rewritten as tsdb, as YAML. */
export function migratedConfig(config: Config): string {
  const periods = config.items("schema_config.configs").map((item) => {
    const schema = item["schema"] as SchemaVersion;
    const store = String(item["store"]);
    return `    - ${periodText({
      from: String(item["from"]),
      store: store.startsWith("boltdb") ? "tsdb" : store,
      objectStore: String(item["object_store"]),
      // Their chunks are called alike.
      schema: schema === "v9" || schema === "v10" ? "v11" : schema,
      prefix: String(item["index.prefix"]),
      path: String(item["index.path_prefix"] ?? ""),
    })}`;
  });
  const shipper = ["shared_store", "shared_store_key_prefix"].flatMap((name) => {
    const path = `storage_config.boltdb_shipper.${name}`;
    return config.isDefault(path) ? [] : [`${name}: ${config.text(path)}`];
  });
  return [
    "schema_config:",
    "  configs:",
    ...periods,
    ...(shipper.length > 0 ? [`storage_config: {tsdb_shipper: {${shipper.join(", ")}}}`] : []),
  ].join("\n");
}

/** A period as it stands in a configuration, of tsdb when nothing else is said. */
function periodText(period: {
  readonly from: string;
  readonly store?: string;
  readonly objectStore: string;
  readonly schema: SchemaVersion;
  readonly prefix: string;
  /** The folder of tables, where it is another than Loki's. */
  readonly path?: string;
}): string {
  const { from, store = "tsdb", objectStore, schema, prefix, path = "" } = period;
  const folder = path === "" || path === "index/" ? "" : `path_prefix: ${path}, `;
  const index = `{prefix: ${prefix}, ${folder}period: 24h}`;
  return `{from: ${from}, store: ${store}, object_store: ${objectStore}, schema: ${schema}, index: ${index}}`;
}

function dayOf(ms: number): string {
  return new Date(Math.floor(ms / DAY_MS) * DAY_MS).toISOString().slice(0, 10);
}
