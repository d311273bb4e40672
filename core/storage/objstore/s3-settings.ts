/**
 * Turns the configuration block `storage_config.aws` into validated settings for the client of
 * Amazon S3 and compatible stores.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { BadRequest } from "../../model/errors.ts";
import { S3_STORAGE_CLASSES } from "../../model/object-stores.ts";
import { readS3Url, type S3Url, type StaticKeys } from "./s3-url.ts";

/**
 * The configuration block, with Loki's key names. Durations are in milliseconds, and "" means
 * unset.
 */
export interface S3Options {
  readonly s3?: string;
  readonly bucketnames?: string;
  readonly endpoint?: string;
  readonly region?: string;
  readonly access_key_id?: string;
  readonly secret_access_key?: string;
  readonly session_token?: string;
  readonly s3forcepathstyle?: boolean;
  readonly insecure?: boolean;
  readonly sse_encryption?: boolean;
  readonly sse?: { type?: string; kms_key_id?: string; kms_encryption_context?: string };
  readonly signature_version?: string;
  readonly storage_class?: string;
  readonly chunk_delimiter?: string;
  readonly sts_endpoint?: string;
  readonly http_config?: {
    timeout?: number;
    idle_conn_timeout?: number;
    response_header_timeout?: number;
    insecure_skip_verify?: boolean;
    ca_file?: string;
    cert_file?: string;
    key_file?: string;
    server_name?: string;
  };
  readonly backoff_config?: { min_period?: number; max_period?: number; max_retries?: number };
}

export interface S3Settings {
  /** Never empty. */
  readonly buckets: readonly string[];
  /** The endpoint's scheme and host, or undefined to use AWS. */
  readonly endpoint: string | undefined;
  /** Undefined if no region is configured or can be inferred. */
  readonly region: string | undefined;
  /** The bucket is in the path, not in the host's name. */
  readonly pathStyle: boolean;
  /** Use HTTP if the endpoint has no scheme. */
  readonly insecure: boolean;
  /** If undefined, credentials are taken from the environment. */
  readonly keys: StaticKeys | undefined;
  readonly encryption: Encryption | undefined;
  /** Undefined uses the bucket's default. */
  readonly storageClass: string | undefined;
  /** The character that replaces the colons in chunk names. */
  readonly chunkDelimiter?: string;
  /** A custom STS endpoint for exchanging a web identity token for keys. */
  readonly stsEndpoint?: string;
  readonly http: HttpClientSettings;
  readonly backoff: {
    readonly minMs: number;
    readonly maxMs: number;
    readonly maxAttempts: number;
  };
}

export type Encryption =
  | { readonly kind: "s3" }
  | {
      readonly kind: "kms";
      readonly keyId: string | undefined;
      /** The encryption context as base64-encoded JSON, ready for the request header. */
      readonly context: string | undefined;
    };

export interface HttpClientSettings {
  /** The timeout for a whole request, or Infinity for none. */
  readonly timeoutMs: number;
  /** A request is aborted if the server sends nothing for this long. */
  readonly stallTimeoutMs: number;
  readonly idleMs: number;
  /** Whether to verify the server's TLS certificate. */
  readonly verify: boolean;
  readonly caFile: string | undefined;
  readonly clientCertificate?: { readonly certFile: string; readonly keyFile: string };
  readonly serverName?: string;
}

/** Loki sets no limit, which would hang forever on a lost connection. */
const STALL_TIMEOUT_MS = 30_000;
const IDLE_MS = 90_000;
/** Loki tries reads five times and retries nothing else. More attempts survive a short outage. */
const DEFAULT_MAX_ATTEMPTS = 10;

/**
 * Validates the block and fills in the defaults. Explicit settings override values from the `s3`
 * URL. Throws BadRequest with Loki's messages, which never contain a secret.
 */
export function readS3Settings(options: S3Options, defaultRegion?: string): S3Settings {
  validateEnums(options);
  const url = options.s3 ? readS3Url(options.s3, defaultRegion) : undefined;
  const insecure = options.insecure ?? false;
  const endpoint = options.endpoint ? withScheme(options.endpoint, insecure) : url?.endpoint;
  const buckets = parseBuckets(options.bucketnames, url);
  const delimiter = chunkDelimiter(options);
  return {
    buckets,
    endpoint,
    region: options.region || url?.region || parseAmazonEndpoint(endpoint)?.region || defaultRegion,
    pathStyle: (options.s3forcepathstyle ?? false) || needsPathStyle(endpoint, buckets, insecure),
    insecure,
    keys: parseKeys(options, url),
    encryption: parseEncryption(options),
    storageClass: options.storage_class || undefined,
    ...(delimiter && { chunkDelimiter: delimiter }),
    ...(options.sts_endpoint && { stsEndpoint: withScheme(options.sts_endpoint, insecure) }),
    http: parseHttpSettings(options),
    backoff: {
      minMs: options.backoff_config?.min_period ?? 100,
      maxMs: options.backoff_config?.max_period ?? 3000,
      // In Loki, 0 means unlimited; here it selects the default.
      maxAttempts: options.backoff_config?.max_retries || DEFAULT_MAX_ATTEMPTS,
    },
  };
}

/**
 * Matches hosts such as `s3.amazonaws.com`, `s3-eu-west-1.amazonaws.com` and
 * `s3.dualstack.eu-west-1.amazonaws.com`. Captures the scheme, `.dualstack` and the region.
 */
const AMAZON_ENDPOINT =
  /^(https?):\/\/s3(\.dualstack)?(?:-external-1|[.-]((?:us-gov|[a-z]{2})-[a-z]+-\d+))?\.amazonaws\.com(?:\.cn)?(?::443|:80)?$/;

