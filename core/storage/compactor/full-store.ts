/**
 * Lets the compactor work in a full store. Freeing space takes writes: a lease term, marks and new
 * index files. When one of them does not fit, objects are deleted one at a time until it does:
 *
 * 1. Superseded lease terms.
 * 2. Before the lease is held, the chunks that a sweep would delete. Acquisition is retried before
 *    each deletion and stops if another process holds the lease, so no compactor is running.
 * 3. With retention, index segments, oldest first. Queries read the chunks instead.
 * 4. With retention, the oldest chunks that have expired under the confirmed policy. These skip
 *    their deletion delay, and the pass then drops them from the index.
 */
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import type { ChunkName } from "../chunk/keys.ts";
import { type Cutoffs, withMinimumCutoff } from "../deletes/retention-cutoffs.ts";
import { overrideStore } from "../store/objects/override.ts";
import { listSegments, removeSegment } from "../store/segments/files.ts";
import { SEGMENTS_PREFIX } from "../store/segments/keys.ts";
import type { IndexReader } from "../tsdb/reader.ts";
import { isIndexKey, TENANT_LABEL, tenantMatcher, withoutTenant } from "../tsdb/table.ts";
import { type IndexLocation, listSchemaTables } from "./compact-table.ts";
import { listTable, withIndex } from "./index-io.ts";
import { toChunkLocation } from "./index-lookup.ts";
import { STATE_PREFIX } from "./keys.ts";
import { Lease, type LeaseHolder } from "./lease.ts";
import { type LeaseDeps, listObsoleteTerms, TERM_MS } from "./lease-terms.ts";
import { createSweepOptions, type PassOptions } from "./pass.ts";
import { planRetention } from "./retention-policy.ts";
import { computeSizeCutoff } from "./retention-size.ts";
import { isStoreFull } from "./spare-space.ts";
import { deleteChunk, dueChunks, type SweepOptions } from "./sweep.ts";

/** Yields one function for each object that may go. Calling the function deletes the object. */
type Deletions = AsyncGenerator<() => Promise<void>>;

/**
 * A write may cost this many segments and expired chunks, and one more for each of its kilobytes.
 * Beyond that, deleting frees nothing, as on a disk with snapshots.
 */
const MAX_DELETIONS_PER_WRITE = 256;

/** Makes room in one store, for the duration of one lease. */
export class SpaceReclaimer {
  deletedObjects = 0;
  readonly #sweepOptions: SweepOptions;
  readonly #expendable: Deletions;

  constructor(indexLocation: IndexLocation, options: PassOptions) {
    this.#sweepOptions = createSweepOptions(indexLocation, options);
    this.#expendable = expendableObjects(this.#sweepOptions, options);
  }

  /** Returns the lease or its holder. Throws Unavailable if no room can be made for it. */
  async acquireLease(deps: LeaseDeps): Promise<Lease | LeaseHolder> {
    const acquire = () => Lease.acquire(deps, this.wrap(deps.store));
    try {
      return await this.#retry(acquire, this.#deletions(0, { sweeps: true }));
    } catch (error) {
      if (!isStoreFull(error)) throw error;
      throw new Unavailable(
        "store is full, and no space can be freed: add space, confirm a shorter retention period, or lower compactor.retention_delete_delay",
        { cause: error },
      );
    }
  }

  /** Returns a view of the store that makes room for index files and the compactor's state. */
  wrap(store: ObjectStore): ObjectStore {
    return overrideStore(store, {
      put: (key, bytes, options) => {
        const put = () => store.put(key, bytes, options);
        const isState = key.startsWith(STATE_PREFIX) && !key.startsWith(SEGMENTS_PREFIX);
        if (!isState && !isIndexKey(key)) return put();
        return this.#retry(put, this.#deletions(bytes.length, { sweeps: false }));
      },
    });
  }

