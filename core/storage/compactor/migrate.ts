/**
 * Writes a copy of a store (see store-copy.ts) with a new index, optionally changing the encoding,
 * schema, tenant names or time range. The unit of work is one tenant in one table: its chunks are
 * uploaded first, then its index file. An interrupted unit is safe to repeat, because chunk keys are
 * deterministic and duplicate index entries are merged.
 *
 * The lines of the listed delete requests are left out. Only hand-over.ts copies requests.
 */

import { bytesEqual } from "../../lib/bytes/equal.ts";
import { labelsEqual } from "../../lib/labels/labels.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import { getChunkFormat, periodAt } from "../../model/schema.ts";
import { literalTenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { Encoding } from "../../ports/codecs.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { type DeleteFilter, filtersByTenant } from "../deletes/filter.ts";
import {
  type MigrateTarget,
  type WrittenChunk,
  writeTargetIndex,
} from "../repair/migrate-target.ts";
import { openChunk } from "../repair/open-chunk.ts";
import { reencode } from "../repair/reencode.ts";
import { ChunkRefTable } from "../repair/ref-table.ts";
import { prepareStrayChunk } from "../repair/stray-chunk.ts";
import { appliesToMark } from "./evidence.ts";
import { findForeignIndex } from "./foreign-index.ts";
import { DEFAULTS_KEY, RETENTION_POLICY_KEY } from "./keys.ts";
import { findTakeoverMs } from "./loki-takeover.ts";
import { formatChunkName, type StoredMark } from "./marks.ts";
import {
  type CopyOptions,
  type CopyWriter,
  NO_SIZE,
  namesIn,
  type SourceChunk,
  type SourceTable,
  StoreCopy,
} from "./store-copy.ts";

export interface MigrateOptions extends CopyOptions {
  readonly target: MigrateTarget;
  /** Returns the pending and processed requests to apply. It is called at the start and the end. */
  readonly listDeletes: () => Promise<readonly DeleteRequest[]>;
  /** Set if unindexed chunks may belong to another installation. */
  readonly ignoresOrphans?: boolean;
  /** Makes shorter retention need confirmation in the target, as it does in the source. */
  readonly copiesPolicy?: boolean;
  readonly copiesRules?: boolean;
  /** Maps source to target tenants and skips the rest. Undefined copies all tenants unchanged. */
  readonly tenants?: ReadonlyMap<string, string> | undefined;
  /** Unix nanoseconds, the end exclusive. */
  readonly from: bigint;
  readonly to: bigint;
  /** Undefined keeps each chunk's encoding. */
  readonly encoding?: Encoding | undefined;
  readonly onChunk?: (bytes: number, total: number) => void;
  readonly onTable?: (table: string, tenant: string, lines: number) => Promise<void> | void;
  readonly state?: MigrateState | undefined;
  readonly onState?: (state: MigrateState) => Promise<void> | void;
}

export interface MigrateCounts {
  chunks: number;
  /** How many of them were in no index of the source. */
  unindexed: number;
  /** The selected lines according to the source's index, or to the chunk where that cannot tell. */
  linesExpected: number;
  /** The numbers of selected lines read, left out for delete requests, and written. */
  linesIn: number;
  linesDeleted: number;
  linesOut: number;
  /** The number of lines in the new index files, as read back from the target. */
  linesNamed: number;
  /** Chunks and index files that were missing or damaged, wholly or in part. */
  damaged: number;
}

/** A checkpoint from which a run can resume. */
export interface MigrateState {
  /** The completed units of work, as `<table>/<tenant>` in the source bucket. */
  readonly done: readonly string[];
  /** The sum of the chunks' checksums in each of them. A unit that has changed is copied again. */
  readonly digests?: readonly number[];
  /** The delete requests at the start, as `<tenant>/<id>`. */
  readonly requests?: readonly string[];
  readonly counts: MigrateCounts;
}

export interface MigrateReport extends Readonly<MigrateCounts> {
  readonly complete: boolean;
  /** Unindexed chunks that were left out, as a pass leaves them alone. */
  readonly skipped: number;
  /** Whether the run finished, the counts agree, and no delete request came or went meanwhile. */
  readonly isWhole: boolean;
}

const RULE_KEY = /^rules\/([^/]+)\/[\w=-]+\/[\w=-]+$/;

export const ZERO_COUNTS: Readonly<MigrateCounts> = {
  chunks: 0,
  unindexed: 0,
  linesExpected: 0,
  linesIn: 0,
  linesDeleted: 0,
  linesOut: 0,
  linesNamed: 0,
  damaged: 0,
};

export async function migrateBucket(options: MigrateOptions): Promise<MigrateReport> {
  return await new Migration(options, await listSelectedDeletes(options)).run();
}

/** The chunks of one tenant that await their index. */
interface Unit {
  readonly written: WrittenChunk[];
  readonly counts: MigrateCounts;
}

type Filters = ReadonlyMap<string, DeleteFilter>;

class Migration implements CopyWriter {
  readonly #options: MigrateOptions;
  readonly #copy: StoreCopy;
  readonly #requests: readonly DeleteRequest[];
  readonly #requestsAtStart: readonly string[];
  readonly #filters = new Map<string, Filters>();
  readonly #done: Map<string, number>;
  readonly #counts: MigrateCounts;
  readonly #copied = new ChunkRefTable();
  readonly #units = new Map<string, Unit>();
  #oldestOrphanMs: number | undefined;
  #skipped = 0;
  #hasRuleConflict = false;

  constructor(options: MigrateOptions, requests: readonly DeleteRequest[]) {
    // Without digests, a checkpoint does not show that its units are complete.
    const state = options.state?.digests && options.state;
    this.#options = options;
    this.#copy = new StoreCopy(options, this);
    this.#requests = requests;
    this.#requestsAtStart = state?.requests ?? nameRequests(requests);
    this.#done = new Map(state?.done.map((unit, index) => [unit, state.digests![index]!]));
    this.#counts = { ...ZERO_COUNTS, ...state?.counts };
  }

  async run(): Promise<MigrateReport> {
    const summarize = () => ({ ...this.#totals(), skipped: this.#skipped });
    for (const [tenant, { problems }] of this.#getFilters("pending", isPending))
      if (problems.length > 0)
        throw new Corrupt(`a delete request of ${tenant} cannot be applied: ${problems[0]}`);
    try {
      await this.#copy.checkSource();
      await this.#copy.copyData();
      await this.#copy.copyIdentity();
    } catch (error) {
      if (!this.#options.signal?.aborted) throw error;
      return { complete: false, ...summarize(), isWhole: false };
    }
    const { linesExpected, linesIn, linesOut, linesNamed } = this.#counts;
    const isWhole =
      (await this.#checkRequests()) &&
      !this.#hasRuleConflict &&
      linesIn === linesExpected &&
      linesNamed === linesOut;
    return { complete: true, ...summarize(), isWhole };
  }

  selectsObject(key: string): boolean {
    const { copiesPolicy = false, copiesRules = false, tenants } = this.#options;
    const tenant = RULE_KEY.exec(key)?.[1];
    // A stored group names its tenant, so it cannot follow a change of the name.
    if (tenant !== undefined) return copiesRules && (!tenants || tenants.get(tenant) === tenant);
    return copiesPolicy && (key === RETENTION_POLICY_KEY || key === DEFAULTS_KEY);
  }

  selectsChunk(name: ChunkName): boolean {
    return isSelected(name, this.#options);
  }

  async selectsOrphan(modifiedMs: number, isClaimed: boolean): Promise<boolean> {
    const options = this.#options;
    this.#oldestOrphanMs ??=
      options.ignoresOrphans || (await findForeignIndex(options)) !== undefined
        ? Infinity
        : await findTakeoverMs({ ...options, dryRun: true });
    // An unclaimed chunk may be another program's. If it is ours, its lines are indexed or in a WAL.
    const isOwn = modifiedMs >= this.#oldestOrphanMs && isClaimed;
    if (!isOwn) this.#skipped++;
    return isOwn;
  }

  beginTable(table: SourceTable): (name: ChunkName) => boolean {
    const unfinished = this.#listUnfinished(table);
    for (const name of namesIn(table.chunks))
      if (!unfinished.has(name.tenant)) this.#copied.add(name, NO_SIZE);
    return (name) => this.#copied.find(name) !== undefined;
  }

  async putObject(key: string, bytes: Uint8Array): Promise<void> {
    const { objects } = this.#options.target;
    const existing = await objects.get(key);
    if (existing === undefined) await objects.put(key, bytes);
    else if (RULE_KEY.test(key) && !bytesEqual(existing, bytes)) {
      this.#hasRuleConflict = true;
      const what =
        "the target has another version of this rule group; remove it there to copy this one";
      await this.#options.onFinding({ kind: "differs", key, what });
    }
  }

  /** Lines that an indexed chunk has despite a processed request were pushed again, and stay. */
  async putIndexed(chunk: SourceChunk, entries: number): Promise<void> {
    await this.#putChunk(chunk, entries, this.#getFilters("pending", isPending));
  }

  async finishTable(table: SourceTable): Promise<void> {
    const { onTable, onState, signal } = this.#options;
    for (const [tenant, digest] of this.#listUnfinished(table)) {
      signal?.throwIfAborted();
      const unit = await this.#indexUnit(tenant);
      this.#done.set(`${table.name}/${tenant}`, digest);
      await onState?.({
        done: [...this.#done.keys()],
        digests: [...this.#done.values()],
        requests: this.#requestsAtStart,
        counts: this.#totals(),
      });
      if (unit !== undefined) await onTable?.(table.name, tenant, unit.counts.linesOut);
    }
    // An earlier attempt may have copied chunks of a tenant that has since left the table.
    await this.finishUnindexed();
  }

  async putUnindexed(chunk: SourceChunk, mark: StoredMark | undefined): Promise<void> {
    if (this.#copied.find(chunk.name) !== undefined) return;
    const filters = mark
      ? this.#getFilters(`${mark.markedMs} ${mark.reason.kind}`, (request) =>
          appliesToMark(request, mark),
        )
      : this.#getFilters("all", () => true);
    if (await this.#putChunk(chunk, 0, filters)) this.#counts.unindexed++;
  }

  async finishUnindexed(): Promise<void> {
    for (const tenant of this.#units.keys()) await this.#indexUnit(tenant);
  }

  /** Returns the digest of each tenant of a table that no earlier run has copied as it is now. */
  #listUnfinished({ name, chunks }: SourceTable): Map<string, number> {
    const digests = new Map<string, number>();
    for (const { tenant, checksum } of namesIn(chunks))
      digests.set(tenant, ((digests.get(tenant) ?? 0) + checksum) >>> 0);
    const unfinished = [...digests].filter(
      ([tenant, digest]) => this.#done.get(`${name}/${tenant}`) !== digest,
    );
    return new Map(unfinished.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  async #indexUnit(tenant: string): Promise<Unit | undefined> {
    const unit = this.#units.get(tenant);
    if (unit === undefined) return undefined;
    const { tenants, target } = this.#options;
    unit.counts.linesNamed = await writeTargetIndex(
      tenants?.get(tenant) ?? tenant,
      unit.written,
      this.#options,
    );
    await target.segmentWriter?.flush();
    for (const key of Object.keys(ZERO_COUNTS) as (keyof MigrateCounts)[])
      this.#counts[key] += unit.counts[key];
    this.#units.delete(tenant);
    return unit;
  }

  /** Returns whether a chunk was written. */
  async #putChunk(
    { name, bytes }: SourceChunk,
    entries: number,
    filters: Filters,
  ): Promise<boolean> {
    const { target, tenants, codecs, encoding, from, to, onChunk } = this.#options;
    const { written, counts } = this.#units.getOrInsertComputed(name.tenant, () => ({
      written: [],
      counts: { ...ZERO_COUNTS },
    }));
    const report = (what: string) => this.#copy.report("damaged", formatChunkName(name), what);
    const tenant = literalTenant(tenants?.get(name.tenant) ?? name.tenant);
    const isCounted = entries > 0 && name.fromMs > nsToMs(from) && name.throughMs < nsToMs(to);
    if (isCounted) counts.linesExpected += entries;
    this.#copied.add(name, NO_SIZE);
    onChunk?.(bytes.length, this.#copy.totalBytes);
    try {
      const chunk = await openChunk(bytes, codecs);
      if (chunk.tenant !== name.tenant || chunk.fingerprint !== name.fingerprint)
        throw new Corrupt(
          `object belongs to tenant ${chunk.tenant}, stream ${chunk.fingerprint.toString(16)}`,
        );
      const format = getChunkFormat(periodAt(target.schema, chunk.fromMs));
      const { object, ref, linesIn, blockErrors } = await reencode(
        { chunk, bytes, hasValidChecksum: chunk.checksum === name.checksum },
        { tenant, format, encoding, from, to },
        codecs,
      );
      if (blockErrors.length > 0)
        await report(`${blockErrors.length} blocks are left out: ${blockErrors[0]}`);
      if (object === undefined || ref === undefined) return false;
      const { entry, copy, deletedLines } = await prepareStrayChunk(
        { ...name, tenant, ...ref },
        object,
        {
          codecs,
          findDeletes: ({ labels }) => filters.get(name.tenant)?.forChunk(labels, ref),
        },
      );
      if (!isCounted) counts.linesExpected += linesIn;
      counts.linesIn += linesIn;
      counts.linesDeleted += deletedLines;
      if (entry === undefined) return false;
      const stored = copy ?? { ...entry, object };
      await target.chunks.put(stored);
      await target.segmentWriter?.add(stored);
      // The streams of a table have many chunks each, so they share their labels.
      const previous = written.at(-1)?.labels;
      written.push(
        previous && labelsEqual(previous, entry.labels) ? { ...entry, labels: previous } : entry,
      );
      counts.chunks++;
      counts.linesOut += entry.ref.entries;
      return true;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      await report(`left out: ${error.message}`);
      return false;
    }
  }

  #getFilters(name: string, applies: (request: DeleteRequest) => boolean): Filters {
    return this.#filters.getOrInsertComputed(name, () =>
      filtersByTenant(this.#requests.filter(applies)),
    );
  }

  /** Reports the requests that were made or cancelled since the start. Returns whether none was. */
  async #checkRequests(): Promise<boolean> {
    const before = new Set(this.#requestsAtStart);
    const now = new Set(nameRequests(await listSelectedDeletes(this.#options)));
    const changed = [...before, ...now].filter((name) => before.has(name) !== now.has(name));
    for (const key of changed) {
      const what = now.has(key)
        ? "this delete request was made during the copy; repeat it in the target"
        : "this delete request was cancelled during the copy; run the command again to copy its lines";
      await this.#options.onFinding({ kind: "differs", key, what });
    }
    return changed.length === 0;
  }

  #totals(): MigrateCounts {
    return { ...this.#counts, damaged: this.#counts.damaged + this.#copy.findings };
  }
}

function isSelected(
  { tenant, fromMs, throughMs }: Pick<ChunkName, "tenant" | "fromMs" | "throughMs">,
  { tenants, from, to }: MigrateOptions,
): boolean {
  return (tenants?.has(tenant) ?? true) && throughMs >= nsToMs(from) && fromMs <= nsToMs(to - 1n);
}

async function listSelectedDeletes(options: MigrateOptions): Promise<DeleteRequest[]> {
  return (await options.listDeletes()).filter(({ tenant, startMs, endMs }) =>
    isSelected({ tenant, fromMs: startMs, throughMs: endMs }, options),
  );
}

function isPending({ status }: DeleteRequest): boolean {
  return status === "received";
}

function nameRequests(requests: readonly DeleteRequest[]): string[] {
  return [...new Set(requests.map(({ tenant, id }) => `${tenant}/${id}`))];
}
