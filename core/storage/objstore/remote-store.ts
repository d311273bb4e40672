/**
 * An object store over a bucket service. Requests go through the Caller, which tries again; every read
 * and write is checked; an object above 8 MiB is sent in parts and is there at once when they are joined.
 *
 * ListBucket, GetObject, PutObject and DeleteObject are all the rights it needs. A fifth,
 * AbortMultipartUpload, is used where it is given, to remove the parts of a write that failed.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { assert } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Digests } from "../../ports/digests.ts";
import type { Journal } from "../../ports/logger.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import { bucketOf, merge } from "./bucket-of.ts";
import { type Caller, explain } from "./caller.ts";
import { ChunkNames } from "./chunk-names.ts";
import { isAbsent, isPastEnd, NO_ANSWER, RemoteFailure } from "./failure.ts";
import { Integrity } from "./integrity.ts";
import { Manners } from "./manners.ts";
import type { Attempt, ListPage, ListQuery, ObjectPlace, Wire } from "./wire.ts";
import { Writer } from "./writer.ts";

/** How often an object is looked for that something names. */
const LOOKS_MAX = 4;

export interface RemoteStoreOptions {
  readonly wire: Wire;
  readonly caller: Caller;
  readonly buckets: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly digests?: Digests | undefined;
  readonly chunkDelimiter?: string | undefined;
}

export class RemoteStore implements ObjectStore {
  readonly #wire: Wire;
  readonly #caller: Caller;
  readonly #buckets: readonly string[];
  readonly #integrity: Integrity;
  readonly #names: ChunkNames | undefined;
  readonly #manners: Manners;
  readonly #writer: Writer;

  constructor(options: RemoteStoreOptions) {
    const { wire, caller, buckets, clock, random, journal, digests, chunkDelimiter } = options;
    assert(buckets.length > 0, "a store of no buckets");
    this.#wire = wire;
    this.#caller = caller;
    this.#buckets = buckets;
    this.#integrity = new Integrity(digests?.md5);
    this.#names = chunkDelimiter ? new ChunkNames(chunkDelimiter) : undefined;
    this.#manners = new Manners(journal);
    const parts = { integrity: this.#integrity, manners: this.#manners, clock, random };
    this.#writer = new Writer({ wire, caller, ...parts });
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    const { signal, named = false } = options;
    signal?.throwIfAborted();
    const place = this.#place(key);
    for (let look = 1; ; look++) {
      const bytes = await this.#get(place, options);
      if (bytes !== undefined || !named || look === LOOKS_MAX) return bytes;
      await this.#caller.pause(look, signal);
      signal?.throwIfAborted();
    }
  }

  async #get(place: ObjectPlace, options: GetOptions): Promise<Uint8Array | undefined> {
    const { range } = options;
    if (range?.size === 0) {
      // HTTP has no empty range, and HEAD cannot tell the store's 404 from a proxy's.
      // Two bytes, because some servers mishandle `bytes=0-0`.
      const first = await this.#get(place, { ...options, range: { offset: 0, size: 2 } });
      return first && new Uint8Array(0);
    }
    const bytes = range && `bytes=${range.offset}-${range.offset + range.size - 1}`;
    const request = async (attempt: Attempt) => {
      const read = (checksum: boolean) =>
        this.#wire.get(place, { range: bytes, checksum }, attempt);
      return this.#integrity.read(await this.#manners.withChecksum(read), range);
    };
    try {
      return await this.#caller.call("get", place, request, options);
    } catch (error) {
      if (isAbsent(error)) return undefined;
      if (range !== undefined && isPastEnd(error)) return new Uint8Array(0);
      throw explain(error, "get", place);
    }
  }

  async put(key: string, bytes: Uint8Array, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const place = this.#place(key);
    try {
      return await this.#writer.put(place, bytes, options);
    } catch (error) {
      throw explain(error, "put", place);
    }
  }

