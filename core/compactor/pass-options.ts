/** What one run of the compactor is given. */

import type { LimitsOf } from "../model/limits.ts";
import type { Schema } from "../model/schema.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { DeleteRequests } from "../ports/delete-requests.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { ObjectStore } from "../ports/object-store.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { SegmentCatalog } from "../store/segments/catalog.ts";
import type { SegmentWriter } from "../store/segments/writer.ts";
import type { DeleteSettings, FlushBarrier } from "./delete-run.ts";
import type { JoinOptions, JoinSettings } from "./join.ts";
import type { PackSettings } from "./pack.ts";
import type { RetentionOptions, RetentionSettings } from "./retention-options.ts";
import type { OnTable, TableChoice } from "./run.ts";

/** One of the stores of a schema. Two may share their objects and keep their tables in different folders. */
export interface Site {
  /** Where the index lies: with the chunks, or in a store of its own. */
  readonly store: ObjectStore;
  readonly prefix: string;
  readonly objects: ObjectStore;
  readonly chunks: ChunkStore;
  readonly segments?: SegmentCatalog;
  /** Without it index segments are removed when they must be, and none are built. */
  readonly segmentWriter?: SegmentWriter | undefined;
}

export interface PassOptions {
  /** At least one; that of the oldest period first. */
  readonly sites: readonly Site[];
  readonly schema: Schema;
  readonly codecs: Codecs;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly meter: Meter;
  readonly tenantLimits: LimitsOf;
  readonly choice: TableChoice;
  readonly retention: RetentionSettings;
  readonly sweeping: { readonly delayMs: number; readonly workers: number };
  readonly joining?: JoinSettings;
  readonly onJoined?: NonNullable<JoinOptions["onJoined"]>;
  readonly packing?: PackSettings;
  /** With false, index segments are only removed. */
  readonly buildsSegments?: boolean;
  readonly deletes?: {
    readonly requests: DeleteRequests;
    readonly settings: DeleteSettings;
    readonly barrier?: FlushBarrier;
  };
  readonly search?: ByteSearch;
  /** Says what would be done and changes nothing. */
  readonly dryRun?: boolean;
  readonly preview?: RetentionOptions["preview"];
  /** Reads index files too that need no merging, to know that they are sound. */
  readonly provesAll?: boolean;
  readonly onTable?: OnTable;
  /** Told of tables that had files to merge, and of the place of their site in the list. */
  readonly onMerged?: (site: number, table: string) => void;
  readonly signal?: AbortSignal;
}
