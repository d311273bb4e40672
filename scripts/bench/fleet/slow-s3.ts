/**
 * An in-memory S3 server for benchmarks, which adds latency and counts requests. It serves one
 * bucket with path-style URLs, and checks no signatures.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";

/** 80 MB/s for each connection. */
const BYTES_PER_MS = 80_000;

interface StoredObject {
  readonly body: Buffer<ArrayBuffer>;
  readonly etag: string;
  readonly modified: Date;
}

interface Reply {
  readonly status: number;
  readonly headers?: Record<string, string>;
  readonly body?: string | Buffer<ArrayBuffer>;
}

export class SlowS3 {
  /** The time to the first byte. At 0, the bandwidth is not limited either. */
  latencyMs = 0;
  reads = 0;
  writes = 0;
  readonly objects = new Map<string, StoredObject>();
  readonly #server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: async (request) => {
      const { body = "", ...init } = await this.#reply(request);
      const sent = request.method === "GET" ? body.length : 0;
      if (this.latencyMs > 0) await Bun.sleep(this.latencyMs + sent / BYTES_PER_MS);
      return new Response(body, init);
    },
  });

  get url(): string {
    return this.#server.url.origin;
  }

  stop(): Promise<void> {
    return this.#server.stop(true);
  }

  /** Copies a filesystem bucket of the tenant `fake`, in which the names of chunks are in base64. */
  addFolder(folder: string): void {
    for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      const key = relative(folder, path).replace(
        /^(fake\/\w+\/)(.+)/,
        (_, stream, name) => stream + atob(name),
      );
      this.#put(key, readFileSync(path), new Headers());
    }
  }

  async #reply(request: Request): Promise<Reply> {
    const url = new URL(request.url);
    // The path is `/<bucket>/<key>`.
    const key = decodeURIComponent(url.pathname).split("/").slice(2).join("/");
    switch (request.method) {
      case "PUT":
        return this.#put(key, Buffer.from(await request.arrayBuffer()), request.headers);
      case "DELETE":
        this.objects.delete(key);
        return { status: 204 };
      case "GET":
      case "HEAD":
        this.reads++;
        return key === "" ? this.#list(url.searchParams) : this.#get(key, request.headers);
      default:
        return failure(501, "NotImplemented");
    }
  }

  #put(key: string, sent: Buffer<ArrayBuffer>, headers: Headers): Reply {
    const found = this.objects.get(key);
    const expected = headers.get("if-match");
    if ((headers.has("if-none-match") && found) || (expected && expected !== found?.etag))
      return failure(412, "PreconditionFailed");
    const body = headers.has("x-amz-decoded-content-length") ? decodeAwsChunked(sent) : sent;
    const etag = `"${createHash("md5").update(body).digest("hex")}"`;
    this.objects.set(key, { body, etag, modified: new Date() });
    this.writes++;
    return { status: 200, headers: { etag } };
  }

  #get(key: string, requestHeaders: Headers): Reply {
    const found = this.objects.get(key);
    if (found === undefined) return failure(404, "NoSuchKey");
    const { body, etag, modified } = found;
    const headers = { etag, "last-modified": modified.toUTCString() };
    const [range, from, to] = /bytes=(\d*)-(\d*)/.exec(requestHeaders.get("range") ?? "") ?? [];
    if (range === undefined) return { status: 200, headers, body };
    // A range without a start, `bytes=-N`, asks for the last N bytes.
    const first = from ? Number(from) : Math.max(0, body.length - Number(to));
    const last = from && to ? Math.min(body.length - 1, Number(to)) : body.length - 1;
    return {
      status: 206,
      headers: { ...headers, "content-range": `bytes ${first}-${last}/${body.length}` },
      body: body.subarray(first, last + 1),
    };
  }

  #list(params: URLSearchParams): Reply {
    const prefix = params.get("prefix") ?? "";
    const delimiter = params.get("delimiter");
    const after = params.get("continuation-token") ?? params.get("start-after") ?? "";
    const names = new Set<string>();
    for (const key of this.objects.keys()) {
      if (!key.startsWith(prefix)) continue;
      const delimiterIndex = delimiter ? key.indexOf(delimiter, prefix.length) : -1;
      names.add(delimiterIndex < 0 ? key : key.slice(0, delimiterIndex + 1));
    }
    const remaining = [...names].filter((name) => name > after).sort();
    const page = remaining.slice(0, Math.min(1000, Number(params.get("max-keys") ?? 1000)));
    const isTruncated = remaining.length > page.length;
    const rows = page.map((name) => {
      const found = this.objects.get(name);
      // A name that is not an object's key is a folder.
      if (found === undefined) return xml("CommonPrefixes", xml("Prefix", Bun.escapeHTML(name)));
      return xml(
        "Contents",
        xml("Key", Bun.escapeHTML(name)),
        xml("LastModified", found.modified.toISOString()),
        xml("ETag", found.etag),
        xml("Size", found.body.length),
      );
    });
    const body = xml(
      "ListBucketResult",
      xml("IsTruncated", isTruncated),
      xml("KeyCount", page.length),
      isTruncated ? xml("NextContinuationToken", Bun.escapeHTML(page.at(-1)!)) : "",
      ...rows,
    );
    return { status: 200, body };
  }
}

function xml(tag: string, ...content: (string | number | boolean)[]): string {
  return `<${tag}>${content.join("")}</${tag}>`;
}

function failure(status: number, code: string): Reply {
  return { status, body: xml("Error", xml("Code", code)) };
}

/**
 * Removes the `aws-chunked` framing, in which each chunk is preceded by a line with its size in
 * hex.
 */
function decodeAwsChunked(body: Buffer): Buffer<ArrayBuffer> {
  const chunks: Buffer[] = [];
  for (let offset = 0; ;) {
    const end = body.indexOf("\r\n", offset);
    const size = Number.parseInt(body.toString("latin1", offset, end), 16);
    if (!size) return Buffer.concat(chunks);
    chunks.push(body.subarray(end + 2, end + 2 + size));
    offset = end + 4 + size;
  }
}
