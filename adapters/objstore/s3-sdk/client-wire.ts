/** Requests to S3 as commands of Amazon's client. */

import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsCommand,
  ListObjectsV2Command,
  type ListObjectsV2Output,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { readBody } from "../../../core/storage/objstore/body.ts";
import { ABSENT, NO_ANSWER, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import type { Encryption, S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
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
import { failureOf } from "./failure.ts";

export class ClientWire implements Wire {
  readonly #client: S3Client;
  readonly #extras: ReturnType<typeof extrasOf>;

  constructor(client: S3Client, { encryption, storageClass }: S3Settings) {
    this.#client = client;
    this.#extras = extrasOf(encryption, storageClass);
  }

  async get(
    { bucket, key }: ObjectPlace,
    { range, checksum }: ReadHow,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const input = { Bucket: bucket, Key: key, ...(range !== undefined && { Range: range }) };
    const command = new GetObjectCommand(input);
    if (checksum) askForChecksum(command);
    return caught(async () => {
      const answer = await this.#client.send(command, signalOf(attempt));
      attempt.progress();
      const chunks = answer.Body as AsyncIterable<Uint8Array> | undefined;
      const bytes = await readBody(chunks ?? noChunks(), answer.ContentLength, attempt.progress);
      return { ...headersOf(answer), range: answer.ContentRange, bytes };
    });
  }

  async head({ bucket, key }: ObjectPlace, attempt: Attempt): Promise<ObjectHeaders> {
    const command = new HeadObjectCommand({ Bucket: bucket, Key: key });
    try {
      return headersOf(await this.#client.send(command, signalOf(attempt)));
    } catch (error) {
      const failure = failureOf(error);
      // A response to HEAD has no body, so its status has to do.
      throw failure.status === 404 ? new RemoteFailure(ABSENT, 404) : failure;
    }
  }

  async put(
    { bucket, key }: ObjectPlace,
    part: Payload,
    how: PutHow,
    attempt: Attempt,
  ): Promise<Written> {
    const command = new PutObjectCommand({
      Bucket: bucket,
      Key: key,
      Body: part.bytes,
      ContentLength: part.bytes.length,
      ContentMD5: part.md5,
      ...(how.checksum && { ChecksumCRC32C: part.crc32c }),
      Metadata: how.metadata,
      ...(how.ifAbsent && { IfNoneMatch: "*" }),
      ...this.#extras,
    });
    return writtenOf(await caught(() => this.#client.send(command, signalOf(attempt))));
  }

  async delete({ bucket, key }: ObjectPlace, attempt: Attempt): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: bucket, Key: key });
    await caught(() => this.#client.send(command, signalOf(attempt)));
  }

  async list(bucket: string, query: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, marker } = query;
    const input = {
      Bucket: bucket,
      Delimiter: delimiter,
      ...(prefix !== "" && { Prefix: prefix }),
    };
    const v2 = { ...input, StartAfter: startAfter, ContinuationToken: query.token };
    const answer = await caught<ListObjectsV2Output>(() =>
      marker === undefined
        ? this.#client.send(new ListObjectsV2Command(v2), signalOf(attempt))
        : this.#client.send(
            new ListObjectsCommand({ ...input, Marker: marker }),
            signalOf(attempt),
          ),
    );
    // The SDK reads any page with status 200 as an empty listing.
    if ((answer.IsTruncated ?? answer.Name ?? answer.Contents) === undefined)
      throw new RemoteFailure("IncompleteBody", NO_ANSWER, "the response is no ListBucketResult");
    const token = answer.IsTruncated ? answer.NextContinuationToken : undefined;
    return {
      truncated: answer.IsTruncated === true,
      objects: (answer.Contents ?? []).map(({ Key = "", Size = 0, LastModified: time }) => ({
        key: Key,
        size: Size,
        ...(time !== undefined && { modifiedMs: time.getTime() }),
      })),
      prefixes: (answer.CommonPrefixes ?? []).map(({ Prefix = "" }) => Prefix),
      ...(token !== undefined && { token }),
    };
  }

  async beginParts({ bucket, key }: ObjectPlace, how: WriteHow, attempt: Attempt): Promise<string> {
    const command = new CreateMultipartUploadCommand({
      Bucket: bucket,
      Key: key,
      Metadata: how.metadata,
      ...this.#extras,
    });
    const answer = await caught(() => this.#client.send(command, signalOf(attempt)));
    return answer.UploadId ?? "";
  }

  async putPart(place: PartPlace, part: Payload, attempt: Attempt): Promise<Written> {
    const command = new UploadPartCommand({
      Bucket: place.bucket,
      Key: place.key,
      UploadId: place.uploadId,
      PartNumber: place.number,
      Body: part.bytes,
      ContentLength: part.bytes.length,
      ContentMD5: part.md5,
    });
    return writtenOf(await caught(() => this.#client.send(command, signalOf(attempt))));
  }

  async joinParts(
    { bucket, key, uploadId }: UploadPlace,
    etags: readonly string[],
    { ifAbsent }: WriteHow,
    attempt: Attempt,
  ): Promise<void> {
    const parts = etags.map((etag, index) => ({ ETag: `"${etag}"`, PartNumber: index + 1 }));
    const command = new CompleteMultipartUploadCommand({
      Bucket: bucket,
      Key: key,
      UploadId: uploadId,
      MultipartUpload: { Parts: parts },
      ...(ifAbsent && { IfNoneMatch: "*" }),
    });
    await caught(() => this.#client.send(command, signalOf(attempt)));
  }

  async dropParts({ bucket, key, uploadId }: UploadPlace, attempt: Attempt): Promise<void> {
    const input = { Bucket: bucket, Key: key, UploadId: uploadId };
    await caught(() =>
      this.#client.send(new AbortMultipartUploadCommand(input), signalOf(attempt)),
    );
  }
}

function extrasOf(encryption: Encryption | undefined, storageClass: string | undefined) {
  return {
    ...(storageClass !== undefined && { StorageClass: storageClass as "STANDARD" }),
    ...(encryption?.kind === "s3" && { ServerSideEncryption: "AES256" as const }),
    ...(encryption?.kind === "kms" && {
      ServerSideEncryption: "aws:kms" as const,
      ...(encryption.keyId !== undefined && { SSEKMSKeyId: encryption.keyId }),
      ...(encryption.context !== undefined && { SSEKMSEncryptionContext: encryption.context }),
    }),
  };
}

interface Answer {
  readonly ContentLength?: number | undefined;
  readonly ETag?: string | undefined;
  readonly ChecksumCRC32C?: string | undefined;
  readonly ServerSideEncryption?: string | undefined;
  readonly SSECustomerAlgorithm?: string | undefined;
  readonly Metadata?: Record<string, string> | undefined;
}

/** By the command's own option the client would check it as well. */
function askForChecksum(command: GetObjectCommand): void {
  command.middlewareStack.add(
    (next) => async (args) => {
      const { request } = args as { request?: { headers: Record<string, string> } };
      if (request) request.headers["x-amz-checksum-mode"] = "ENABLED";
      return next(args);
    },
    { step: "build", name: "askForChecksum" },
  );
}

function headersOf(answer: Answer): ObjectHeaders {
  const { ContentLength: size, Metadata: metadata = {} } = answer;
  return { ...writtenOf(answer), size, metadata };
}

function writtenOf(answer: Answer): Written {
  const crc = answer.ChecksumCRC32C;
  return {
    etag: answer.ETag?.replaceAll('"', ""),
    crc32c: crc?.includes("-") ? undefined : crc,
    opaqueEtag:
      (answer.ServerSideEncryption ?? "AES256") !== "AES256" ||
      answer.SSECustomerAlgorithm !== undefined,
  };
}

async function caught<T>(request: () => Promise<T>): Promise<T> {
  try {
    return await request();
  } catch (error) {
    throw failureOf(error);
  }
}

function signalOf({ signal }: Attempt): { abortSignal: AbortSignal } {
  return { abortSignal: signal };
}

async function* noChunks(): AsyncGenerator<Uint8Array> {}
