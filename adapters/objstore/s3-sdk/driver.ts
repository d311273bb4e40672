/** The S3 driver that uses the AWS SDK. */

import {
  type $Command,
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
  type S3ClientResolvedConfig,
  type ServiceInputTypes,
  type ServiceOutputTypes,
  UploadPartCommand,
} from "@aws-sdk/client-s3";
import { readBody } from "../../../core/storage/objstore/body.ts";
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
import { ABSENT, NO_RESPONSE, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import type { Encryption, S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import { toRemoteFailure } from "./failure.ts";

export class SdkS3Driver implements StoreDriver {
  readonly #client: S3Client;
  readonly #writeOptions: ReturnType<typeof buildWriteOptions>;

  constructor(client: S3Client, { encryption, storageClass }: S3Settings) {
    this.#client = client;
    this.#writeOptions = buildWriteOptions(encryption, storageClass);
  }

  async get(
    { bucket, key }: ObjectLocation,
    { range, checksum }: DriverReadOptions,
    attempt: Attempt,
  ): Promise<ReadObject> {
    const input = { Bucket: bucket, Key: key, ...(range !== undefined && { Range: range }) };
    const command = new GetObjectCommand(input);
    if (checksum) requestChecksum(command);
    const response = await this.#send(command, attempt);
    attempt.progress();
    const chunks = (response.Body as AsyncIterable<Uint8Array> | undefined) ?? noChunks();
    const bytes = await readBody(chunks, response.ContentLength, attempt.progress).catch(
      throwRemoteFailure,
    );
    return { ...toObjectHeaders(response), range: response.ContentRange, bytes };
  }

  async head({ bucket, key }: ObjectLocation, attempt: Attempt): Promise<ObjectHeaders> {
    const command = new HeadObjectCommand({ Bucket: bucket, Key: key });
    return await this.#send(command, attempt).then(toObjectHeaders, (failure: RemoteFailure) => {
      // A HEAD response has no body with an error code, so any 404 is taken as a missing object.
      throw failure.status === 404 ? new RemoteFailure(ABSENT, 404) : failure;
    });
  }

  async put(
    { bucket, key }: ObjectLocation,
    part: Payload,
    options: DriverPutOptions,
    attempt: Attempt,
  ): Promise<WriteResult> {
    const command = new PutObjectCommand({
      Bucket: bucket,
      Key: key,
      Body: part.bytes,
      ContentLength: part.bytes.length,
      ContentMD5: part.md5,
      ...(options.checksum && { ChecksumCRC32C: part.crc32c }),
      Metadata: options.metadata,
      ...(options.ifAbsent && { IfNoneMatch: "*" }),
      ...this.#writeOptions,
    });
    return toWriteResult(await this.#send(command, attempt));
  }

  async delete({ bucket, key }: ObjectLocation, attempt: Attempt): Promise<void> {
    const command = new DeleteObjectCommand({ Bucket: bucket, Key: key });
    await this.#send(command, attempt);
  }

  async list(bucket: string, query: ListQuery, attempt: Attempt): Promise<ListPage> {
    const { prefix, delimiter, startAfter, marker } = query;
    const input = {
      Bucket: bucket,
      Delimiter: delimiter,
      ...(prefix !== "" && { Prefix: prefix }),
    };
    const v2 = { ...input, StartAfter: startAfter, ContinuationToken: query.token };
    // A marker means that the caller is paging with version 1 of the listing API.
    const response: ListObjectsV2Output =
      marker === undefined
        ? await this.#send(new ListObjectsV2Command(v2), attempt)
        : await this.#send(new ListObjectsCommand({ ...input, Marker: marker }), attempt);
    // The SDK parses any unrelated 200 response, such as a proxy's HTML page, as an empty listing.
    if ((response.IsTruncated ?? response.Name ?? response.Contents) === undefined)
      throw new RemoteFailure(
        "IncompleteBody",
        NO_RESPONSE,
        "the response is not a ListBucketResult",
      );
    const token = response.IsTruncated ? response.NextContinuationToken : undefined;
    return {
      truncated: response.IsTruncated === true,
      objects: (response.Contents ?? []).map(({ Key = "", Size = 0, LastModified: time }) => ({
        key: Key,
        size: Size,
        ...(time !== undefined && { modifiedMs: time.getTime() }),
      })),
      prefixes: (response.CommonPrefixes ?? []).map(({ Prefix = "" }) => Prefix),
      ...(token !== undefined && { token }),
    };
  }

  async createMultipart(
    { bucket, key }: ObjectLocation,
    options: DriverWriteOptions,
    attempt: Attempt,
  ): Promise<string> {
    const command = new CreateMultipartUploadCommand({
      Bucket: bucket,
      Key: key,
      Metadata: options.metadata,
      ...this.#writeOptions,
    });
    const response = await this.#send(command, attempt);
    return response.UploadId ?? "";
  }

  async putPart(location: PartLocation, part: Payload, attempt: Attempt): Promise<WriteResult> {
    const command = new UploadPartCommand({
      Bucket: location.bucket,
      Key: location.key,
      UploadId: location.uploadId,
      PartNumber: location.number,
      Body: part.bytes,
      ContentLength: part.bytes.length,
      ContentMD5: part.md5,
    });
    return toWriteResult(await this.#send(command, attempt));
  }

  async completeMultipart(
    { bucket, key, uploadId }: UploadLocation,
    etags: readonly string[],
    { ifAbsent }: DriverWriteOptions,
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
    await this.#send(command, attempt);
  }

  async abortMultipart({ bucket, key, uploadId }: UploadLocation, attempt: Attempt): Promise<void> {
    const input = { Bucket: bucket, Key: key, UploadId: uploadId };
    await this.#send(new AbortMultipartUploadCommand(input), attempt);
  }

  async #send<Input extends ServiceInputTypes, Output extends ServiceOutputTypes>(
    command: $Command<Input, Output, S3ClientResolvedConfig, ServiceInputTypes, ServiceOutputTypes>,
    { signal }: Attempt,
  ): Promise<Output> {
    return await this.#client.send(command, { abortSignal: signal }).catch(throwRemoteFailure);
  }
}

function buildWriteOptions(encryption: Encryption | undefined, storageClass: string | undefined) {
  return {
    // Any configured class is passed on. The cast only satisfies the SDK's type.
    ...(storageClass !== undefined && { StorageClass: storageClass as "STANDARD" }),
    ...(encryption?.kind === "s3" && { ServerSideEncryption: "AES256" as const }),
    ...(encryption?.kind === "kms" && {
      ServerSideEncryption: "aws:kms" as const,
      ...(encryption.keyId !== undefined && { SSEKMSKeyId: encryption.keyId }),
      ...(encryption.context !== undefined && { SSEKMSEncryptionContext: encryption.context }),
    }),
  };
}

interface SdkResponse {
  readonly ContentLength?: number | undefined;
  readonly ETag?: string | undefined;
  readonly ChecksumCRC32C?: string | undefined;
  readonly ServerSideEncryption?: string | undefined;
  readonly SSECustomerAlgorithm?: string | undefined;
  readonly Metadata?: Record<string, string> | undefined;
}

/**
 * Asks S3 to return the object's checksum, which the shared client verifies. The header is set
 * directly, because the command's own option would make the SDK verify it a second time.
 */
function requestChecksum(command: GetObjectCommand): void {
  command.middlewareStack.add(
    (next) => async (args) => {
      const { request } = args as { request?: { headers: Record<string, string> } };
      if (request) request.headers["x-amz-checksum-mode"] = "ENABLED";
      return next(args);
    },
    { step: "build", name: "askForChecksum" },
  );
}

function toObjectHeaders(response: SdkResponse): ObjectHeaders {
  const { ContentLength: size, Metadata: metadata = {} } = response;
  return { ...toWriteResult(response), size, metadata };
}

/**
 * Extracts the checksums. A CRC with a "-" is a multipart checksum, and is ignored. With KMS or
 * customer keys, the ETag is opaque: it is not the content's MD5.
 */
function toWriteResult(response: SdkResponse): WriteResult {
  const crc = response.ChecksumCRC32C;
  return {
    etag: response.ETag?.replaceAll('"', ""),
    crc32c: crc?.includes("-") ? undefined : crc,
    opaqueEtag:
      (response.ServerSideEncryption ?? "AES256") !== "AES256" ||
      response.SSECustomerAlgorithm !== undefined,
  };
}

function throwRemoteFailure(error: unknown): never {
  throw toRemoteFailure(error);
}

async function* noChunks(): AsyncGenerator<Uint8Array> {}
