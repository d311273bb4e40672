/**
 * The object store client shared by all providers. It retries requests, verifies every transfer,
 * and writes objects above 8 MiB by atomic multipart upload.
 *
 * It needs only the ListBucket, GetObject, PutObject and DeleteObject permissions.
 * AbortMultipartUpload, if granted, cleans up failed uploads.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { assert } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type {
  CallOptions,
  Folders,
  GetOptions,
  ListOptions,
  ObjectBytes,
  ObjectInfo,
  ObjectStore,
  PutOptions,
} from "../../ports/object-store.ts";
import { mergeListings, selectBucket } from "./bucket-sharding.ts";
import { ProviderCapabilities } from "./capabilities.ts";
import { ChunkNames } from "./chunk-names.ts";
import type { Attempt, ListPage, ListQuery, ObjectLocation, StoreDriver } from "./driver.ts";
import { isAbsent, isPastEnd, NO_RESPONSE, RemoteFailure } from "./failure.ts";
import { IntegrityChecker } from "./integrity.ts";
import { type Retrier, toStoreError } from "./retry.ts";
import { ObjectWriter } from "./writer.ts";

/**
 * How many times to try reading a missing object when the caller says that it must exist (the
 * `named` option).
 */
const MAX_NOT_FOUND_ATTEMPTS = 4;

export interface RemoteStoreOptions {
  readonly driver: StoreDriver;
  readonly retrier: Retrier;
  readonly buckets: readonly string[];
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly chunkDelimiter?: string | undefined;
}

export class RemoteStore implements ObjectStore {
  readonly #driver: StoreDriver;
  readonly #retrier: Retrier;
  readonly #buckets: readonly string[];
  readonly #integrity: IntegrityChecker;
  readonly #names: ChunkNames | undefined;
  readonly #capabilities: ProviderCapabilities;
  readonly #writer: ObjectWriter;

  constructor(options: RemoteStoreOptions) {
    const { driver, retrier, buckets, clock, random, logger, chunkDelimiter } = options;
    assert(buckets.length > 0, "a store needs at least one bucket");
    this.#driver = driver;
    this.#retrier = retrier;
    this.#buckets = buckets;
    this.#integrity = new IntegrityChecker();
    this.#names = chunkDelimiter ? new ChunkNames(chunkDelimiter) : undefined;
    this.#capabilities = new ProviderCapabilities(logger);
    const deps = { integrity: this.#integrity, capabilities: this.#capabilities, clock, random };
    this.#writer = new ObjectWriter({ driver, retrier, ...deps });
  }

  async get(key: string, options: GetOptions = {}): Promise<Uint8Array | undefined> {
    const { signal, named: mustExist = false } = options;
    signal?.throwIfAborted();
    const location = this.#locate(key);
    for (let tries = 1; ; tries++) {
      const bytes = await this.#get(location, options);
      if (bytes !== undefined || !mustExist || tries === MAX_NOT_FOUND_ATTEMPTS) return bytes;
      await this.#retrier.backOff(tries, signal);
      signal?.throwIfAborted();
    }
  }

  async #get(location: ObjectLocation, options: GetOptions): Promise<Uint8Array | undefined> {
    const { range } = options;
    if (range?.size === 0) {
      // An empty range is an existence check. HTTP has no empty range, and HEAD cannot tell the
      // store's 404 from a proxy's, so this reads the start of the object. It asks for two bytes
      // because some servers mishandle `bytes=0-0`.
      const first = await this.#get(location, { ...options, range: { offset: 0, size: 2 } });
      return first && new Uint8Array(0);
    }
    const bytes = range && `bytes=${range.offset}-${range.offset + range.size - 1}`;
    const request = async (attempt: Attempt) => {
      const read = (checksum: boolean) =>
        this.#driver.get(location, { range: bytes, checksum }, attempt);
      return this.#integrity.verifyRead(await this.#capabilities.withChecksum(read), range);
    };
    try {
      return await this.#retrier.call("get", location, request, options);
    } catch (error) {
      if (isAbsent(error)) return undefined;
      if (range !== undefined && isPastEnd(error)) return new Uint8Array(0);
      throw toStoreError(error, "get", location);
    }
  }

  async put(key: string, bytes: ObjectBytes, options: PutOptions = {}): Promise<boolean> {
    options.signal?.throwIfAborted();
    const location = this.#locate(key);
    try {
      return await this.#writer.put(location, bytes, options);
    } catch (error) {
      throw toStoreError(error, "put", location);
    }
  }

