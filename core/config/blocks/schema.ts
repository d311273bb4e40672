/**
 * Declares the settings of one item of `schema_config.configs`. Each item is a period: it says how
 * and where logs are stored from its start date until the next period begins.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const PERIOD: readonly KeyDefinition[] = [
  setting("from", "day", { description: "First day of the period, in UTC" }),
  setting("store", "string", {
    description: "Index type: `tsdb` or `boltdb-shipper`",
  }),
  setting("object_store", "string", {
    description:
      "Store of the period's chunks: a type such as `s3` or `filesystem`, or a named store",
  }),
  setting("schema", "string", {
    description: "Schema version, `v9` to `v13`. Structured metadata needs `v13`",
  }),
  setting("index.prefix", "string", { description: "Prefix of index table names" }),
  setting("index.period", "span", { description: "Time covered by one index table; use `24h`" }),
  setting("index.tags", "free", {
    description:
      "Only for Loki's legacy database stores, such as DynamoDB; object stores do not use it",
  }),
  setting("chunks.prefix", "string", {
    description:
      "Only for Loki's legacy database stores, such as DynamoDB; object stores do not use it",
  }),
  setting("chunks.period", "span", {
    description:
      "Only for Loki's legacy database stores, such as DynamoDB; object stores do not use it",
  }),
  setting("chunks.tags", "free", {
    description:
      "Only for Loki's legacy database stores, such as DynamoDB; object stores do not use it",
  }),
  setting("row_shards", "int", {
    default: "16",
    description: "Number of row shards in a boltdb-shipper index",
  }),
  setting("index.path_prefix", "string", {
    default: "index/",
    description: "Prefix of index files in the store",
    addedInLoki3: true,
  }),
];
