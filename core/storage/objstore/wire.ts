/**
 * What RemoteStore needs of a bucket service: one request a call, nothing tried twice. An adapter
 * turns each into HTTP, with the vendor's client or with `fetch`. Every failure is a RemoteFailure.
 */

export interface Wire {
  /** How many parts an object can have; as S3 when left out. */
  readonly partsMax?: number;
  /** The whole body is read before this resolves. */
  get(place: ObjectPlace, how: ReadHow, attempt: Attempt): Promise<ReadObject>;
  head(place: ObjectPlace, attempt: Attempt): Promise<ObjectHeaders>;
  put(place: ObjectPlace, part: Payload, how: PutHow, attempt: Attempt): Promise<Written>;
  delete(place: ObjectPlace, attempt: Attempt): Promise<void>;
  list(bucket: string, query: ListQuery, attempt: Attempt): Promise<ListPage>;

  /** An object in parts: begun, each part put, and there at once when all are joined. */
  beginParts(place: ObjectPlace, how: WriteHow, attempt: Attempt): Promise<string>;
  putPart(place: PartPlace, part: Payload, attempt: Attempt): Promise<Written>;
  joinParts(
    place: UploadPlace,
    etags: readonly string[],
    how: WriteHow,
    attempt: Attempt,
  ): Promise<void>;
  dropParts(place: UploadPlace, attempt: Attempt): Promise<void>;
}

export interface ObjectPlace {
  readonly bucket: string;
  readonly key: string;
}

export interface UploadPlace extends ObjectPlace {
  readonly uploadId: string;
}

export interface PartPlace extends UploadPlace {
  /** From 1. */
  readonly number: number;
}

/** One try of a request. */
export interface Attempt {
  /** From 1. */
  readonly number: number;
  /** Aborted when the caller gives up or the server has been silent for too long. */
  readonly signal: AbortSignal;
  /** To be called as bytes arrive: a slow body is no silent server. */
  readonly progress: () => void;
}

/** Bytes to send and what proves them whole, both in base64. */
export interface Payload {
  readonly bytes: Uint8Array;
  readonly md5: string;
  readonly crc32c: string;
}

export interface ReadHow {
  /** As HTTP writes it: `bytes=0-99`. */
  readonly range: string | undefined;
  /** Ask for the checksum that the service keeps (x-amz-checksum-mode). */
  readonly checksum: boolean;
}

export interface PutHow extends WriteHow {
  /** Send the part's CRC-32C as a header, for the service to check and to keep. */
  readonly checksum: boolean;
}

export interface WriteHow {
  /** Refuse with status 412 when there is such an object. */
  readonly ifAbsent: boolean;
  /** Kept as the object's metadata, all lower case. */
  readonly metadata: Readonly<Record<string, string>>;
}

/** What an answer says of the bytes written, where it says it. */
export interface Written {
  /** Without its quotes. */
  readonly etag?: string | undefined;
  /** Base64, of the whole object; one of parts (`…-3`) is not given. */
  readonly crc32c?: string | undefined;
  /** Whether the service encrypts with a key of its user, so that the ETag is no MD5. */
  readonly opaqueEtag: boolean;
}

export interface ObjectHeaders extends Written {
  /** Content-Length: bytes in the body of this answer. */
  readonly size?: number | undefined;
  /** Content-Range: `bytes 0-99/1000`. */
  readonly range?: string | undefined;
  readonly metadata: Readonly<Record<string, string>>;
}

export interface ReadObject extends ObjectHeaders {
  readonly bytes: Uint8Array;
}

export interface ListQuery {
  readonly prefix: string;
  readonly delimiter?: string;
  readonly startAfter?: string;
  /** Of the page before. */
  readonly token?: string;
  /** The last name of the page before, for an S3 service that has only the first version of listings. */
  readonly marker?: string;
}

export interface ListPage {
  readonly objects: readonly { key: string; size: number; modifiedMs?: number }[];
  /** Common prefixes, whole and with their delimiter. */
  readonly prefixes: readonly string[];
  /** More pages follow, even if there is no token. */
  readonly truncated?: boolean;
  /** Undefined on the last page. */
  readonly token?: string;
}
