/**
 * The Google Cloud Storage driver, using the JSON API over `fetch`. A multipart upload writes
 * temporary objects under `lokits/parts/`, composes them and deletes them.
 */

import { utf8 } from "../../../core/lib/bytes/text.ts";
import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type {
  Attempt,
  DriverPutOptions,
  DriverReadOptions,
  DriverWriteOptions,
  ListPage,
  ListQuery,
  ObjectHeaders,
  ObjectLocation,
  PartLocation,
  Payload,
  ReadObject,
  StoreDriver,
  UploadLocation,
  WriteResult,
} from "../../../core/storage/objstore/driver.ts";
import {
  ABSENT,
  isAbsent,
  NO_RESPONSE,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import type { GcsSettings } from "../../../core/storage/objstore/gcs-settings.ts";
import { openRemote, type RemoteStoreDeps } from "../../../core/storage/objstore/open.ts";
import { type BufferedResponse, parseModified, request } from "../request.ts";
import type { TokenSource } from "../token.ts";
import {
  parseFailure,
  parseJsonBody,
  parseResource,
  parseWriteResult,
  type Resource,
} from "./responses.ts";

export interface GcsDeps extends RemoteStoreDeps {
  readonly tokens: TokenSource;
}

/** Creates an object store on GCS, with the retries and checksums of the shared client. */
export function makeGcsStore(settings: GcsSettings, deps: GcsDeps): ObjectStore {
  return openRemote(new GcsDriver(settings.endpoint, deps), settings, deps);
}

const PARTS_PREFIX = "lokits/parts/";
/** The limit of one compose request. */
const MAX_PARTS = 32;
const JSON_TYPE = { "content-type": "application/json; charset=UTF-8" };

type Query = Readonly<Record<string, string>>;

class GcsDriver implements StoreDriver {
  readonly maxParts = MAX_PARTS;
  readonly #endpoint: string;
  readonly #tokens: TokenSource;
  readonly #fetch: Fetch | undefined;

  constructor(endpoint: string, { tokens, fetch }: GcsDeps) {
    this.#endpoint = endpoint;
    this.#tokens = tokens;
    this.#fetch = fetch;
  }

  async get(
    location: ObjectLocation,
    { range }: DriverReadOptions,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const headers = range === undefined ? {} : { range };
    const { headers: responseHeaders, bytes } = await this.#sendObjectRequest(
      "GET",
      location,
      "?alt=media",
      attempt,
      headers,
    );
    const length = responseHeaders.get("content-length");
    return {
      bytes,
      size: length === null ? undefined : Number(length),
      range: responseHeaders.get("content-range") ?? undefined,
      crc32c: /crc32c=([^,]+)/.exec(responseHeaders.get("x-goog-hash") ?? "")?.[1],
      metadata: {},
      opaqueEtag: true,
    };
  }

  async head(location: ObjectLocation, attempt: Attempt): Promise<ObjectHeaders> {
    const response = await this.#sendObjectRequest(
      "GET",
      location,
      "?fields=crc32c,metadata",
      attempt,
    );
    const { crc32c, metadata = {} } = parseResource(response);
    return { crc32c, metadata, opaqueEtag: true };
  }

  async put(
    location: ObjectLocation,
    part: Payload,
    options: DriverPutOptions,
    attempt: Attempt,
  ): Promise<WriteResult> {
    const { crc32c, bytes } = part;
    const resource = { name: location.key, crc32c, metadata: options.metadata };
    const query = { uploadType: "multipart", fields: "crc32c", ...buildPrecondition(options) };
    const path = `/upload/storage/v1/b/${encodeURIComponent(location.bucket)}/o?${formatQuery(query)}`;
    const { headers, body } = buildMultipartBody(resource, bytes);
    return parseWriteResult(await this.#send("POST", path, attempt, { headers, body }));
  }

  async delete(location: ObjectLocation, attempt: Attempt): Promise<void> {
    await this.#sendObjectRequest("DELETE", location, "", attempt);
  }

  async list(bucket: string, query: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, token } = query;
    const params = {
      fields: "items(name,size,updated),prefixes,nextPageToken",
      ...(prefix !== "" && { prefix }),
      ...(delimiter !== undefined && { delimiter }),
      ...(startAfter !== undefined && { startOffset: startAfter }),
      ...(token !== undefined && { pageToken: token }),
    };
    const path = `/storage/v1/b/${encodeURIComponent(bucket)}/o?${formatQuery(params)}`;
    const json = parseJsonBody(await this.#send("GET", path, attempt)) as {
      items?: Resource[];
      prefixes?: string[];
      nextPageToken?: string;
    };
    return {
      objects: (json.items ?? [])
        // Google's `startOffset` is inclusive, but `startAfter` is exclusive.
        .filter(({ name }) => name !== startAfter)
        .map(({ name, size, updated }) => ({
          key: name,
          size: Number(size),
          ...parseModified(updated),
        })),
      prefixes: json.prefixes ?? [],
      ...(json.nextPageToken && { token: json.nextPageToken }),
    };
  }

  // No request is needed. The ID only names the folder of the upload's parts.
  async createMultipart(): Promise<string> {
    return crypto.randomUUID();
  }

  async putPart(location: PartLocation, part: Payload, attempt: Attempt): Promise<WriteResult> {
    const partLocation = { bucket: location.bucket, key: partKey(location, location.number) };
    const options = { ifAbsent: false, metadata: {}, checksum: true };
    // Composing needs the parts' names, so the name serves as the ETag.
    return { ...(await this.put(partLocation, part, options, attempt)), etag: partLocation.key };
  }

  async completeMultipart(
    location: UploadLocation,
    etags: readonly string[],
    options: DriverWriteOptions,
    attempt: Attempt,
  ): Promise<void> {
    const body = utf8(
      JSON.stringify({
        sourceObjects: etags.map((name) => ({ name })),
        destination: { contentType: "application/octet-stream", metadata: options.metadata },
      }),
    );
    const path = `${objectPath(location)}/compose?${formatQuery({ fields: "crc32c", ...buildPrecondition(options) })}`;
    await this.#send("POST", path, attempt, { headers: JSON_TYPE, body });
    // The upload is complete. This call only deletes its parts.
    await this.abortMultipart(location, attempt);
  }

  /**
   * Deletes an upload's temporary parts, after either success or failure. Errors are ignored,
   * because leftover parts are never read.
   */
  async abortMultipart(location: UploadLocation, attempt: Attempt): Promise<void> {
    const { bucket } = location;
    const prefix = partKey(location, "");
    const page = await this.list(bucket, { prefix }, attempt).catch(() => undefined);
    const deletions = (page?.objects ?? []).map(({ key }) => this.delete({ bucket, key }, attempt));
    await Promise.allSettled(deletions);
  }

  async #send(
    method: string,
    path: string,
    attempt: Attempt,
    options: { readonly headers?: Record<string, string>; readonly body?: Uint8Array } = {},
  ): Promise<BufferedResponse> {
    const token = await this.#tokens.token(attempt.signal);
    const response = await request(
      new URL(this.#endpoint + path),
      attempt,
      {
        method,
        headers: {
          // Request the bytes as stored.
          "accept-encoding": "identity",
          ...options.headers,
          ...(token !== undefined && { authorization: `Bearer ${token}` }),
        },
        ...(options.body !== undefined && { body: options.body as Uint8Array<ArrayBuffer> }),
      },
      this.#fetch,
    );
    if (response.ok) return response;
    if (response.status === 401 && token !== undefined) this.#tokens.invalidate(token);
    const failure = parseFailure(response, token !== undefined);
    // A path with `/o?` is a listing or an upload, where a 404 can only mean that the bucket is
    // missing.
    const isBucketMissing = response.status === 404 && /\/o\?/.test(path);
    throw isBucketMissing ? new RemoteFailure("NoSuchBucket", 404, failure.message) : failure;
  }

  /**
   * Sends a request for one object. A 404 without Google's error text may come from an emulator or
   * a proxy, so a listing is used to confirm that the object is missing.
   */
  async #sendObjectRequest(
    method: string,
    location: ObjectLocation,
    query: string,
    attempt: Attempt,
    headers: Record<string, string> = {},
  ): Promise<BufferedResponse> {
    try {
      return await this.#send(method, objectPath(location) + query, attempt, { headers });
    } catch (error) {
      if (!(error instanceof RemoteFailure) || error.status !== 404 || isAbsent(error)) throw error;
      const { objects } = await this.list(location.bucket, { prefix: location.key }, attempt);
      if (!objects.some(({ key }) => key === location.key)) throw new RemoteFailure(ABSENT, 404);
      // The object may have been created after the 404, so report a retryable failure.
      throw new RemoteFailure(error.code, NO_RESPONSE, "status 404 for an object that is listed");
    }
  }
}

