/** An object store over a Cloudflare R2 binding, which needs no credentials or signing. */

import { backoffMs } from "../../../core/lib/concurrency/backoff.ts";
import { unlessAborted } from "../../../core/lib/concurrency/unless-aborted.ts";
import { Unavailable } from "../../../core/model/errors.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import {
  type CallOptions,
  type Folders,
  type GetOptions,
  type ListOptions,
  type ObjectBytes,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  readWhole,
} from "../../../core/ports/object-store.ts";
import { throwIfSubrequestLimit } from "../../../core/storage/objstore/failure.ts";
import type { R2Bucket, R2Object, R2Page } from "./binding.ts";

/**
 * Matches the errors worth retrying: an internal error (10001), an unavailable service (10043), too
 * many requests (10058) and a lost connection.
 */
const TRANSIENT = /\((10001|10043|10058)\)|connection lost/i;
const MAX_TRIES = 5;
const FIRST_DELAY_MS = 100;

export class R2ObjectStore implements ObjectStore {
  readonly #bucket: R2Bucket;
  readonly #clock: Pick<Clock, "sleep">;

  constructor(bucket: R2Bucket, clock: Pick<Clock, "sleep">) {
    this.#clock = clock;
    this.#bucket = bucket;
  }

  async get(key: string, { range, signal }: GetOptions = {}): Promise<Uint8Array | undefined> {
    return await this.#call(signal, async () => {
      if (range === undefined) return await readBytes(this.#bucket.get(key));
      // R2 rejects a range that is empty or starts past the end, whereas ObjectStore must return
      // zero bytes. In those cases, `head` checks whether the object exists.
      if (range.size > 0) {
        const request = { range: { offset: range.offset, length: range.size } };
        const found = await readBytes(this.#bucket.get(key, request)).catch(
          (error: Error) => error,
        );
        if (!(found instanceof Error)) return found;
        const info = await this.#bucket.head(key);
        // The range starts inside the object, so the error has another cause.
        if (info !== null && range.offset < info.size) throw found;
      }
      return (await this.#bucket.head(key)) === null ? undefined : new Uint8Array();
    });
  }

  async put(key: string, bytes: ObjectBytes, options: PutOptions = {}): Promise<boolean> {
    const onlyIf = new Headers({ "if-none-match": "*" });
    const request = options.ifAbsent === true ? { onlyIf } : {};
    const written = await this.#call(options.signal, () =>
      this.#bucket.put(key, readWhole(bytes), request),
    );
    return written !== null;
  }

  async *list(prefix: string, options: ListOptions = {}): AsyncGenerator<ObjectInfo> {
    const { startAfter, signal } = options;
    const first = startAfter === undefined ? { prefix } : { prefix, startAfter };
    for await (const { objects } of this.#pages(first, signal)) yield* objects.map(toObjectInfo);
  }

  async folders(prefix: string, { signal }: CallOptions = {}): Promise<Folders> {
    const folders: string[] = [];
    const objects: ObjectInfo[] = [];
    for await (const page of this.#pages({ prefix, delimiter: "/" }, signal)) {
      for (const name of page.delimitedPrefixes) folders.push(name.slice(prefix.length, -1));
      objects.push(...page.objects.map(toObjectInfo));
    }
    return { folders, objects };
  }

  async delete(key: string, { signal }: CallOptions = {}): Promise<void> {
    await this.#call(signal, () => this.#bucket.delete(key));
  }

  async *#pages(
    request: Parameters<R2Bucket["list"]>[0],
    signal: AbortSignal | undefined,
  ): AsyncGenerator<R2Page> {
    for (let cursor: string | undefined; ;) {
      const from = cursor === undefined ? request : { ...request, cursor };
      const page = await this.#call(signal, () => this.#bucket.list(from));
      yield page;
      // A page may be short, or empty, and still not be the last.
      if (!page.truncated || page.cursor === undefined) return;
      cursor = page.cursor;
    }
  }

  async #withRetries<T>(call: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    for (let tries = 1; ; tries++) {
      try {
        return await call();
      } catch (error) {
        if (tries === MAX_TRIES || !TRANSIENT.test(String(error))) throw error;
        await this.#clock.sleep(backoffMs({ minMs: FIRST_DELAY_MS }, tries), signal);
        signal?.throwIfAborted();
      }
    }
  }

  async #call<T>(signal: AbortSignal | undefined, call: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    const result = this.#withRetries(call, signal).catch((error: unknown) => {
      throwIfSubrequestLimit(error);
      const reason = error instanceof Error ? error.message : String(error);
      throw new Unavailable(`R2 is unreachable: ${reason}`, { cause: error });
    });
    if (signal === undefined) return await result;
    // The binding takes no signal, so an abort only stops the wait for its result.
    const value = await unlessAborted(signal, result);
    signal.throwIfAborted();
    return value as T;
  }
}

async function readBytes(request: ReturnType<R2Bucket["get"]>): Promise<Uint8Array | undefined> {
  const object = await request;
  return object === null ? undefined : new Uint8Array(await object.arrayBuffer());
}

function toObjectInfo({ key, size, uploaded }: R2Object): ObjectInfo {
  return { key, size, modifiedMs: uploaded.getTime() };
}
