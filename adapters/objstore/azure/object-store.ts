/**
 * The Azure Blob Storage driver, using only `fetch` and WebCrypto. A multipart upload is a block
 * list; uncommitted blocks expire by themselves.
 */

import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import type { AzureSettings } from "../../../core/storage/objstore/azure-settings.ts";
import type {
  Attempt,
  DriverPutOptions,
  DriverReadOptions,
  DriverWriteOptions,
  ListPage,
  ListQuery,
  ObjectLocation,
  PartLocation,
  Payload,
  ReadObject,
  StoreDriver,
  UploadLocation,
  WriteResult,
} from "../../../core/storage/objstore/driver.ts";
import { ABSENT, codeForStatus, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import { openRemote, type RemoteStoreDeps } from "../../../core/storage/objstore/open.ts";
import { type BufferedResponse, parseModified, readCompleteXml, request } from "../request.ts";
import type { TokenSource } from "../token.ts";
import { elements, elementText, escapeXml } from "../xml.ts";
import { signWithAccountKey } from "./sign.ts";

export interface AzureDeps extends RemoteStoreDeps {
  /**
   * Supplies access tokens when the settings have neither an account key nor a shared access
   * signature (SAS).
   */
  readonly tokens: TokenSource;
}

/** Creates an object store on Azure, with the retries and checksums of the shared client. */
export function makeAzureStore(settings: AzureSettings, deps: AzureDeps): ObjectStore {
  return openRemote(new AzureDriver(settings, deps), settings, deps);
}

/**
 * This API version allows blocks of 4000 MiB, and is supported by every Azure cloud and by Azurite.
 */
const API_VERSION = "2021-08-06";
const METADATA_PREFIX = "x-ms-meta-";
const MAX_BLOCKS = 50_000;

type Headers = Record<string, string>;
type Query = Readonly<Record<string, string>>;

class AzureDriver implements StoreDriver {
  readonly maxParts = MAX_BLOCKS;
  readonly #settings: AzureSettings;
  readonly #tokens: TokenSource;
  readonly #fetch: Fetch | undefined;
  readonly #clock: Clock;

  constructor(settings: AzureSettings, { tokens, clock, fetch }: AzureDeps) {
    this.#settings = settings;
    this.#tokens = tokens;
    this.#fetch = fetch;
    this.#clock = clock;
  }

  async get(
    location: ObjectLocation,
    { range }: DriverReadOptions,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const headers = range === undefined ? {} : { "x-ms-range": range };
    return toReadObject(await this.#send("GET", location, attempt, { headers }));
  }

  async head(location: ObjectLocation, attempt: Attempt): Promise<ReadObject> {
    return toReadObject(await this.#send("HEAD", location, attempt));
  }

  async put(
    location: ObjectLocation,
    part: Payload,
    options: DriverPutOptions,
    attempt: Attempt,
  ): Promise<WriteResult> {
    const headers = {
      "x-ms-blob-type": "BlockBlob",
      "content-md5": part.md5,
      ...buildHeaders(options),
    };
    await this.#send("PUT", location, attempt, { headers, body: part.bytes });
    // Azure verifies the MD5 itself.
    return { opaqueEtag: true };
  }

  async delete(location: ObjectLocation, attempt: Attempt): Promise<void> {
    await this.#send("DELETE", location, attempt);
  }

  async list(bucket: string, listQuery: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, token } = listQuery;
    const query = {
      restype: "container",
      comp: "list",
      ...(prefix !== "" && { prefix }),
      ...(delimiter !== undefined && { delimiter }),
      ...(token !== undefined && { marker: token }),
    };
    const xml = readCompleteXml(
      await this.#send("GET", { bucket, key: "" }, attempt, { query }),
      "EnumerationResults",
    );
    const next = elementText(xml, "NextMarker");
    // An account with a hierarchical namespace lists its directories as blobs.
    const blobs = elements(xml, "Blob").filter(
      (item) => elementText(item, "ResourceType") !== "directory",
    );
    const objects = blobs.map((item) => ({
      key: elementText(item, "Name") ?? "",
      size: Number(elementText(item, "Content-Length")),
      ...parseModified(elementText(item, "Last-Modified")),
    }));
    return {
      objects,
      prefixes: elements(xml, "BlobPrefix").map((item) => elementText(item, "Name") ?? ""),
      ...(next && { token: next }),
    };
  }

  // Azure needs no request to start an upload. The ID only keeps its block IDs unique.
  async createMultipart(): Promise<string> {
    return crypto.randomUUID();
  }

  async putPart(location: PartLocation, part: Payload, attempt: Attempt): Promise<WriteResult> {
    // Azure requires all block IDs of a blob to have the same length.
    const id = utf8(`${location.uploadId}-${String(location.number).padStart(5, "0")}`).toBase64();
    const query = { comp: "block", blockid: id };
    const headers = { "content-md5": part.md5 };
    await this.#send("PUT", location, attempt, { query, headers, body: part.bytes });
    // Committing needs the block IDs, so the ID serves as the ETag.
    return { etag: id, opaqueEtag: true };
  }

  async completeMultipart(
    location: UploadLocation,
    etags: readonly string[],
    options: DriverWriteOptions,
    attempt: Attempt,
  ): Promise<void> {
    const blocks = etags.map((id) => `<Latest>${escapeXml(id)}</Latest>`).join("");
    const body = utf8(`<?xml version="1.0" encoding="utf-8"?><BlockList>${blocks}</BlockList>`);
    const query = { comp: "blocklist" };
    const headers = { "content-type": "application/xml", ...buildHeaders(options) };
    await this.#send("PUT", location, attempt, { query, headers, body });
  }

  async abortMultipart(): Promise<void> {}

  async #send(
    method: string,
    { bucket, key }: ObjectLocation,
    attempt: Attempt,
    options: {
      readonly query?: Query;
      readonly headers?: Headers;
      readonly body?: Uint8Array;
    } = {},
  ): Promise<BufferedResponse> {
    const { endpoint, identity } = this.#settings;
    const names = [bucket, ...(key === "" ? [] : key.split("/"))];
    const url = new URL(`${endpoint}/${names.map(encodeURIComponent).join("/")}`);
    for (const [name, value] of Object.entries(options.query ?? {}))
      url.searchParams.set(name, value);
    const headers: Headers = {
      "x-ms-version": API_VERSION,
      "x-ms-date": new Date(this.#clock.nowMs()).toUTCString(),
      ...options.headers,
    };
    let token: string | undefined;
    if (identity.kind === "key") {
      const call = { method, url, headers, size: options.body?.length ?? 0 };
      headers["authorization"] = signWithAccountKey(this.#settings.account, identity.key, call);
    } else if (identity.kind === "sas") {
      url.search += `${url.search === "" ? "?" : "&"}${identity.query}`;
    } else {
      token = await this.#tokens.token(attempt.signal);
      if (token !== undefined) headers["authorization"] = `Bearer ${token}`;
    }
    const response = await request(
      url,
      attempt,
      {
        method,
        // Request the bytes as stored.
        headers: { ...headers, "accept-encoding": "identity" },
        ...(options.body !== undefined && { body: options.body as Uint8Array<ArrayBuffer> }),
      },
      this.#fetch,
    );
    if (response.ok) return response;
    if (response.status === 401 && token !== undefined) this.#tokens.invalidate(token);
    throw parseFailure(method, response, token !== undefined);
  }
}

/**
 * Returns the condition and metadata headers of a write. Hyphens in metadata names become
 * underscores, because Azure requires identifiers.
 */
function buildHeaders({ ifAbsent, metadata }: DriverWriteOptions): Headers {
  const headers: Headers = ifAbsent ? { "if-none-match": "*" } : {};
  for (const [name, value] of Object.entries(metadata)) {
    headers[METADATA_PREFIX + name.replaceAll("-", "_")] = value;
  }
  return headers;
}

/** Maps Azure error codes to the statuses that the shared client expects. */
const STATUS_BY_ERROR_CODE: Readonly<Record<string, number>> = {
  BlobAlreadyExists: 412,
  // A concurrent write committed its blocks, which discards ours.
  InvalidBlockList: 409,
};

function parseFailure(
  method: string,
  { status, headers, bytes }: BufferedResponse,
  hasToken: boolean,
): RemoteFailure {
  const xml = fromUtf8(bytes);
  const code =
    headers.get("x-ms-error-code") ?? elementText(xml, "Code") ?? codeForStatus(method, status);
  const message = (elementText(xml, "Message") ?? "").split("\n")[0]!;
  if (status === 401 && hasToken) return new RemoteFailure("ExpiredToken", status, message);
  if (code === "BlobNotFound") return new RemoteFailure(ABSENT, status, message);
  if (code === "ContainerNotFound") return new RemoteFailure("NoSuchBucket", status, message);
  return new RemoteFailure(code, STATUS_BY_ERROR_CODE[code] ?? status, message);
}

function toReadObject({ headers, bytes }: BufferedResponse): ReadObject {
  const length = headers.get("content-length");
  const metadata: Record<string, string> = {};
  headers.forEach((value, name) => {
    if (name.startsWith(METADATA_PREFIX))
      metadata[name.slice(METADATA_PREFIX.length).replaceAll("_", "-")] = value;
  });
  const md5 = headers.get("content-md5");
  return {
    bytes,
    size: length === null ? undefined : Number(length),
    range: headers.get("content-range") ?? undefined,
    // Azure's own ETag is not a checksum, so the MD5 is reported in its place, in hex as on S3.
    ...(md5 !== null && { etag: Buffer.from(md5, "base64").toString("hex") }),
    opaqueEtag: md5 === null,
    metadata,
  };
}
