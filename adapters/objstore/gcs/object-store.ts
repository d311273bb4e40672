/**
 * Google Cloud Storage by its JSON API, with nothing but `fetch`. An object in parts is what Google calls a composite:
 * parts are objects below `lokits/parts/`, joined by the service, and removed afterwards.
 */

import { utf8 } from "../../../core/lib/bytes/text.ts";
import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import {
  ABSENT,
  isAbsent,
  NO_ANSWER,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import type { GcsSettings } from "../../../core/storage/objstore/gcs-settings.ts";
import { openRemote, type RemoteWorld } from "../../../core/storage/objstore/open.ts";
import type {
  Attempt,
  ListPage,
  ListQuery,
  ObjectHeaders,
  ObjectPlace,
  PartPlace,
  Payload,
  PutHow,
  ReadHow,
  ReadObject,
  UploadPlace,
  Wire,
  WriteHow,
  Written,
} from "../../../core/storage/objstore/wire.ts";
import { type Answer, request } from "../request.ts";
import type { TokenSource } from "../token.ts";
import { failureOf, jsonOf, type Resource, resourceOf, timeOf, writtenOf } from "./answers.ts";

export interface GcsWorld extends RemoteWorld {
  readonly tokens: TokenSource;
}

export function makeGcsStore(settings: GcsSettings, world: GcsWorld): ObjectStore {
  return openRemote(new GcsWire(settings.endpoint, world), settings, world);
}

const PARTS = "lokits/parts/";
/** What a request to join takes. */
const PARTS_MAX = 32;
const JSON_TYPE = { "content-type": "application/json; charset=UTF-8" };

type Query = Readonly<Record<string, string>>;

class GcsWire implements Wire {
  readonly partsMax = PARTS_MAX;
  readonly #endpoint: string;
  readonly #tokens: TokenSource;
  readonly #fetch: Fetch | undefined;

  constructor(endpoint: string, { tokens, fetch }: GcsWorld) {
    this.#endpoint = endpoint;
    this.#tokens = tokens;
    this.#fetch = fetch;
  }

  async get(place: ObjectPlace, { range }: ReadHow, attempt: Attempt): Promise<ReadObject> {
    const headers = range === undefined ? {} : { range };
    const { headers: said, bytes } = await this.#sendFor(
      "GET",
      place,
      "?alt=media",
      attempt,
      headers,
    );
    const length = said.get("content-length");
    return {
      bytes,
      size: length === null ? undefined : Number(length),
      range: said.get("content-range") ?? undefined,
      crc32c: /crc32c=([^,]+)/.exec(said.get("x-goog-hash") ?? "")?.[1],
      metadata: {},
      opaqueEtag: true,
    };
  }

  async head(place: ObjectPlace, attempt: Attempt): Promise<ObjectHeaders> {
    const answer = await this.#sendFor("GET", place, "?fields=crc32c,metadata", attempt);
    const { crc32c, metadata = {} } = resourceOf(answer);
    return { crc32c, metadata, opaqueEtag: true };
  }

  async put(place: ObjectPlace, part: Payload, how: PutHow, attempt: Attempt): Promise<Written> {
    const { crc32c, bytes } = part;
    const about = { name: place.key, crc32c, metadata: how.metadata };
    const query = { uploadType: "multipart", fields: "crc32c", ...conditionOf(how) };
    const path = `/upload/storage/v1/b/${encodeURIComponent(place.bucket)}/o?${textOf(query)}`;
    const { headers, body } = related(about, bytes);
    return writtenOf(await this.#send("POST", path, attempt, { headers, body }));
  }

  async delete(place: ObjectPlace, attempt: Attempt): Promise<void> {
    await this.#sendFor("DELETE", place, "", attempt);
  }

  async list(bucket: string, query: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, token } = query;
    const asked = {
      fields: "items(name,size,updated),prefixes,nextPageToken",
      ...(prefix !== "" && { prefix }),
      ...(delimiter !== undefined && { delimiter }),
      ...(startAfter !== undefined && { startOffset: startAfter }),
      ...(token !== undefined && { pageToken: token }),
    };
    const path = `/storage/v1/b/${encodeURIComponent(bucket)}/o?${textOf(asked)}`;
    const json = jsonOf(await this.#send("GET", path, attempt)) as {
      items?: Resource[];
      prefixes?: string[];
      nextPageToken?: string;
    };
    return {
      objects: (json.items ?? [])
        // Google begins with that name.
        .filter(({ name }) => name !== startAfter)
        .map(({ name, size, updated }) => ({ key: name, size: Number(size), ...timeOf(updated) })),
      prefixes: json.prefixes ?? [],
      ...(json.nextPageToken && { token: json.nextPageToken }),
    };
  }

  async beginParts(): Promise<string> {
    return crypto.randomUUID();
  }

  async putPart(place: PartPlace, part: Payload, attempt: Attempt): Promise<Written> {
    const own = { bucket: place.bucket, key: partKey(place, place.number) };
    const how = { ifAbsent: false, metadata: {}, checksum: true };
    // Whoever joins them must know how many there are: the name stands for the part.
    return { ...(await this.put(own, part, how, attempt)), etag: own.key };
  }

  async joinParts(
    place: UploadPlace,
    etags: readonly string[],
    how: WriteHow,
    attempt: Attempt,
  ): Promise<void> {
    const body = utf8(
      JSON.stringify({
        sourceObjects: etags.map((name) => ({ name })),
        destination: { contentType: "application/octet-stream", metadata: how.metadata },
      }),
    );
    const path = `${objectPath(place)}/compose?${textOf({ fields: "crc32c", ...conditionOf(how) })}`;
    await this.#send("POST", path, attempt, { headers: JSON_TYPE, body });
    await this.dropParts(place, attempt);
  }

  /** What cannot be removed now is left: nobody reads it. */
  async dropParts(place: UploadPlace, attempt: Attempt): Promise<void> {
    const { bucket } = place;
    const prefix = partKey(place, "");
    const page = await this.list(bucket, { prefix }, attempt).catch(() => undefined);
    const drops = (page?.objects ?? []).map(({ key }) => this.delete({ bucket, key }, attempt));
    await Promise.allSettled(drops);
  }

  async #send(
    method: string,
    path: string,
    attempt: Attempt,
    more: { readonly headers?: Record<string, string>; readonly body?: Uint8Array } = {},
  ): Promise<Answer> {
    const token = await this.#tokens.token(attempt.signal);
    const answer = await request(
      new URL(this.#endpoint + path),
      attempt,
      {
        method,
        headers: {
          // Bytes are to come as they are stored.
          "accept-encoding": "identity",
          ...more.headers,
          ...(token !== undefined && { authorization: `Bearer ${token}` }),
        },
        ...(more.body !== undefined && { body: more.body as Uint8Array<ArrayBuffer> }),
      },
      this.#fetch,
    );
    if (answer.ok) return answer;
    if (answer.status === 401 && token !== undefined) this.#tokens.expired(token);
    const failure = failureOf(answer, token !== undefined);
    // A listing and an upload name no object that could be missing.
    const isBucket = answer.status === 404 && /\/o\?/.test(path);
    throw isBucket ? new RemoteFailure("NoSuchBucket", 404, failure.message) : failure;
  }

  /** A 404 that is not in Google's words may be an emulator's or a proxy's, so a listing decides. */
  async #sendFor(
    method: string,
    place: ObjectPlace,
    query: string,
    attempt: Attempt,
    headers: Record<string, string> = {},
  ): Promise<Answer> {
    try {
      return await this.#send(method, objectPath(place) + query, attempt, { headers });
    } catch (error) {
      if (!(error instanceof RemoteFailure) || error.status !== 404 || isAbsent(error)) throw error;
      const { objects } = await this.list(place.bucket, { prefix: place.key }, attempt);
      if (!objects.some(({ key }) => key === place.key)) throw new RemoteFailure(ABSENT, 404);
      // It may have been written since, so the request is worth a retry.
      throw new RemoteFailure(error.code, NO_ANSWER, "status 404 for an object that is listed");
    }
  }
}