  async *list(
    prefix: string,
    { startAfter, ...how }: ListOptions = {},
  ): AsyncGenerator<ObjectInfo> {
    how.signal?.throwIfAborted();
    const query = startAfter ? { prefix, startAfter } : { prefix };
    yield* merge(this.#buckets.map((bucket) => this.#listOne(bucket, query, how)));
  }

  async folders(prefix: string, how: CallOptions = {}): Promise<Folders> {
    how.signal?.throwIfAborted();
    assert(prefix === "" || prefix.endsWith("/"), `prefix ${prefix} does not end in /`);
    const folders = new Set<string>();
    const objects: ObjectInfo[] = [];
    for (const bucket of this.#buckets) {
      for await (const page of this.#pages(bucket, { prefix, delimiter: "/" }, how)) {
        for (const folder of page.prefixes) folders.add(folder.slice(prefix.length, -1));
        objects.push(...page.objects);
      }
    }
    return {
      folders: [...folders].sort(compareText),
      objects: [...inOrder(objects)],
    };
  }

  async delete(key: string, { signal }: CallOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    const place = this.#place(key);
    const request = (attempt: Attempt) => this.#wire.delete(place, attempt);
    try {
      await this.#caller.call("delete", place, request, { signal });
    } catch (error) {
      if (!isAbsent(error)) throw explain(error, "delete", place);
    }
  }

  #place(key: string): ObjectPlace {
    assert(key !== "" && !key.startsWith("/"), `key "${key}" names no object`);
    // Loki chooses the bucket before it replaces the colons.
    return { bucket: bucketOf(this.#names?.keyWithPrefix(key) ?? key, this.#buckets), key };
  }

  async *#listOne(bucket: string, query: ListQuery, how: CallOptions): AsyncGenerator<ObjectInfo> {
    for await (const page of this.#pages(bucket, query, how)) {
      for (const info of page.objects) {
        how.signal?.throwIfAborted();
        yield info;
      }
    }
  }

  async *#pages(bucket: string, query: ListQuery, how: CallOptions): AsyncGenerator<ListPage> {
    const place = { bucket, key: query.prefix };
    const { startAfter } = query;
    // Azure and old S3 services cannot start in the middle. Consoles create empty objects to stand for folders.
    const isWanted = ({ key, size }: ObjectInfo) =>
      (size > 0 || !key.endsWith("/")) && (!startAfter || compareText(key, startAfter) > 0);
    for (let next: ListQuery | undefined = query; next !== undefined; ) {
      const asked: ListQuery = next;
      const request = (attempt: Attempt) => this.#wire.list(bucket, asked, attempt);
      let page: ListPage;
      try {
        page = await this.#caller.call("list", place, request, how);
        next = nextQuery(asked, page);
      } catch (error) {
        throw explain(error, "list", place);
      }
      yield { ...page, objects: inOrder(page.objects.filter(isWanted)) };
    }
  }
}

/** Undefined after the last page. Throws when a listing is incomplete and cannot be continued. */
function nextQuery(
  { token, marker = "", ...query }: ListQuery,
  page: ListPage,
): ListQuery | undefined {
  if (!page.token && !page.truncated) return undefined;
  if (page.token && page.token !== token) return { ...query, token: page.token };
  const names = [...page.objects.map(({ key }) => key), ...page.prefixes];
  const last = names.sort(compareText).at(-1) ?? "";
  if (!page.token && compareText(last, marker) > 0) return { ...query, marker: last };
  throw new RemoteFailure(
    "IncompleteListing",
    NO_ANSWER,
    "the listing is truncated and does not advance",
  );
}

/** S3 lists in key order. Its directory buckets and some servers like it do not: a page is put in order here. */
function inOrder(objects: readonly ObjectInfo[]): readonly ObjectInfo[] {
  const isSorted = objects.every(
    ({ key }, index) => index === 0 || compareText(objects[index - 1]!.key, key) < 0,
  );
  return isSorted ? objects : objects.toSorted((a, b) => compareText(a.key, b.key));
}