  async #retry<T>(write: () => Promise<T>, deletions: Deletions): Promise<T> {
    try {
      for (;;) {
        try {
          return await write();
        } catch (error) {
          if (!isStoreFull(error)) throw error;
          const next = await deletions.next();
          if (next.done === true) throw error;
          await next.value().then(() => this.deletedObjects++, skipBadObject);
        }
      }
    } finally {
      // This releases the memory of the marks that the generator has read.
      await deletions.return(undefined);
    }
  }

  async *#deletions(wantedBytes: number, { sweeps }: { sweeps: boolean }): Deletions {
    const options = this.#sweepOptions;
    const { objects } = options;
    for (const key of await listObsoleteTerms(objects)) yield () => objects.delete(key);
    if (sweeps) {
      // Leave recent marks alone: they may come from a compactor whose lease has only just expired.
      const delayMs = Math.max(options.delayMs, 2 * TERM_MS);
      for await (const chunk of dueChunks({ ...options, delayMs }))
        yield () => deleteChunk(chunk, options);
    }
    for (let count = 0; count < MAX_DELETIONS_PER_WRITE + wantedBytes / 1024; count++) {
      const next = await this.#expendable.next();
      if (next.done === true) return;
      yield next.value;
    }
    await this.#expendable.return(undefined);
  }
}

async function* expendableObjects(store: SweepOptions, options: PassOptions): Deletions {
  // Without retention a pass frees nothing, so it is not worth a segment.
  if (!options.retention.enabled && options.retention.sizeBytes <= 0) return;
  const segments = await listSegments(SEGMENTS_PREFIX, store);
  for (const file of segments.sort((a, b) => a.day - b.day)) yield () => removeSegment(file, store);
  for await (const chunk of expiredChunks(store, options)) {
    if ((await store.chunks.detectSchema(toChunkLocation(chunk))) !== undefined)
      yield () => deleteChunk(chunk, store);
  }
}

/** Yields the indexed chunks that retention is about to drop, from the oldest table on. */
async function* expiredChunks(
  { objects, indexes }: SweepOptions,
  options: PassOptions,
): AsyncGenerator<ChunkName> {
  const stateDeps = { ...options, store: objects, dryRun: true };
  let sizeCutoffMs: number | undefined;
  const findCutoffs = async (tenant: Tenant) => {
    const plan = await planRetention(new Set([tenant]), options.retention, stateDeps);
    sizeCutoffMs ??= await computeSizeCutoff(plan.sizeBytes, stateDeps);
    return withMinimumCutoff(plan.enforced(tenant), sizeCutoffMs);
  };
  for (const index of indexes) {
    const deps = { ...options, ...index };
    const search = (key: string, owner?: Tenant) =>
      withIndex(key, deps, (reader) => findExpired(reader, owner, findCutoffs)).catch(
        skipBadObject,
      );
    for (const { name } of (await listSchemaTables(deps)).toReversed()) {
      const files = await listTable(index.store, index.prefix, name, options.logger);
      for (const key of files.multiTenantFiles) yield* (await search(key)) ?? [];
      for (const [tenant, keys] of files.tenantFiles)
        for (const key of keys) yield* (await search(key, tenant)) ?? [];
    }
  }
}

/** `owner` is undefined for a multi-tenant file. */
async function findExpired(
  reader: IndexReader,
  owner: Tenant | undefined,
  findCutoffs: (tenant: Tenant) => Promise<Cutoffs>,
): Promise<ChunkName[]> {
  const expired: ChunkName[] = [];
  const ids = owner === undefined ? reader.labelValues(TENANT_LABEL) : [owner];
  for (const tenant of ids.flatMap((id) => storedTenant(id) ?? [])) {
    const cutoffs = await findCutoffs(tenant);
    const matchers = owner === undefined ? [tenantMatcher(tenant)] : [];
    for (const { labels, fingerprint, chunks } of reader.wholeSeries(matchers)) {
      const cutoffMs = cutoffs.forStream(withoutTenant(labels));
      for (const ref of chunks)
        if (ref.throughMs < cutoffMs) expired.push({ tenant, fingerprint, ...ref });
    }
  }
  return expired;
}

/** Another object can make room instead. The pass reports this one when it gets there. */
function skipBadObject(error: unknown): undefined {
  if (error instanceof Corrupt || error instanceof Unavailable) return undefined;
  throw error;
}