function objectPath({ bucket, key }: ObjectLocation): string {
  return `/storage/v1/b/${encodeURIComponent(bucket)}/o/${encodeURIComponent(key)}`;
}

function partKey({ uploadId }: Pick<UploadLocation, "uploadId">, number: number | ""): string {
  return `${PARTS_PREFIX}${uploadId}/${number}`;
}

function buildPrecondition({ ifAbsent }: DriverWriteOptions): Query {
  // Generation 0 matches only if the object does not exist.
  return ifAbsent ? { ifGenerationMatch: "0" } : {};
}

function formatQuery(query: Query): string {
  return new URLSearchParams(query).toString();
}

/** Builds a multipart/related body of the object's metadata and content. */
function buildMultipartBody(resource: object, bytes: Uint8Array) {
  const boundary = crypto.randomUUID();
  const head = utf8(
    `--${boundary}\r\nContent-Type: ${JSON_TYPE["content-type"]}\r\n\r\n${JSON.stringify(resource)}\r\n` +
      `--${boundary}\r\nContent-Type: application/octet-stream\r\n\r\n`,
  );
  const tail = utf8(`\r\n--${boundary}--\r\n`);
  const body = new Uint8Array(head.length + bytes.length + tail.length);
  body.set(head);
  body.set(bytes, head.length);
  body.set(tail, head.length + bytes.length);
  return { headers: { "content-type": `multipart/related; boundary=${boundary}` }, body };
}
