/**
 * An in-memory S3 server with configurable provider capabilities and fault injection. It follows
 * the S3 documentation but does not check signatures.
 */
import { createHash } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { compareText } from "../../core/lib/bytes/text.ts";
import type { S3Service } from "./s3-service.ts";

/** How a service differs from S3. */
export interface MockCapabilities {
  /**
   * How a write with If-None-Match is handled. S3 enforces the condition. B2, OVH and
   * StorageGRID reject the request. MinIO ignored the header in 2023.
   */
  readonly conditionalWrites?: "supported" | "rejected" | "ignored";
  /**
   * How `x-amz-checksum-…` headers are handled. S3 stores them, B2 rejects the request, and older
   * services ignore them.
   */
  readonly checksums?: "supported" | "rejected" | "ignored";
  /**
   * ETags are MD5 hashes or random. With `kms` they are random and the response has the encryption
   * header.
   */
  readonly etags?: "md5" | "random" | "kms";
  /**
   * The supported version of ListObjects. Version 1 paginates with `marker` instead of a
   * continuation token.
   */
  readonly listObjectsVersion?: 1 | 2;
}

export interface MockS3Request {
  readonly method: string;
  readonly bucket: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage["headers"];
}

export interface MockS3Response {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

type Fault = MockS3Response | "silence" | undefined;

interface StoredObject {
  readonly bytes: Buffer;
  readonly headers: Readonly<Record<string, string>>;
}

const PAGE_SIZE = 50;

export class MockS3 implements S3Service {
  readonly name: string;
  endpoint = "";
  capabilities: MockCapabilities;
  /** Every request, in order. */
  readonly requests: MockS3Request[] = [];
  /**
   * Overrides the response. "silence" never responds, and undefined handles the request normally.
   */
  fault: (s3Request: MockS3Request) => Fault | Promise<Fault> = () => undefined;
  /** Transforms the listed keys, to simulate stale listings. */
  transformListing: (keys: string[]) => string[] = (keys) => keys;
  readonly buckets = new Map<string, Map<string, StoredObject>>();
  readonly #uploads = new Map<
    string,
    { parts: Map<number, StoredObject>; headers: StoredObject["headers"] }
  >();
  readonly #server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  constructor(name: string, capabilities: MockCapabilities = {}) {
    this.name = name;
    this.capabilities = capabilities;
  }

