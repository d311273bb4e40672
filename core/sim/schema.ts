import { DAY_MS, type Schema } from "../model/schema.ts";

/**
 * A storage schema for tests with an in-memory object store: one TSDB period that covers all time.
 */
export const SIM_SCHEMA: Schema = [
  {
    fromMs: 0,
    schema: "v13",
    store: "tsdb",
    objectStore: "memory",
    indexPrefix: "index_",
    tableMs: DAY_MS,
  },
];
