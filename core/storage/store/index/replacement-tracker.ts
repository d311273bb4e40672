/**
 * Detects index lookups that may be incomplete because of a compaction. Loki's compactor deletes
 * its input files without waiting for the store to list their replacement, so a listing may have
 * neither.
 *
 * The tracker remembers the files in which recent lookups found a tenant's series. If one of them
 * disappears while the tenant's folder has no file, the table (one day's index) is reported. Only
 * tables with ingesters' files are tracked, since fully compacted tables routinely vanish through
 * retention.
 */

import type { Clock } from "../../../ports/clock.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { isBoltKey } from "../../tsdb/table.ts";
import { asUnreadableError } from "../unreadable.ts";
import { MAX_LISTING_LAG_MS } from "./listings.ts";

/** The retention policy that the compactor of lokits applied last. */
export const RETENTION_POLICY_KEY = "lokits/retention.json";

/** The files of a table in which lookups found series of one tenant. */
interface UsedFiles {
  readonly keys: readonly string[];
  readonly listedMs: number;
}

export interface CompletedLookup {
  /** The keys that were listed last, by table. */
  readonly listed: ReadonlyMap<string, readonly string[]>;
  /** The keys of the files that had matching series. */
  readonly used: ReadonlySet<string>;
}

export class ReplacementTracker {
  readonly #objects: ObjectStore;
  readonly #clock: Clock;
  /** By tenant and table. */
  readonly #used = new Map<string, Map<string, UsedFiles>>();

  constructor(objects: ObjectStore, clock: Clock) {
    this.#objects = objects;
    this.#clock = clock;
  }

  /**
   * Starts tracking a lookup. Call it before listing anything, so that the lookup is compared only
   * with older listings. The returned function records the result, and returns the tables that lost
   * files without gaining a replacement.
   */
  begin(
    tenant: string,
    isWanted: (table: string) => boolean,
  ): (lookup: CompletedLookup) => Promise<string[]> {
    const listedMs = this.#clock.ticksMs();
    const expected = new Map<string, readonly string[]>();
    const tables = this.#used.get(tenant);
    for (const [table, files] of tables ?? []) {
      if (listedMs - files.listedMs >= MAX_LISTING_LAG_MS) tables?.delete(table);
      else if (isWanted(table)) expected.set(table, files.keys);
    }
    return async ({ listed, used }) => {
      const incomplete: string[] = [];
      for (const table of new Set([...expected.keys(), ...listed.keys()])) {
        const isCompacted = (key: string) => key.includes(`${table}/${tenant}/`);
        const previous = new Set(expected.get(table));
        const current = listed.get(table) ?? [];
        const hasLostFiles = current.filter((key) => previous.has(key)).length < previous.size;
        if (hasLostFiles && !current.some(isCompacted) && !(await this.#hasLokitsRetention())) {
          incomplete.push(table);
          continue;
        }
        // BoltDB files are not tracked, because their replacement may be outside the tenant's
        // folder.
        const keys = current.filter(
          (key) => (used.has(key) || previous.has(key)) && !isBoltKey(key),
        );
        if (keys.every(isCompacted)) this.#used.get(tenant)?.delete(table);
        else this.#used.getOrInsertComputed(tenant, () => new Map()).set(table, { keys, listedMs });
      }
      return incomplete;
    };
  }

  /**
   * Whether the lokits compactor applies retention to this bucket. It waits until replacements are
   * listed, so a file that vanishes without one was deleted on purpose.
   */
  async #hasLokitsRetention(): Promise<boolean> {
    const policy = await this.#objects.get(RETENTION_POLICY_KEY).catch(asUnreadableError);
    return policy instanceof Uint8Array;
  }
}