  /** Listens on a free port, or on the previous port after a restart. */
  async listen(
    port = Number(new URL(this.endpoint || "http://x:0").port),
    host = "127.0.0.1",
  ): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(port, host, resolve));
    const address = this.#server.address();
    this.endpoint = `http://${host}:${typeof address === "object" ? address?.port : 0}`;
    return this;
  }

  async makeBucket(name: string): Promise<void> {
    this.buckets.set(name, new Map());
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "GET", headers } = request;
    const url = new URL(request.url ?? "/", "http://localhost");
    const [bucket = "", ...names] = url.pathname.slice(1).split("/").map(decodeURIComponent);
    const s3Request = { method, bucket, key: names.join("/"), query: url.searchParams, headers };
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    this.requests.push(s3Request);
    const reply = (await this.fault(s3Request)) ?? this.#handle(s3Request, Buffer.concat(chunks));
    if (reply === "silence") return;
    const body = Buffer.from(reply.body ?? "");
    response.writeHead(reply.status, { "content-length": body.length, ...reply.headers });
    response.end(method === "HEAD" ? undefined : body);
  }

  #handle(s3Request: MockS3Request, body: Buffer): MockS3Response {
    const { method, key, query, headers } = s3Request;
    const objects = this.buckets.get(s3Request.bucket);
    if (objects === undefined) return failure(404, "NoSuchBucket");
    const checksum = Object.keys(headers).find((name) => name.startsWith("x-amz-checksum-"));
    if (checksum !== undefined && this.capabilities.checksums === "rejected") {
      const text = `Unsupported header '${checksum}' received for this API call.`;
      return failure(400, "InvalidArgument", text);
    }
    const upload = query.get("uploadId");
    if (key === "") return this.#list(objects, query);
    if (method === "POST" && query.has("uploads")) return this.#startUpload(headers);
    if (upload !== null) return this.#uploadRequest(upload, s3Request, body, objects);
    if (method === "PUT") {
      const stored = this.#createObject(body, headers);
      return this.#checkCondition(s3Request, objects) ?? this.#put(objects, key, stored);
    }
    if (method === "DELETE") {
      objects.delete(key);
      return { status: 204 };
    }
    return getObject(objects.get(key), headers.range);
  }

  #checkCondition(
    { key, headers }: MockS3Request,
    objects: Map<string, StoredObject>,
  ): MockS3Response | undefined {
    if (headers["if-none-match"] === undefined) return undefined;
    const { conditionalWrites = "supported" } = this.capabilities;
    if (conditionalWrites === "rejected") {
      return failure(501, "NotImplemented", "Conditional object PUTs are not supported.");
    }
    const isTaken = conditionalWrites === "supported" && objects.has(key);
    return isTaken ? failure(412, "PreconditionFailed") : undefined;
  }

  #createObject(bytes: Buffer, headers: IncomingMessage["headers"]): StoredObject {
    const { etags = "md5", checksums = "supported" } = this.capabilities;
    const md5 = createHash("md5").update(bytes).digest("hex");
    const storedHeaders = Object.entries(headers).filter(
      ([name]) =>
        name.startsWith("x-amz-meta-") ||
        (checksums === "supported" && name.startsWith("x-amz-checksum-crc")),
    );
    return {
      bytes,
      headers: {
        ...(Object.fromEntries(storedHeaders) as Record<string, string>),
        etag: `"${etags === "md5" ? md5 : crypto.randomUUID().replaceAll("-", "")}"`,
        ...(etags === "kms" && { "x-amz-server-side-encryption": "aws:kms" }),
      },
    };
  }

  #put(objects: Map<string, StoredObject>, key: string, stored: StoredObject): MockS3Response {
    objects.set(key, stored);
    return { status: 200, headers: stored.headers };
  }

  #startUpload(headers: IncomingMessage["headers"]): MockS3Response {
    const id = crypto.randomUUID();
    this.#uploads.set(id, {
      parts: new Map(),
      headers: this.#createObject(Buffer.of(), headers).headers,
    });
    return xmlResponse("InitiateMultipartUploadResult", `<UploadId>${id}</UploadId>`);
  }

  /**
   * Handles a step of a multipart upload: PUT adds a part, POST completes the upload, and DELETE
   * aborts it.
   */
  #uploadRequest(
    id: string,
    s3Request: MockS3Request,
    body: Buffer,
    objects: Map<string, StoredObject>,
  ): MockS3Response {
    const upload = this.#uploads.get(id);
    if (upload === undefined) return failure(404, "NoSuchUpload");
    if (s3Request.method === "PUT") {
      const stored = this.#createObject(body, {});
      upload.parts.set(Number(s3Request.query.get("partNumber")), stored);
      return { status: 200, headers: stored.headers };
    }
    const rejection =
      s3Request.method === "POST" ? this.#checkCondition(s3Request, objects) : undefined;
    if (rejection !== undefined) return rejection;
    this.#uploads.delete(id);
    if (s3Request.method === "DELETE") return { status: 204 };
    const parts = [...upload.parts].sort(([a], [b]) => a - b).map(([, { bytes }]) => bytes);
    const etag = `"${crypto.randomUUID().replaceAll("-", "")}-${parts.length}"`;
    objects.set(s3Request.key, {
      bytes: Buffer.concat(parts),
      headers: { ...upload.headers, etag },
    });
    return xmlResponse("CompleteMultipartUploadResult", `<ETag>${etag}</ETag>`);
  }

  #list(objects: Map<string, StoredObject>, query: URLSearchParams): MockS3Response {
    const prefix = query.get("prefix") ?? "";
    const isV1 = this.capabilities.listObjectsVersion === 1;
    const v2Cursor = query.get("continuation-token") ?? query.get("start-after");
    const after = (isV1 ? query.get("marker") : v2Cursor) ?? "";
    const delimiter = query.get("delimiter");
    const keys = this.transformListing([...objects.keys()]).sort(compareText);
    const xmlByName = new Map<string, string>();
    for (const key of keys) {
      if (!key.startsWith(prefix)) continue;
      const end = delimiter === null ? -1 : key.indexOf(delimiter, prefix.length);
      const name = end < 0 ? key : key.slice(0, end + 1);
      if (compareText(name, after) <= 0) continue;
      const text = escapeXml(name);
      const size = objects.get(key)?.bytes.length ?? 0;
      xmlByName.set(
        name,
        end < 0
          ? `<Contents><Key>${text}</Key><Size>${size}</Size></Contents>`
          : `<CommonPrefixes><Prefix>${text}</Prefix></CommonPrefixes>`,
      );
    }
    const page = [...xmlByName].slice(0, PAGE_SIZE);
    const isTruncated = xmlByName.size > PAGE_SIZE;
    const elements = [`<IsTruncated>${isTruncated}</IsTruncated>`];
    if (isTruncated && !isV1) {
      const [lastName] = page.at(-1)!;
      elements.push(`<NextContinuationToken>${escapeXml(lastName)}</NextContinuationToken>`);
    }
    for (const [, element] of page) elements.push(element);
    return xmlResponse("ListBucketResult", elements.join(""));
  }
}

function escapeXml(text: string): string {
  return text.replace(/[&<>]/g, (char) => `&#${char.charCodeAt(0)};`);
}

function getObject(stored: StoredObject | undefined, range: string | undefined): MockS3Response {
  if (stored === undefined) return failure(404, "NoSuchKey");
  const { bytes, headers } = stored;
  const [, first, last] = range?.match(/^bytes=(\d+)-(\d+)$/) ?? [];
  if (first === undefined) return { status: 200, headers, body: bytes };
  if (Number(first) >= bytes.length) return failure(416, "InvalidRange");
  const end = Math.min(Number(last) + 1, bytes.length);
  const rangeHeader = { "content-range": `bytes ${first}-${end - 1}/${bytes.length}` };
  return {
    status: 206,
    headers: { ...headers, ...rangeHeader },
    body: bytes.subarray(Number(first), end),
  };
}

/** Builds an S3 error response. */
export function failure(status: number, code: string, message = ""): MockS3Response {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return { status, headers: { "content-type": "application/xml" }, body };
}

function xmlResponse(name: string, content: string): MockS3Response {
  const headers = { "content-type": "application/xml" };
  return { status: 200, headers, body: `<${name}>${content}</${name}>` };
}
