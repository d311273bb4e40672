/**
 * Reintroduces past bugs by patching methods, to verify that the storage fault simulation (run.ts)
 * detects them. `storage-seeds.ts --mistakes` runs this check.
 */

import { Ingester } from "../../../core/ingest/ingester/ingester.ts";
import { StoreBinding } from "../../../core/ingest/ingester/store-binding.ts";
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { readWhole } from "../../../core/ports/object-store.ts";
import { patch } from "../../../core/server/roles/testing/patch.ts";
import { parseChunkKey } from "../../../core/storage/chunk/keys.ts";
import { ChunkReplacement } from "../../../core/storage/compactor/chunk-replacement.ts";
import { ConsistentListingStore } from "../../../core/storage/compactor/consistent-listing.ts";
import { Evidence } from "../../../core/storage/compactor/evidence.ts";
import { SpaceReclaimer } from "../../../core/storage/compactor/full-store.ts";
import { RETENTION_CLOCK_KEY, RETENTION_POLICY_KEY } from "../../../core/storage/compactor/keys.ts";
import { Lease } from "../../../core/storage/compactor/lease.ts";
import { SpareSpace } from "../../../core/storage/compactor/spare-space.ts";
import { StoreCopy } from "../../../core/storage/compactor/store-copy.ts";
import { StoreIdentity } from "../../../core/storage/store/identity.ts";
import { IndexFiles } from "../../../core/storage/store/index/index-files.ts";
import { SegmentCatalog } from "../../../core/storage/store/segments/catalog.ts";
import { PartitionSummaries } from "../../../core/storage/store/segments/summaries.ts";
import { type Invariant, type Report, runStorage } from "./run.ts";

export interface InjectedBug {
  readonly name: string;
  /**
   * The violation that the simulation must report. See `Invariant` in run.ts for their meanings.
   */
  readonly violates: Invariant;
  /**
   * Simulation settings that expose the bug within a few seeds. Ordinary runs can also choose these
   * settings.
   */
  readonly setup: Partial<Report["setup"]>;
  /** Injects the bug, and returns the functions that remove it. */
  install(): (() => void)[];
}

/** No replica makes up for a lost line, and kills are frequent. */
const KILLED_SERVER = { topology: "single", killChance: 0.03, fullDiskChance: 0 } as const;

/** The bugs of the ingester's local files. checkpoint-bugs.test.ts detects them without the simulation. */
export const CHECKPOINT_BUGS: readonly InjectedBug[] = [
  {
    name: "a manifest leaves out the chunks that are uploaded, but not yet indexed",
    violates: "lost line",
    setup: KILLED_SERVER,
    install: () => [
      patchIngesters(({ parts, lines }) => {
        const writeParts = parts.writeParts.bind(parts);
        parts.writeParts = async () => {
          const manifest = await writeParts();
          const isKept = (key: number) => lines.chunks.get(key)?.flushedMs === undefined;
          return { ...manifest, keys: manifest.keys.filter(isKept) };
        };
      }),
    ],
  },
  {
    name: "the log is truncated beyond the buffer that was sealed",
    violates: "lost line",
    setup: KILLED_SERVER,
    install: () => [
      patchIngesters(({ lines }) => {
        const seal = lines.seal.bind(lines);
        lines.seal = async () => (lines.isBufferFull ? await seal() : undefined);
      }),
    ],
  },
  {
    name: "a part is removed while a chunk needs it",
    violates: "lost line",
    setup: KILLED_SERVER,
    install: () => [
      patchIngesters(({ parts, lines }) => {
        parts.dropUnneeded = async () => lines.setParts(lines.parts.slice(1));
      }),
    ],
  },
  {
    name: "a part is removed while the last checkpoint lists it",
    violates: "no recovery",
    setup: KILLED_SERVER,
    install: () => [
      patchIngesters(({ parts }) => {
        const noteCheckpoint = parts.noteCheckpoint.bind(parts);
        parts.noteCheckpoint = (listed) => {
          noteCheckpoint(listed);
          for (const part of listed) part.isListed = false;
        };
      }),
    ],
  },
];

