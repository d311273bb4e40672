/**
 * The interface shared by the S3 servers that tests use, such as MinIO, moto and our mock. Each runs
 * locally and starts empty.
 */
export interface S3Service {
  readonly name: string;
  /** The server's base URL, such as `http://127.0.0.1:41234`. */
  readonly endpoint: string;
  /** Credentials for a server that does not accept TEST_KEYS. */
  readonly keys?: typeof TEST_KEYS;
  makeBucket(name: string): Promise<void>;
  close(): Promise<void>;
}

/** Credentials that most test servers accept. */
export const TEST_KEYS = { accessKeyId: "S3RVER", secretAccessKey: "S3RVER" };
