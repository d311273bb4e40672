/** `schema_config`: the periods, each an item of `configs`. */
import { type KeyDefinition, setting } from "../key-definition.ts";

export const PERIOD: readonly KeyDefinition[] = [
  setting("from", "day", undefined, "", { description: "First day of the period, in UTC" }),
  setting("store", "string", "", "", { description: "Index type: `tsdb` or `boltdb-shipper`" }),
  setting("object_store", "string", "", "", {
    description:
      "Store of the period's chunks: a type such as `s3` or `filesystem`, or a named store",
  }),
  setting("schema", "string", "", "", {
    description: "Schema version, `v9` to `v13`. Structured metadata needs `v13`",
  }),
  setting("index.prefix", "string", "", "", { description: "Prefix of index table names" }),
  setting("index.period", "span", undefined, "", {
    description: "Time covered by one index table; use `24h`",
  }),
  setting("index.tags", "free", undefined, "", {
    description: "Accepted for periods of Loki's table databases; object stores do not use it",
  }),
  setting("chunks.prefix", "string", "", "", {
    description: "Accepted for periods of Loki's table databases; object stores do not use it",
  }),
  setting("chunks.period", "span", undefined, "", {
    description: "Accepted for periods of Loki's table databases; object stores do not use it",
  }),
  setting("chunks.tags", "free", undefined, "", {
    description: "Accepted for periods of Loki's table databases; object stores do not use it",
  }),
  setting("row_shards", "int", "16", "", {
    description: "Number of row shards in a boltdb-shipper index",
  }),
  setting("index.path_prefix", "string", "index/", "", {
    description: "Prefix of index files in the store",
    added: true,
  }),
];