/**
 * Parses a standard global or regional AWS endpoint, which the client replaces with the host of the
 * bucket's actual region. Returns undefined for endpoints that are used as written: other
 * providers, FIPS, PrivateLink and transfer acceleration.
 */
export function parseAmazonEndpoint(endpoint = "") {
  const match = AMAZON_ENDPOINT.exec(endpoint.toLowerCase());
  if (match === null) return undefined;
  return { insecure: match[1] === "http", dualStack: match[2] !== undefined, region: match[3] };
}

/** The scheme and host that serve a bucket in this region. */
export function resolveS3Origin({ endpoint, insecure }: S3Settings, region: string): string {
  const amazon = parseAmazonEndpoint(endpoint);
  // No host can be derived from a placeholder region such as "auto". AWS reports the real region in
  // its response.
  if (endpoint !== undefined && (amazon === undefined || !/-\d+$/.test(region))) return endpoint;
  const scheme = (amazon?.insecure ?? insecure) ? "http" : "https";
  const service = amazon?.dualStack ? "s3.dualstack" : "s3";
  return `${scheme}://${service}.${region}.amazonaws.com${region.startsWith("cn-") ? ".cn" : ""}`;
}

/** Like Loki, ignores a delimiter longer than one character. */
export function chunkDelimiter({ chunk_delimiter: text }: S3Options): string | undefined {
  return text?.length === 1 ? text : undefined;
}

function validateEnums({
  signature_version: version,
  storage_class: storageClass,
}: S3Options): void {
  if (version && version !== "v4" && version !== "v2") {
    throw new BadRequest("unsupported signature version");
  }
  if (version === "v2") throw new BadRequest("signature version v2 is not supported, want v4");
  if (storageClass && !S3_STORAGE_CLASSES.includes(storageClass)) {
    const supported = S3_STORAGE_CLASSES.join(", ");
    throw new BadRequest(
      `unsupported S3 storage class: ${storageClass}. Supported values: ${supported}`,
    );
  }
}

function parseBuckets(names: string | undefined, url: S3Url | undefined): readonly string[] {
  const list = (names ?? "").split(",").map((name) => name.trim());
  const buckets = list.filter((name) => name !== "");
  if (buckets.length > 0) return buckets;
  if (url?.bucket) return [url.bucket];
  throw new BadRequest("at least one bucket name must be specified");
}

function parseKeys(options: S3Options, url: S3Url | undefined): StaticKeys | undefined {
  const { access_key_id: id = "", secret_access_key: secret = "", session_token: token } = options;
  if ((id === "") !== (secret === "")) {
    throw new BadRequest("must supply both an Access Key ID and Secret Access Key or neither");
  }
  if (id === "") return url?.keys;
  return { accessKeyId: id, secretAccessKey: secret, ...(token && { sessionToken: token }) };
}

function parseEncryption({ sse, sse_encryption: legacySse }: S3Options): Encryption | undefined {
  const type = sse?.type || (legacySse ? "SSE-S3" : "");
  if (type === "") return undefined;
  if (type === "SSE-S3") return { kind: "s3" };
  if (type !== "SSE-KMS") throw new BadRequest("unsupported S3 SSE type");
  const context = sse?.kms_encryption_context || undefined;
  return {
    kind: "kms",
    keyId: sse?.kms_key_id || undefined,
    context: context === undefined ? undefined : contextHeader(context),
  };
}

/** Validates a KMS encryption context and encodes it as a base64 header value. */
function contextHeader(json: string): string {
  let pairs: unknown;
  try {
    pairs = JSON.parse(json);
  } catch (cause) {
    throw new BadRequest("unable to parse KMS encryption context", { cause });
  }
  if (typeof pairs !== "object" || pairs === null || Array.isArray(pairs)) {
    throw new BadRequest("unable to parse KMS encryption context");
  }
  const text = JSON.stringify(pairs);
  return utf8(text).toBase64();
}

function parseHttpSettings({ http_config: http = {} }: S3Options): HttpClientSettings {
  const { cert_file: certFile, key_file: keyFile } = http;
  if (!certFile !== !keyFile)
    throw new BadRequest("an S3 client certificate needs both the certificate and its key");
  return {
    timeoutMs: http.timeout || Number.POSITIVE_INFINITY,
    stallTimeoutMs: http.response_header_timeout || STALL_TIMEOUT_MS,
    idleMs: http.idle_conn_timeout || IDLE_MS,
    verify: !http.insecure_skip_verify,
    caFile: http.ca_file || undefined,
    ...(certFile && keyFile && { clientCertificate: { certFile, keyFile } }),
    ...(http.server_name && { serverName: http.server_name }),
  };
}

function withScheme(endpoint: string, insecure: boolean): string {
  const text = /^https?:\/\//i.test(endpoint)
    ? endpoint
    : `${insecure ? "http" : "https"}://${endpoint}`;
  return text.replace(/\/+$/, "");
}

/**
 * Whether the bucket must go in the URL's path. It cannot be prepended to an IP address or a
 * dotless host such as `minio`, and a bucket name with dots would not match the TLS certificate.
 */
function needsPathStyle(
  endpoint: string | undefined,
  buckets: readonly string[],
  insecure: boolean,
) {
  const dotted = buckets.some((name) => name.includes("."));
  if (endpoint === undefined) return dotted && !insecure;
  const { hostname, protocol } = new URL(endpoint);
  if (hostname.includes(":") || /^[\d.]+$/.test(hostname) || !hostname.includes(".")) return true;
  return dotted && protocol === "https:";
}
