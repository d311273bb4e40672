/**
 * Turns the configuration block `storage_config.gcs` into validated settings for the client of
 * Google Cloud Storage.
 */
import { BadRequest } from "../../model/errors.ts";
import type { RemoteSettings } from "./open.ts";

/**
 * The configuration block, with Loki's key names. Durations are in milliseconds, and "" means
 * unset.
 */
export interface GcsOptions {
  readonly bucket_name?: string;
  readonly endpoint?: string;
  /** The key file of a service account, or another file of credentials, as JSON. */
  readonly service_account?: string;
  readonly request_timeout?: number;
  readonly max_retries?: number;
}

export interface GcsSettings extends RemoteSettings {
  /** The service's base URL, including the scheme. */
  readonly endpoint: string;
  /** If undefined, application default credentials are used. */
  readonly credentials: Readonly<Record<string, unknown>> | undefined;
}

const DEFAULT_ENDPOINT = "https://storage.googleapis.com";
const STALL_TIMEOUT_MS = 30_000;
const DEFAULT_MAX_ATTEMPTS = 10;

/**
 * Validates the block and fills in the defaults. Throws BadRequest, with a message that never
 * contains a secret.
 */
export function readGcsSettings(options: GcsOptions): GcsSettings {
  const { bucket_name: bucket = "", endpoint, service_account: account } = options;
  if (bucket === "") throw new BadRequest("the object store gcs has no bucket: set bucket_name");
  return {
    buckets: [bucket],
    endpoint: normalizeEndpoint(endpoint || DEFAULT_ENDPOINT),
    credentials: account ? parseGoogleCredentials(account) : undefined,
    http: { timeoutMs: options.request_timeout || Infinity, stallTimeoutMs: STALL_TIMEOUT_MS },
    backoff: { minMs: 100, maxMs: 3000, maxAttempts: options.max_retries || DEFAULT_MAX_ATTEMPTS },
  };
}

/**
 * Adds a missing scheme and strips the `/storage/v1/` suffix, which Loki's configuration allows.
 */
function normalizeEndpoint(text: string): string {
  const address = /^https?:\/\//.test(text) ? text : `https://${text}`;
  return address.replace(/\/(storage\/v1\/?)?$/, "");
}

export function parseGoogleCredentials(text: string): Readonly<Record<string, unknown>> {
  try {
    const json: unknown = JSON.parse(text);
    if (typeof json === "object" && json !== null && "type" in json) return { ...json };
  } catch {
    // The parse error is dropped because it may quote the key.
  }
  throw new BadRequest('service_account is not JSON with a "type", as Google\'s key files are');
}
