/**
 * A small S3 in memory that behaves like this or that service, and can be told to fail. It keeps to what S3's
 * documentation says of its requests; signatures it does not check.
 */
import { createHash } from "node:crypto";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { compareText } from "../../core/lib/bytes/text.ts";
import type { S3Service } from "./s3-service.ts";

/** How a service differs from S3. */
export interface Manner {
  /** If-None-Match on a write: S3 keeps it, B2, OVH and StorageGRID refuse it, MinIO of 2023 ignores it. */
  readonly conditions?: "kept" | "refused" | "ignored";
  /** x-amz-checksum-…: S3 keeps them, B2 refuses them, older services ignore them. */
  readonly checksums?: "kept" | "refused" | "ignored";
  /** ETags: the MD5, or another one each time; with `kms` the answer says why. */
  readonly etags?: "md5" | "random" | "kms";
  /** An old service has only the first version of listings, which goes on by `marker`. */
  readonly listings?: 1 | 2;
}

export interface Asked {
  readonly method: string;
  readonly bucket: string;
  readonly key: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage["headers"];
}

export interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

type Fault = Answer | "silence" | undefined;

interface Stored {
  readonly bytes: Buffer;
  readonly headers: Readonly<Record<string, string>>;
}

const PAGE = 50;

export class MockS3 implements S3Service {
  readonly name: string;
  endpoint = "";
  manner: Manner;
  /** Every request, in order. */
  readonly asked: Asked[] = [];
  /** Answers in the service's place: "silence" for never, undefined to let it do its work. */
  fault: (asked: Asked) => Fault | Promise<Fault> = () => undefined;
  /** Keys that listings do not show yet, or still show. */
  listed: (keys: string[]) => string[] = (keys) => keys;
  readonly buckets = new Map<string, Map<string, Stored>>();
  readonly #uploads = new Map<string, { parts: Map<number, Stored>; headers: Stored["headers"] }>();
  readonly #server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  constructor(name: string, manner: Manner = {}) {
    this.name = name;
    this.manner = manner;
  }

  /** On a port of its own, or again on the one that it had. */
  async listen(port = Number(new URL(this.endpoint || "http://x:0").port)): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(port, "127.0.0.1", resolve));
    const address = this.#server.address();
    this.endpoint = `http://127.0.0.1:${typeof address === "object" ? address?.port : 0}`;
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
    const asked = { method, bucket, key: names.join("/"), query: url.searchParams, headers };
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    this.asked.push(asked);
    const answer = (await this.fault(asked)) ?? this.#answer(asked, Buffer.concat(chunks));
    if (answer === "silence") return;
    const body = Buffer.from(answer.body ?? "");
    response.writeHead(answer.status, { "content-length": body.length, ...answer.headers });
    response.end(method === "HEAD" ? undefined : body);
  }

  #answer(asked: Asked, body: Buffer): Answer {
    const { method, key, query, headers } = asked;
    const objects = this.buckets.get(asked.bucket);
    if (objects === undefined) return failure(404, "NoSuchBucket");
    const checksum = Object.keys(headers).find((name) => name.startsWith("x-amz-checksum-"));
    if (checksum !== undefined && this.manner.checksums === "refused") {
      const text = `Unsupported header '${checksum}' received for this API call.`;
      return failure(400, "InvalidArgument", text);
    }
    const upload = query.get("uploadId");
    if (key === "") return this.#list(objects, query);
    if (method === "POST" && query.has("uploads")) return this.#begin(headers);
    if (upload !== null) return this.#uploadRequest(upload, asked, body, objects);
    if (method === "PUT") {
      const stored = this.#stored(body, headers);
      return this.#refused(asked, objects) ?? this.#put(objects, key, stored);
    }
    if (method === "DELETE") {
      objects.delete(key);
      return { status: 204 };
    }
    return read(objects.get(key), headers.range);
  }

  #refused({ key, headers }: Asked, objects: Map<string, Stored>): Answer | undefined {
    if (headers["if-none-match"] === undefined) return undefined;
    const { conditions = "kept" } = this.manner;
    if (conditions === "refused") {
      return failure(501, "NotImplemented", "Conditional object PUTs are not supported.");
    }
    const isTaken = conditions === "kept" && objects.has(key);
    return isTaken ? failure(412, "PreconditionFailed") : undefined;
  }

  #stored(bytes: Buffer, headers: IncomingMessage["headers"]): Stored {
    const { etags = "md5", checksums = "kept" } = this.manner;
    const md5 = createHash("md5").update(bytes).digest("hex");
    const kept = Object.entries(headers).filter(
      ([name]) =>
        name.startsWith("x-amz-meta-") ||
        (checksums === "kept" && name.startsWith("x-amz-checksum-crc")),
    );
    return {
      bytes,
      headers: {
        ...(Object.fromEntries(kept) as Record<string, string>),
        etag: `"${etags === "md5" ? md5 : crypto.randomUUID().replaceAll("-", "")}"`,
        ...(etags === "kms" && { "x-amz-server-side-encryption": "aws:kms" }),
      },
    };
  }

  #put(objects: Map<string, Stored>, key: string, stored: Stored): Answer {
    objects.set(key, stored);
    return { status: 200, headers: stored.headers };
  }

  #begin(headers: IncomingMessage["headers"]): Answer {
    const id = crypto.randomUUID();
    this.#uploads.set(id, {
      parts: new Map(),
      headers: this.#stored(Buffer.of(), headers).headers,
    });
    return xml("InitiateMultipartUploadResult", `<UploadId>${id}</UploadId>`);
  }

  #uploadRequest(id: string, asked: Asked, body: Buffer, objects: Map<string, Stored>): Answer {
    const upload = this.#uploads.get(id);
    if (upload === undefined) return failure(404, "NoSuchUpload");
    if (asked.method === "PUT") {
      const stored = this.#stored(body, {});
      upload.parts.set(Number(asked.query.get("partNumber")), stored);
      return { status: 200, headers: stored.headers };
    }
    const refused = asked.method === "POST" ? this.#refused(asked, objects) : undefined;
    if (refused !== undefined) return refused;
    this.#uploads.delete(id);
    if (asked.method === "DELETE") return { status: 204 };
    const parts = [...upload.parts].sort(([a], [b]) => a - b).map(([, { bytes }]) => bytes);
    const etag = `"${crypto.randomUUID().replaceAll("-", "")}-${parts.length}"`;
    objects.set(asked.key, {
      bytes: Buffer.concat(parts),
      headers: { ...upload.headers, etag },
    });
    return xml("CompleteMultipartUploadResult", `<ETag>${etag}</ETag>`);
  }

  #list(objects: Map<string, Stored>, query: URLSearchParams): Answer {
    const prefix = query.get("prefix") ?? "";
    const isV1 = this.manner.listings === 1;
    const after =
      (isV1
        ? query.get("marker")
        : (query.get("continuation-token") ?? query.get("start-after"))) ?? "";
    const delimiter = query.get("delimiter");
    const keys = this.listed([...objects.keys()]).sort(compareText);
    const found = new Map<string, string>();
    for (const key of keys) {
      if (!key.startsWith(prefix)) continue;
      const end = delimiter === null ? -1 : key.indexOf(delimiter, prefix.length);
      const name = end < 0 ? key : key.slice(0, end + 1);
      if (compareText(name, after) <= 0) continue;
      const text = name.replace(/[&<>]/g, (char) => `&#${char.charCodeAt(0)};`);
      const size = objects.get(key)?.bytes.length ?? 0;
      found.set(
        name,
        end < 0
          ? `<Contents><Key>${text}</Key><Size>${size}</Size></Contents>`
          : `<CommonPrefixes><Prefix>${text}</Prefix></CommonPrefixes>`,
      );
    }
    const page = [...found].slice(0, PAGE);
    const last = page.at(-1)?.[0].replace(/[&<>]/g, (char) => `&#${char.charCodeAt(0)};`);
    const more = found.size > PAGE;
    return xml(
      "ListBucketResult",
      `<IsTruncated>${more}</IsTruncated>${more && !isV1 ? `<NextContinuationToken>${last}</NextContinuationToken>` : ""}` +
        page.map(([, item]) => item).join(""),
    );
  }
}

function read(stored: Stored | undefined, range: string | undefined): Answer {
  if (stored === undefined) return failure(404, "NoSuchKey");
  const { bytes, headers } = stored;
  const [, first, last] = range?.match(/^bytes=(\d+)-(\d+)$/) ?? [];
  if (first === undefined) return { status: 200, headers, body: bytes };
  if (Number(first) >= bytes.length) return failure(416, "InvalidRange");
  const end = Math.min(Number(last) + 1, bytes.length);
  const given = { "content-range": `bytes ${first}-${end - 1}/${bytes.length}` };
  return {
    status: 206,
    headers: { ...headers, ...given },
    body: bytes.subarray(Number(first), end),
  };
}

export function failure(status: number, code: string, message = ""): Answer {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return { status, headers: { "content-type": "application/xml" }, body };
}

function xml(name: string, inside: string): Answer {
  const headers = { "content-type": "application/xml" };
  return { status: 200, headers, body: `<${name}>${inside}</${name}>` };
}
