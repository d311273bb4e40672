/**
 * S3 with nothing but `fetch`: the fast path on Bun, and the only one in edge workers. Bun's own S3 client does not do,
 * because it has no conditional writes, checksums or object metadata.
 */
import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
import { NO_ANSWER, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import { openRemote, type RemoteWorld } from "../../../core/storage/objstore/open.ts";
import type { S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import type {
  Attempt,
  ListPage,
  ListQuery,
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
import { elements, escapeXml, textOf } from "../xml.ts";
import { failureOf, type Reply, SignedHttp, type SigningWorld } from "./http.ts";

const META = "x-amz-meta-";
/** The status of an answer whose body says that it is a failure after all. */
const LATE_FAILURE = 500;

export type FetchS3World = RemoteWorld & SigningWorld;

export function makeFetchS3Store(settings: S3Settings, world: FetchS3World): ObjectStore {
  return openRemote(new FetchWire(settings, world), settings, world);
}

class FetchWire implements Wire {
  readonly #settings: S3Settings;
  readonly #http: SignedHttp;

  constructor(settings: S3Settings, world: FetchS3World) {
    this.#settings = settings;
    this.#http = new SignedHttp(settings, world);
  }

  async get(
    place: ObjectPlace,
    { range, checksum }: ReadHow,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const headers = {
      ...(checksum && { "x-amz-checksum-mode": "ENABLED" }),
      ...(range !== undefined && { range }),
    };
    return found(await this.#http.send("GET", place, attempt, { headers }));
  }

  async head(place: ObjectPlace, attempt: Attempt): Promise<ReadObject> {
    return found(await this.#http.send("HEAD", place, attempt));
  }

  async put(place: ObjectPlace, part: Payload, how: PutHow, attempt: Attempt): Promise<Written> {
    const headers = {
      "content-md5": part.md5,
      ...(how.checksum && { "x-amz-checksum-crc32c": part.crc32c }),
      ...(how.ifAbsent && { "if-none-match": "*" }),
      ...this.#objectHeaders(how),
    };
    return written(await this.#http.send("PUT", place, attempt, { headers, body: part.bytes }));
  }

  async delete(place: ObjectPlace, attempt: Attempt): Promise<void> {
    await this.#http.send("DELETE", place, attempt);
  }

  async list(bucket: string, asked: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, token, marker } = asked;
    const query = {
      ...(marker === undefined ? { "list-type": "2" } : { marker }),
      ...(prefix !== "" && { prefix }),
      ...(delimiter !== undefined && { delimiter }),
      ...(startAfter !== undefined && marker === undefined && { "start-after": startAfter }),
      ...(token !== undefined && { "continuation-token": token }),
    };
    const reply = await this.#http.send("GET", { bucket, key: "" }, attempt, { query });
    return pageOf(wholeXml(reply, "ListBucketResult"));
  }

  async beginParts(place: ObjectPlace, how: WriteHow, attempt: Attempt): Promise<string> {
    const more = { query: { uploads: "" }, headers: this.#objectHeaders(how) };
    const reply = await this.#http.send("POST", place, attempt, more);
    return textOf(wholeXml(reply, "InitiateMultipartUploadResult"), "UploadId") ?? "";
  }

  async putPart(place: PartPlace, part: Payload, attempt: Attempt): Promise<Written> {
    const query = { partNumber: String(place.number), uploadId: place.uploadId };
    const more = { query, headers: { "content-md5": part.md5 }, body: part.bytes };
    return written(await this.#http.send("PUT", place, attempt, more));
  }

  async joinParts(
    place: UploadPlace,
    etags: readonly string[],
    { ifAbsent }: WriteHow,
    attempt: Attempt,
  ): Promise<void> {
    const parts = etags.map((etag, index) => {
      const text = escapeXml(`"${etag}"`);
      return `<Part><PartNumber>${index + 1}</PartNumber><ETag>${text}</ETag></Part>`;
    });
    const name = "CompleteMultipartUpload";
    const xml = `<${name} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${parts.join("")}</${name}>`;
    const reply = await this.#http.send("POST", place, attempt, {
      query: { uploadId: place.uploadId },
      headers: ifAbsent ? { "if-none-match": "*" } : {},
      body: utf8(xml),
    });
    // S3 answers 200 before it starts, and may fail after that.
    if (textOf(fromUtf8(reply.bytes), "Code") !== undefined) {
      throw failureOf("POST", { ...reply, status: LATE_FAILURE });
    }
    wholeXml(reply, "CompleteMultipartUploadResult");
  }

  async dropParts(place: UploadPlace, attempt: Attempt): Promise<void> {
    await this.#http.send("DELETE", place, attempt, { query: { uploadId: place.uploadId } });
  }

  /** What is said of an object as it is begun. */
  #objectHeaders({ metadata }: WriteHow): Record<string, string> {
    const { encryption, storageClass } = this.#settings;
    const headers: Record<string, string> = { "content-type": "application/octet-stream" };
    for (const [name, value] of Object.entries(metadata)) headers[META + name] = value;
    if (storageClass !== undefined) headers["x-amz-storage-class"] = storageClass;
    if (encryption?.kind === "s3") headers["x-amz-server-side-encryption"] = "AES256";
    if (encryption?.kind === "kms") {
      const name = "x-amz-server-side-encryption";
      headers[name] = "aws:kms";
      if (encryption.keyId) headers[`${name}-aws-kms-key-id`] = encryption.keyId;
      if (encryption.context) headers[`${name}-context`] = encryption.context;
    }
    return headers;
  }
}

function found({ headers, bytes }: Reply): ReadObject {
  const length = headers.get("content-length");
  const metadata: Record<string, string> = {};
  headers.forEach((value, name) => {
    if (name.startsWith(META)) metadata[name.slice(META.length)] = value;
  });
  return {
    bytes,
    size: length === null ? undefined : Number(length),
    range: headers.get("content-range") ?? undefined,
    ...written({ headers }),
    metadata,
  };
}

function written({ headers }: Pick<Reply, "headers">): Written {
  const crc = headers.get("x-amz-checksum-crc32c");
  return {
    etag: headers.get("etag")?.replaceAll('"', ""),
    crc32c: crc === null || crc.includes("-") ? undefined : crc,
    opaqueEtag:
      (headers.get("x-amz-server-side-encryption") ?? "AES256") !== "AES256" ||
      headers.has("x-amz-server-side-encryption-customer-algorithm"),
  };
}

/** An answer of no announced size may have been cut short: a listing without its end would be a shorter one. */
function wholeXml({ bytes }: Reply, name: string): string {
  const xml = fromUtf8(bytes);
  if (xml.trimEnd().endsWith(`</${name}>`)) return xml;
  throw new RemoteFailure("IncompleteBody", NO_ANSWER, `${bytes.length} bytes are no ${name}`);
}

function pageOf(xml: string): ListPage {
  const truncated = textOf(xml, "IsTruncated") === "true";
  const token = truncated ? textOf(xml, "NextContinuationToken") : undefined;
  return {
    truncated,
    objects: elements(xml, "Contents").map((item) => ({
      key: textOf(item, "Key") ?? "",
      size: Number(textOf(item, "Size")),
      ...timeOf(textOf(item, "LastModified")),
    })),
    prefixes: elements(xml, "CommonPrefixes").map((item) => textOf(item, "Prefix") ?? ""),
    ...(token !== undefined && { token }),
  };
}

function timeOf(text: string | undefined): { modifiedMs?: number } {
  const modifiedMs = Date.parse(text ?? "");
  return Number.isNaN(modifiedMs) ? {} : { modifiedMs };
}
