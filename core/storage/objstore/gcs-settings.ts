/** How to reach a bucket of Google Cloud Storage: what Loki's `storage_config.gcs` says, read once and checked. */
import { BadRequest } from "../../model/errors.ts";
import type { RemoteSettings } from "./open.ts";

/** The block of the configuration under Loki's names; durations in milliseconds. What is "" is not set. */
export interface GcsOptions {
  readonly bucket_name?: string;
  readonly endpoint?: string;
  /** The key file of a service account, or another file of credentials, as JSON. */
  readonly service_account?: string;
  readonly request_timeout?: number;
  readonly max_retries?: number;
}

export interface GcsSettings extends RemoteSettings {
  /** With its scheme. */
  readonly endpoint: string;
  /** Undefined: look for them in the world. */
  readonly credentials: Readonly<Record<string, unknown>> | undefined;
}

const GOOGLE = "https://storage.googleapis.com";
const SILENCE_MS = 30_000;
const TRIES_MAX = 10;

/** Throws BadRequest. No message holds a key. */
export function readGcsSettings(options: GcsOptions): GcsSettings {
  const { bucket_name: bucket = "", endpoint, service_account: account } = options;
  if (bucket === "") throw new BadRequest("the object store gcs has no bucket: set bucket_name");
  return {
    buckets: [bucket],
    endpoint: endpointOf(endpoint || GOOGLE),
    credentials: account ? credentialsOf(account) : undefined,
    http: { timeoutMs: options.request_timeout || Infinity, silenceMs: SILENCE_MS },
    backoff: { minMs: 100, maxMs: 3000, triesMax: options.max_retries || TRIES_MAX },
  };
}

/** Loki takes the address of the whole API too, `https://storage.googleapis.com/storage/v1/`. */
function endpointOf(text: string): string {
  const address = /^https?:\/\//.test(text) ? text : `https://${text}`;
  return address.replace(/\/(storage\/v1\/?)?$/, "");
}

export function credentialsOf(text: string): Readonly<Record<string, unknown>> {
  try {
    const json: unknown = JSON.parse(text);
    if (typeof json === "object" && json !== null && "type" in json) return { ...json };
  } catch {
    // Said below: what is wrong with it may quote the key.
  }
  throw new BadRequest('service_account is no JSON with a "type", as Google\'s key files are');
}
