/**
 * Turns the configuration block `storage_config.azure` into validated settings for the client of
 * Azure Blob Storage.
 */
import { BadRequest } from "../../model/errors.ts";
import type { RemoteSettings } from "./open.ts";

/**
 * The configuration block, with Loki's key names. Durations are in milliseconds, and "" means
 * unset.
 */
export interface AzureOptions {
  readonly environment?: string;
  readonly account_name?: string;
  readonly account_key?: string;
  readonly connection_string?: string;
  readonly container_name?: string;
  readonly endpoint_suffix?: string;
  readonly active_directory_endpoint?: string;
  readonly use_managed_identity?: boolean;
  readonly use_default_credentials?: boolean;
  readonly use_federated_token?: boolean;
  readonly user_assigned_id?: string;
  readonly use_service_principal?: boolean;
  readonly client_id?: string;
  readonly client_secret?: string;
  readonly tenant_id?: string;
  readonly chunk_delimiter?: string;
  readonly request_timeout?: number;
  readonly max_retries?: number;
  readonly min_retry_delay?: number;
  readonly max_retry_delay?: number;
}

export interface AzureSettings extends RemoteSettings {
  readonly account: string;
  /** The account's URL, without a trailing slash. */
  readonly endpoint: string;
  readonly identity: AzureIdentity;
  /** Replaces the colons in chunk names. */
  readonly chunkDelimiter: string;
}

/**
 * How requests are authenticated. `authority` is the URL of the login service that issues tokens.
 */
export type AzureIdentity =
  | { readonly kind: "key"; readonly key: string }
  /** A shared access signature, as a query string without the leading "?". */
  | { readonly kind: "sas"; readonly query: string }
  | { readonly kind: "managed"; readonly clientId: string | undefined }
  /** Chooses one of the other methods based on the environment. */
  | { readonly kind: "default"; readonly authority: string }
  | { readonly kind: "federated"; readonly authority: string }
  | {
      readonly kind: "principal";
      readonly authority: string;
      readonly tenantId: string;
      readonly clientId: string;
      readonly clientSecret: string;
    };

/** The blob host suffix and login authority of each Azure cloud. */
const CLOUDS: Readonly<Record<string, readonly [suffix: string, authority: string]>> = {
  AzureGlobal: ["blob.core.windows.net", "https://login.microsoftonline.com"],
  AzureChinaCloud: ["blob.core.chinacloudapi.cn", "https://login.chinacloudapi.cn"],
  AzureGermanCloud: ["blob.core.cloudapi.de", "https://login.microsoftonline.de"],
  AzureUSGovernment: ["blob.core.usgovcloudapi.net", "https://login.microsoftonline.us"],
};

/** The well-known account of Azurite and other emulators. */
const EMULATOR_CONNECTION_STRING =
  "AccountName=devstoreaccount1;AccountKey=Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==;BlobEndpoint=http://127.0.0.1:10000/devstoreaccount1";

const STALL_TIMEOUT_MS = 30_000;
const DEFAULT_MAX_ATTEMPTS = 10;

/**
 * Validates the block and fills in the defaults. Throws BadRequest, with a message that never
 * contains a secret.
 */
export function readAzureSettings(options: AzureOptions): AzureSettings {
  const environment = options.environment || "AzureGlobal";
  const cloud = CLOUDS[environment];
  if (cloud === undefined) {
    throw new BadRequest(
      `the environment of azure is "${environment}", want one of: ${Object.keys(CLOUDS).join(", ")}`,
    );
  }
  const [cloudSuffix, cloudAuthority] = cloud;
  const connection = parseConnectionString(options.connection_string ?? "");
  const account =
    options.account_name || connection.get("AccountName") || parseAccountName(connection) || "";
  if (account === "")
    throw new BadRequest("the object store azure has no account: set account_name");
  const container = options.container_name || "loki";
  const suffix = options.endpoint_suffix || parseEndpointSuffix(connection) || cloudSuffix;
  return {
    buckets: [container],
    account,
    endpoint: (connection.get("BlobEndpoint") ?? `https://${account}.${suffix}`).replace(/\/$/, ""),
    identity: selectIdentity(
      options,
      connection,
      options.active_directory_endpoint || cloudAuthority,
    ),
    chunkDelimiter: options.chunk_delimiter || "-",
    http: { timeoutMs: options.request_timeout || Infinity, stallTimeoutMs: STALL_TIMEOUT_MS },
    backoff: {
      minMs: options.min_retry_delay || 100,
      maxMs: options.max_retry_delay || 3000,
      maxAttempts: options.max_retries || DEFAULT_MAX_ATTEMPTS,
    },
  };
}

/** Parses a connection string such as `AccountName=…;AccountKey=…`. Values may contain "=". */
function parseConnectionString(text: string): ReadonlyMap<string, string> {
  const whole = /^UseDevelopmentStorage=true/i.test(text) ? EMULATOR_CONNECTION_STRING : text;
  const pairs = whole.split(";").map((part) => /^([^=]+)=(.*)$/s.exec(part.trim()));
  return new Map(pairs.flatMap((pair) => (pair === null ? [] : [[pair[1]!, pair[2]!] as const])));
}

/** The account is the first label of the endpoint's host name. */
function parseAccountName(connection: ReadonlyMap<string, string>): string | undefined {
  return /^https?:\/\/([^./]+)\./.exec(connection.get("BlobEndpoint") ?? "")?.[1];
}

function parseEndpointSuffix(connection: ReadonlyMap<string, string>): string | undefined {
  const suffix = connection.get("EndpointSuffix");
  return suffix && `blob.${suffix}`;
}

function selectIdentity(
  options: AzureOptions,
  connection: ReadonlyMap<string, string>,
  authorityUrl: string,
): AzureIdentity {
  const authority = authorityUrl.replace(/\/$/, "");
  const key = options.account_key || connection.get("AccountKey");
  const sas = connection.get("SharedAccessSignature");
  if (key) return { kind: "key", key };
  if (sas) return { kind: "sas", query: sas.replace(/^\?/, "") };
  if (options.use_federated_token) return { kind: "federated", authority };
  if (options.use_service_principal) {
    const { tenant_id: tenantId, client_id: clientId, client_secret: clientSecret } = options;
    if (!tenantId || !clientId || !clientSecret)
      throw new BadRequest("use_service_principal needs tenant_id, client_id and client_secret");
    return { kind: "principal", authority, tenantId, clientId, clientSecret };
  }
  if (options.use_managed_identity || options.user_assigned_id) {
    return { kind: "managed", clientId: options.user_assigned_id || undefined };
  }
  if (options.use_default_credentials) return { kind: "default", authority };
  throw new BadRequest(
    "the object store azure has no credentials: set account_key, connection_string, use_managed_identity, use_federated_token or use_service_principal",
  );
}
