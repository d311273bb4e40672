/**
 * Reintroduces past bugs by patching methods, to verify that the storage fault simulation (run.ts)
 * detects them. `storage-seeds.ts --mistakes` runs this check.
 */

import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { patch } from "../../../core/server/roles/testing/patch.ts";
import { parseChunkKey } from "../../../core/storage/chunk/keys.ts";
import { ConsistentListingStore } from "../../../core/storage/compactor/consistent-listing.ts";
import { Lease } from "../../../core/storage/compactor/lease.ts";
import { IndexFiles } from "../../../core/storage/store/index/index-files.ts";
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

export const INJECTED_BUGS: readonly InjectedBug[] = [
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
];

/** Returns whether a seed violates the expected invariant with the bug, and none without it. */
export async function detectsBug(
  seed: number,
  { install, setup, violates }: InjectedBug,
): Promise<boolean> {
  const undos = install();
  try {
    const { violations } = await runStorage(seed, { setup });
    if (!violations.some(({ invariant }) => invariant === violates)) return false;
  } finally {
    for (const undo of undos) undo();
  }
  return (await runStorage(seed, { setup })).violations.length === 0;
}