  async *list(
    prefix: string,
    { startAfter, ...options }: ListOptions = {},
  ): AsyncGenerator<ObjectInfo> {
    options.signal?.throwIfAborted();
    const query = startAfter ? { prefix, startAfter } : { prefix };
    yield* mergeListings(this.#buckets.map((bucket) => this.#listBucket(bucket, query, options)));
  }

  async folders(prefix: string, options: CallOptions = {}): Promise<Folders> {
    options.signal?.throwIfAborted();
    assert(prefix === "" || prefix.endsWith("/"), `prefix ${prefix} does not end in /`);
    const folders = new Set<string>();
    const objects: ObjectInfo[] = [];
    for (const bucket of this.#buckets) {
      for await (const page of this.#listPages(bucket, { prefix, delimiter: "/" }, options)) {
        for (const folder of page.prefixes) folders.add(folder.slice(prefix.length, -1));
        objects.push(...page.objects);
      }
    }
    return {
      folders: [...folders].sort(compareText),
      objects: [...sortByKey(objects)],
    };
  }

  async delete(key: string, { signal }: CallOptions = {}): Promise<void> {
    signal?.throwIfAborted();
    const location = this.#locate(key);
    const request = (attempt: Attempt) => this.#driver.delete(location, attempt);
    try {
      await this.#retrier.call("delete", location, request, { signal });
    } catch (error) {
      if (!isAbsent(error)) throw toStoreError(error, "delete", location);
    }
  }

  #locate(key: string): ObjectLocation {
    assert(key !== "" && !key.startsWith("/"), `key "${key}" names no object`);
    // Loki hashes a chunk's key before `chunk_delimiter` replaces its colons, so restore them to
    // select the same bucket.
    return { bucket: selectBucket(this.#names?.toKeyWithPrefix(key) ?? key, this.#buckets), key };
  }

  async *#listBucket(
    bucket: string,
    query: ListQuery,
    options: CallOptions,
  ): AsyncGenerator<ObjectInfo> {
    for await (const page of this.#listPages(bucket, query, options)) {
      for (const info of page.objects) {
        options.signal?.throwIfAborted();
        yield info;
      }
    }
  }

  async *#listPages(
    bucket: string,
    query: ListQuery,
    options: CallOptions,
  ): AsyncGenerator<ListPage> {
    const location = { bucket, key: query.prefix };
    const { startAfter } = query;
    // Apply `startAfter` here too, since Azure and old S3 services do not support it. Also drop the
    // empty objects that web consoles create as folder placeholders.
    const isWanted = ({ key, size }: ObjectInfo) =>
      (size > 0 || !key.endsWith("/")) && (!startAfter || compareText(key, startAfter) > 0);
    for (let next: ListQuery | undefined = query; next !== undefined;) {
      const pageQuery: ListQuery = next;
      const request = (attempt: Attempt) => this.#driver.list(bucket, pageQuery, attempt);
      let page: ListPage;
      try {
        page = await this.#retrier.call("list", location, request, options);
        next = nextQuery(pageQuery, page);
      } catch (error) {
        throw toStoreError(error, "list", location);
      }
      yield { ...page, objects: sortByKey(page.objects.filter(isWanted)) };
    }
  }
}

/**
 * Returns the query for the next page, or undefined after the last. Throws if a truncated listing
 * cannot be continued.
 */
function nextQuery(
  { token, marker = "", ...query }: ListQuery,
  page: ListPage,
): ListQuery | undefined {
  if (!page.token && !page.truncated) return undefined;
  if (page.token && page.token !== token) return { ...query, token: page.token };
  // ListObjects v1 has no token, and continues after the last name of the page.
  const names = [...page.objects.map(({ key }) => key), ...page.prefixes];
  const last = names.sort(compareText).at(-1) ?? "";
  if (!page.token && compareText(last, marker) > 0) return { ...query, marker: last };
  throw new RemoteFailure(
    "IncompleteListing",
    NO_RESPONSE,
    "the listing is truncated and does not advance",
  );
}

/** S3 lists in key order, but its directory buckets and some compatible servers do not. */
function sortByKey(objects: readonly ObjectInfo[]): readonly ObjectInfo[] {
  const isSorted = objects.every(
    ({ key }, index) => index === 0 || compareText(objects[index - 1]!.key, key) < 0,
  );
  return isSorted ? objects : objects.toSorted((a, b) => compareText(a.key, b.key));
}