function objectPath({ bucket, key }: ObjectPlace): string {
  return `/storage/v1/b/${encodeURIComponent(bucket)}/o/${encodeURIComponent(key)}`;
}

function partKey({ uploadId }: Pick<UploadPlace, "uploadId">, number: number | ""): string {
  return `${PARTS}${uploadId}/${number}`;
}

function conditionOf({ ifAbsent }: WriteHow): Query {
  return ifAbsent ? { ifGenerationMatch: "0" } : {};
}

function textOf(query: Query): string {
  return new URLSearchParams(query).toString();
}

/** What is said of an object and its bytes, in one body. */
function related(about: object, bytes: Uint8Array) {
  const boundary = crypto.randomUUID();
  const head = utf8(
    `--${boundary}\r\nContent-Type: ${JSON_TYPE["content-type"]}\r\n\r\n${JSON.stringify(about)}\r\n` +
      `--${boundary}\r\nContent-Type: application/octet-stream\r\n\r\n`,
  );
  const tail = utf8(`\r\n--${boundary}--\r\n`);
  const body = new Uint8Array(head.length + bytes.length + tail.length);
  body.set(head);
  body.set(bytes, head.length);
  body.set(tail, head.length + bytes.length);
  return { headers: { "content-type": `multipart/related; boundary=${boundary}` }, body };
}
