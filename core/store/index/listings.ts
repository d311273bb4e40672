/**
 * What folders of a bucket hold, by listings that are kept. One is good for a minute; for another minute it is
 * given while the next one is on its way. Where the store does not answer the last one stays, and whoever asks is
 * told how old it is.
 */
import { isIndexKey } from "../../index/table.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { folderOf, type Listing } from "./listing.ts";
import { YoungFiles } from "./young-files.ts";

/** A listing is believed for so long; Loki's list cache does the same. What we upload ourselves shows at once. */
export const LISTING_MS = 60_000;
/** Folders known at once; the one that was listed longest ago makes room. */
const FOLDERS_MAX = 20_000;

/** How somebody wants a listing. */
export interface Look {
  /** The store's own answer, now, or its failure. */
  readonly fresh?: boolean;
  /** A listing is good for so long, where that is less than usual. */
  readonly goodMs?: number | undefined;
  /** Told when an old one stands in. */
  readonly lagging?: (lag: Lag) => void;
}

/** How old a listing is that stands in for the one that the store does not give. */
export interface Lag {
  readonly ms: number;
  readonly why: Unavailable;
}

export interface ListingsOptions {
  readonly objects: ObjectStore;
  readonly clock: Clock;
  readonly listingMs?: number | undefined;
}

interface Known {
  listing: Listing | undefined;
  /** When it was asked for. */
  atMs: number;
  /** Something has shown that it is wrong: the next one is waited for. */
  isWrong: boolean;
  /** The next one, on its way. */
  next: Promise<Listing> | undefined;
  /** Why the last one did not come. */
  failure: Unavailable | undefined;
}

export class Listings {
  readonly #options: ListingsOptions;
  readonly #known = new Map<string, Known>();
  readonly #young: YoungFiles;

  constructor(options: ListingsOptions) {
    this.#options = options;
    this.#young = new YoungFiles(options);
  }

  /** `folder` ends in "/". Throws Unavailable where nothing is known of it. */
  async of(
    folder: string,
    { fresh = false, goodMs = LISTING_MS, lagging = () => {} }: Look = {},
  ): Promise<Listing> {
    const { clock } = this.#options;
    const listingMs = Math.min(goodMs, this.#options.listingMs ?? LISTING_MS);
    const known = this.#known.get(folder) ?? this.#first(folder);
    const { listing, isWrong, atMs } = known;
    const ageMs = clock.nowMs() - atMs;
    if (fresh || listing === undefined) return await (known.next ?? this.#renew(folder, known));
    // Fast path: nothing speaks against it.
    if (!isWrong && ageMs < listingMs) return listing;
    const next = known.next ?? this.#renew(folder, known);
    if (!isWrong && ageMs < 2 * listingMs) {
      if (known.failure !== undefined) lagging({ ms: ageMs, why: known.failure });
      next.catch(() => undefined);
      return listing;
    }
    try {
      return await next;
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      lagging({ ms: ageMs, why: error });
      return listing;
    }
  }

  /** A file that was written here is listed from now on. */
  add(key: string): void {
    this.#young.add(key, this.#options.clock.nowMs());
    for (let path = key; path !== ""; path = folderOf(path)) {
      const known = this.#known.get(folderOf(path));
      if (known?.listing !== undefined) {
        known.listing = this.#young.joined(folderOf(path), known.listing);
      }
    }
  }

  /** A file that was listed is not there any more, and others may be in its place, anywhere within a folder. */
  gone(key: string, within: string): void {
    this.#young.delete(key);
    const known = this.#known.get(folderOf(key));
    if (known?.listing !== undefined) {
      const keys = known.listing.keys.filter((other) => other !== key);
      known.listing = { ...known.listing, keys };
    }
    // What is known stays for when the store does not answer.
    for (const [folder, other] of this.#known) {
      if (folder.startsWith(within)) Object.assign(other, { isWrong: true, next: undefined });
    }
  }

  forget(): void {
    this.#known.clear();
  }

  #first(folder: string): Known {
    const known = {
      listing: undefined,
      atMs: 0,
      isWrong: false,
      next: undefined,
      failure: undefined,
    };
    this.#known.set(folder, known);
    if (this.#known.size > FOLDERS_MAX) this.#known.delete(this.#known.keys().next().value!);
    return known;
  }

  #renew(folder: string, known: Known): Promise<Listing> {
    const atMs = this.#options.clock.nowMs();
    const next = this.#list(folder).then(
      (listing) => {
        // One that was called wrong on its way is for those who waited already.
        if (known.next === next) {
          Object.assign(known, {
            listing,
            atMs,
            isWrong: false,
            next: undefined,
            failure: undefined,
          });
          if (this.#known.delete(folder)) this.#known.set(folder, known);
        }
        return listing;
      },
      (error: unknown) => {
        if (known.next === next) known.next = undefined;
        if (error instanceof Unavailable) known.failure = error;
        throw error;
      },
    );
    known.next = next;
    return next;
  }

  async #list(folder: string): Promise<Listing> {
    const found = await this.#options.objects.folders(folder);
    const files = found.objects.filter(({ key }) => isIndexKey(key));
    const listing = { folders: found.folders, keys: files.map(({ key }) => key) };
    await this.#young.check(folder, listing);
    for (const { key, modifiedMs = 0 } of files) this.#young.add(key, modifiedMs);
    return this.#young.joined(folder, listing);
  }
}
