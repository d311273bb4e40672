/**
 * The S3 driver that needs only `fetch`. It is faster than the AWS SDK on Bun, and is the only S3
 * driver in edge workers. Bun's built-in S3 client is unsuitable because it lacks conditional
 * writes, checksums and object metadata.
 */

import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import type { ObjectStore } from "../../../core/ports/object-store.ts";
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
import { openRemote, type RemoteStoreDeps } from "../../../core/storage/objstore/open.ts";
import type { S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import { parseModified, readCompleteXml } from "../request.ts";
import { elements, elementText, escapeXml } from "../xml.ts";
import { parseFailure, type S3Response, SignedHttp, type SigningDeps } from "./http.ts";

const METADATA_PREFIX = "x-amz-meta-";
/** The status assigned to a 200 response whose body reports an error. */
const ERROR_IN_BODY_STATUS = 500;

export type FetchS3Deps = RemoteStoreDeps & SigningDeps;

export function makeFetchS3Store(settings: S3Settings, deps: FetchS3Deps): ObjectStore {
  return openRemote(new FetchS3Driver(settings, deps), settings, deps);
}

class FetchS3Driver implements StoreDriver {
  readonly #settings: S3Settings;
  readonly #http: SignedHttp;

  constructor(settings: S3Settings, deps: FetchS3Deps) {
    this.#settings = settings;
    this.#http = new SignedHttp(settings, deps);
  }

  async get(
    location: ObjectLocation,
    { range, checksum }: DriverReadOptions,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const headers = {
      ...(checksum && { "x-amz-checksum-mode": "ENABLED" }),
      ...(range !== undefined && { range }),
    };
    return toReadObject(await this.#http.send("GET", location, attempt, { headers }));
  }

  async head(location: ObjectLocation, attempt: Attempt): Promise<ReadObject> {
    return toReadObject(await this.#http.send("HEAD", location, attempt));
  }

  async put(
    location: ObjectLocation,
    part: Payload,
    options: DriverPutOptions,
    attempt: Attempt,
  ): Promise<WriteResult> {
    const headers = {
      "content-md5": part.md5,
      ...(options.checksum && { "x-amz-checksum-crc32c": part.crc32c }),
      ...(options.ifAbsent && { "if-none-match": "*" }),
      ...this.#objectHeaders(options),
    };
    return toWriteResult(
      await this.#http.send("PUT", location, attempt, { headers, body: part.bytes }),
    );
  }

  async delete(location: ObjectLocation, attempt: Attempt): Promise<void> {
    await this.#http.send("DELETE", location, attempt);
  }

  async list(bucket: string, listQuery: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, token, marker } = listQuery;
    const query = {
      // A marker means that the caller is paging with version 1 of the listing API.
      ...(marker === undefined ? { "list-type": "2" } : { marker }),
      ...(prefix !== "" && { prefix }),
      ...(delimiter !== undefined && { delimiter }),
      ...(startAfter !== undefined && marker === undefined && { "start-after": startAfter }),
      ...(token !== undefined && { "continuation-token": token }),
    };
    const response = await this.#http.send("GET", { bucket, key: "" }, attempt, { query });
    return parseListPage(readCompleteXml(response, "ListBucketResult"));
  }

  async createMultipart(
    location: ObjectLocation,
    options: DriverWriteOptions,
    attempt: Attempt,
  ): Promise<string> {
    const request = { query: { uploads: "" }, headers: this.#objectHeaders(options) };
    const response = await this.#http.send("POST", location, attempt, request);
    return (
      elementText(readCompleteXml(response, "InitiateMultipartUploadResult"), "UploadId") ?? ""
    );
  }

  async putPart(location: PartLocation, part: Payload, attempt: Attempt): Promise<WriteResult> {
    const query = { partNumber: String(location.number), uploadId: location.uploadId };
    const request = { query, headers: { "content-md5": part.md5 }, body: part.bytes };
    return toWriteResult(await this.#http.send("PUT", location, attempt, request));
  }

  async completeMultipart(
    location: UploadLocation,
    etags: readonly string[],
    { ifAbsent }: DriverWriteOptions,
    attempt: Attempt,
  ): Promise<void> {
    const parts = etags.map((etag, index) => {
      const text = escapeXml(`"${etag}"`);
      return `<Part><PartNumber>${index + 1}</PartNumber><ETag>${text}</ETag></Part>`;
    });
    const name = "CompleteMultipartUpload";
    const xml = `<${name} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${parts.join("")}</${name}>`;
    const response = await this.#http.send("POST", location, attempt, {
      query: { uploadId: location.uploadId },
      headers: ifAbsent ? { "if-none-match": "*" } : {},
      body: utf8(xml),
    });
    // S3 sends status 200 before it assembles the parts, so a failure is reported in the body.
    if (elementText(fromUtf8(response.bytes), "Code") !== undefined) {
      throw parseFailure("POST", { ...response, status: ERROR_IN_BODY_STATUS });
    }
    // This call only checks that the response is complete.
    readCompleteXml(response, "CompleteMultipartUploadResult");
  }

  async abortMultipart(location: UploadLocation, attempt: Attempt): Promise<void> {
    await this.#http.send("DELETE", location, attempt, { query: { uploadId: location.uploadId } });
  }

  /** Returns the headers that create an object: metadata, storage class and encryption. */
  #objectHeaders({ metadata }: DriverWriteOptions): Record<string, string> {
    const { encryption, storageClass } = this.#settings;
    const headers: Record<string, string> = { "content-type": "application/octet-stream" };
    for (const [name, value] of Object.entries(metadata)) headers[METADATA_PREFIX + name] = value;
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

function toReadObject({ headers, bytes }: S3Response): ReadObject {
  const length = headers.get("content-length");
  const metadata: Record<string, string> = {};
  headers.forEach((value, name) => {
    if (name.startsWith(METADATA_PREFIX)) metadata[name.slice(METADATA_PREFIX.length)] = value;
  });
  return {
    bytes,
    size: length === null ? undefined : Number(length),
    range: headers.get("content-range") ?? undefined,
    ...toWriteResult({ headers }),
    metadata,
  };
}

/**
 * Extracts the checksums. A CRC with a "-" is a multipart checksum, and is ignored. With KMS or
 * customer keys, the ETag is opaque: it is not the content's MD5.
 */
function toWriteResult({ headers }: Pick<S3Response, "headers">): WriteResult {
  const crc = headers.get("x-amz-checksum-crc32c");
  return {
    etag: headers.get("etag")?.replaceAll('"', ""),
    crc32c: crc === null || crc.includes("-") ? undefined : crc,
    opaqueEtag:
      (headers.get("x-amz-server-side-encryption") ?? "AES256") !== "AES256" ||
      headers.has("x-amz-server-side-encryption-customer-algorithm"),
  };
}

function parseListPage(xml: string): ListPage {
  const truncated = elementText(xml, "IsTruncated") === "true";
  const token = truncated ? elementText(xml, "NextContinuationToken") : undefined;
  return {
    truncated,
    objects: elements(xml, "Contents").map((item) => ({
      key: elementText(item, "Key") ?? "",
      size: Number(elementText(item, "Size")),
      ...parseModified(elementText(item, "LastModified")),
    })),
    prefixes: elements(xml, "CommonPrefixes").map((item) => elementText(item, "Prefix") ?? ""),
    ...(token !== undefined && { token }),
  };
}
