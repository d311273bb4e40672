/** What retention is told, and what it works with. */
import type { LimitsOf } from "../model/limits.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Random } from "../ports/clock.ts";
import type { Meter } from "../ports/meter.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { DeleteRun } from "./delete-run.ts";
import type { Losses } from "./losses.ts";
import type { CompactOptions } from "./run.ts";

export interface RetentionSettings {
  /** Whether the periods of limits are kept to. */
  readonly enabled: boolean;
  /** The most that the bucket may weigh, bytes; 0 for no limit. */
  readonly sizeBytes: number;
  /** Rules that keep less than those before are taken without a question. */
  readonly confirmed: boolean;
  /** How long one table may take; 0 for no limit. */
  readonly tableTimeoutMs: number;
}

export interface RetentionOptions extends CompactOptions {
  /** Where chunks lie, and what the compactor keeps for itself. */
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly tenantLimits: LimitsOf;
  readonly random: Random;
  readonly meter: Meter;
  readonly retention: RetentionSettings;
  /** Requests that are under way; finished by whoever knows that every bucket was gone through. */
  readonly deletes?: DeleteRun;
  /** Of a dry run: it looks at one tenant, as if it were so much later. */
  readonly preview?: { readonly tenant: Tenant; readonly aheadMs: number } | undefined;
  /** Counts what goes, and what would if rules were confirmed. */
  readonly losses: Losses;
  readonly withheld: Losses;
}