export const INJECTED_BUGS: readonly InjectedBug[] = [
  ...CHECKPOINT_BUGS,
  {
    name: "the sweep trusts a listing that lacks the compactor's own upload",
    violates: "lost line",
    setup: { topology: "cron", mergesChunks: true, recompressesChunks: true, lagMs: 30_000 },
    install() {
      const { guard } = Lease.prototype;
      // The store underneath ConsistentListingStore. One variable suffices, because only one
      // process holds the lease at a time.
      let leaseGuardedStore: ObjectStore;
      return [
        // The check of the evidence would otherwise make up for this bug.
        deleteWithoutEvidence(),
        patch(Lease.prototype, {
          guard(store) {
            leaseGuardedStore = guard.call(this, store);
            return leaseGuardedStore;
          },
        }),
        // Puts now bypass ConsistentListingStore, so it cannot add them to its listings.
        patch(ConsistentListingStore.prototype, {
          put: (...request) => leaseGuardedStore.put(...request),
        }),
      ];
    },
  },
  {
    name: "the listings of a table and of a tenant's folder are cached separately",
    violates: "incomplete result",
    setup: { topology: "cron", lagMs: 0 },
    install: () => [
      patch(IndexFiles.prototype, {
        async list(table, tenant, freshness) {
          const { folders, keys } = await this.folder(table, freshness);
          if (!folders.includes(tenant)) return keys;
          return [...(await this.folder(`${table}/${tenant}`, freshness)).keys, ...keys];
        },
      }),
    ],
  },
  {
    name: "the compactor does not find orphaned chunks",
    violates: "surviving text",
    setup: { topology: "single", killChance: 0.01 },
    install() {
      const { list } = ConsistentListingStore.prototype;
      return [
        patch(ConsistentListingStore.prototype, {
          async *list(...request) {
            for await (const object of list.apply(this, request))
              if (parseChunkKey(object.key) === undefined) yield object;
          },
        }),
      ];
    },
  },
  ...(["wrong prefix", "lost index"] as const).map(
    (action): InjectedBug => ({
      name: `the sweep deletes every marked chunk that it finds in no index (${action})`,
      violates: "lost line",
      setup: { action, mergesChunks: true },
      install: () => [deleteWithoutEvidence()],
    }),
  ),
  {
    name: "the default server does not record that it keeps everything",
    violates: "lost line",
    setup: { action: "first retention" },
    install() {
      const { put } = ConsistentListingStore.prototype;
      return [
        patch(ConsistentListingStore.prototype, {
          async put(key, bytes, options) {
            const keepsAll =
              key === RETENTION_POLICY_KEY && fromUtf8(readWhole(bytes)).includes('"periodMs":0');
            return keepsAll || (await put.call(this, key, bytes, options));
          },
        }),
      ];
    },
  },
  {
    name: "a longer retention period does not bring marked chunks back",
    violates: "lost line",
    setup: { action: "shorter retention" },
    install: () => [patch(Evidence.prototype, { isExpiryRevoked: async () => false })],
  },
  {
    name: "retention cannot write its state on a full disk",
    violates: "no recovery",
    setup: { action: "full disk" },
    install: () => [
      patch(SpaceReclaimer.prototype, {
        wrap: (store) => store,
        acquireLease: (deps) => Lease.acquire(deps),
      }),
    ],
  },
  {
    name: "an overlapping chunk leaves the index, although only it has some lines",
    violates: "incomplete result",
    setup: { mergesOverlaps: true, mergesChunks: false, recompressesChunks: false },
    install() {
      const { replace } = ChunkReplacement.prototype;
      return [
        patch(ChunkReplacement.prototype, {
          replace(series, originals) {
            return replace.call(this, series, originals, []);
          },
        }),
      ];
    },
  },
  {
    name: "an ID summary stays when its segments are removed",
    violates: "surviving text",
    setup: { topology: "cron", segments: true },
    install: () => [patch(PartitionSummaries.prototype, { keepOnly: async () => {} })],
  },
  {
    name: "the disk cache keeps the segments that another process has removed",
    violates: "surviving text",
    setup: { topology: "cron", segments: true, diskCacheBytes: 1 << 30 },
    install: () => [patch(SegmentCatalog.prototype, { syncDiskCache: async () => {} })],
  },
  {
    name: "merging chunks ignores the free space",
    violates: "filled disk",
    setup: { action: "tight disk", mergesChunks: true },
    install: () => [patch(SpareSpace.prototype, { take: () => true })],
  },
  {
    name: "migrate takes an index file that has vanished for an empty one",
    violates: "lost line",
    setup: {
      action: "migrate",
      topology: "cron",
      lagMs: 0,
      killChance: 0,
      failureChance: 0,
      delayChance: 0,
    },
    install() {
      const { readFiles } = StoreCopy.prototype;
      return [
        patch(StoreCopy.prototype, {
          async readFiles(store, keys) {
            const files: [string, Uint8Array][] = [];
            for (const key of keys)
              files.push(...((await readFiles.call(this, store, [key])) ?? []));
            return new Map(files);
          },
          // This step would make up for the bug.
          copyUnindexed: async () => {},
        }),
      ];
    },
  },
  {
    name: "a replica drops its copy although the owner has written to another index",
    violates: "incomplete result",
    setup: {
      action: "older configuration",
      topology: "replicated",
      killChance: 0,
      failureChance: 0,
    },
    install: () => [patch(StoreBinding.prototype, { readsIndex: async () => true })],
  },
  {
    name: "an empty mount point is taken for the store",
    violates: "lost line",
    setup: { action: "empty store", topology: "single" },
    install: () => [patch(StoreIdentity.prototype, { has: async () => true })],
  },
  {
    name: "retention believes a clock that is a year ahead",
    violates: "lost line",
    setup: { action: "someone else's clock", topology: "single" },
    install() {
      const { put } = ConsistentListingStore.prototype;
      return [
        patch(ConsistentListingStore.prototype, {
          async put(key, bytes, options) {
            return key === RETENTION_CLOCK_KEY || (await put.call(this, key, bytes, options));
          },
        }),
      ];
    },
  },
];

/** Changes each ingester when it has replayed its WAL. */
function patchIngesters(change: (ingester: Ingester) => void): () => void {
  const { useWal } = Ingester.prototype;
  return patch(Ingester.prototype, {
    useWal(durability) {
      useWal.call(this, durability);
      change(this);
    },
  });
}

function deleteWithoutEvidence(): () => void {
  const { judge } = Evidence.prototype;
  return patch(Evidence.prototype, {
    async *judge(...request) {
      for await (const judgements of judge.apply(this, request)) {
        yield judgements.map(({ mark, verdict }) => {
          const isKept = verdict.kind === "needed" || verdict.kind === "foreign";
          return { mark, verdict: isKept ? { kind: "obsolete" as const } : verdict };
        });
      }
    },
  });
}

/** Returns whether a seed violates the expected invariant with the bug, and none without it. */
export async function detectsBug(
  seed: number,
  { install, setup: overrides, violates }: InjectedBug,
): Promise<boolean> {
  const setup = { action: undefined, ...overrides };
  const undos = install();
  try {
    const { violations } = await runStorage(seed, { setup });
    if (!violations.some(({ invariant }) => invariant === violates)) return false;
  } finally {
    for (const undo of undos) undo();
  }
  return (await runStorage(seed, { setup })).violations.length === 0;
}
