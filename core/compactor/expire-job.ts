/** What expire.ts is given for the index of one tenant in one table, and what it answers. */
import type { Cutoffs } from "../deletes/cutoffs.ts";
import type { IndexReader } from "../index/reader.ts";
import type { Table } from "../index/table.ts";
import type { Schema } from "../model/schema.ts";
import type { Tenant } from "../model/tenant.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { DeleteRun } from "./delete-run.ts";
import type { IndexParts } from "./index-set.ts";
import type { Losses } from "./losses.ts";
import type { Marker } from "./marks.ts";

export interface ExpireParts extends IndexParts {
  readonly schema: Schema;
  readonly chunks: ChunkStore;
  readonly marker: Marker;
  readonly losses: Losses;
  readonly deletes?: DeleteRun;
  /** Asked at every series: throws when the table has taken too long. */
  readonly checkTime?: () => void;
  /** Looks and counts, and leaves the store as it is. */
  readonly dryRun?: boolean;
}

export interface TenantTable {
  readonly table: Table;
  readonly tenant: Tenant;
  readonly cutoffs: Cutoffs;
  /** What would go by rules that wait to be confirmed, and is only counted. */
  readonly withheld?: { readonly cutoffs: Cutoffs; readonly losses: Losses };
  /** The files that `reader` is of, to be replaced. */
  readonly own: readonly string[];
  readonly reader: IndexReader;
}

/** What happened to the index: `none` when every chunk stays. */
export interface Expired {
  readonly action: "none" | "modified" | "deleted";
  /** Chunks that the index does not name any more. */
  readonly dropped: number;
  /** First moment of what stays, Unix milliseconds; Infinity when nothing does. */
  readonly oldestMs: number;
}
