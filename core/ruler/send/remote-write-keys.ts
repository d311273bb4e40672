/**
 * Validates the settings of a remote write client, with which the ruler sends samples to
 * Prometheus. An unknown key is rejected, since it could be meant for authentication.
 */

import type { Item } from "../../config/value.ts";
import { nearest } from "../../lib/text/nearest.ts";
import { BadRequest } from "../../model/errors.ts";
import { hasBlock, type UntypedBlock } from "./untyped-block.ts";

const prefixed = (block: string, keys: readonly string[]) => keys.map((key) => `${block}.${key}`);
const withFileVariants = (...keys: string[]) => keys.flatMap((key) => [key, `${key}_file`]);

const CONNECTION_KEYS = [
  ...prefixed("tls_config", [
    ...withFileVariants("ca", "cert", "key"),
    "server_name",
    "insecure_skip_verify",
  ]),
  "proxy_url",
  "no_proxy",
  "proxy_from_environment",
];
const SUPPORTED_KEYS = new Set([
  "url",
  "name",
  "remote_timeout",
  "write_relabel_configs",
  ...CONNECTION_KEYS,
  ...withFileVariants("bearer_token"),
  ...prefixed("basic_auth", withFileVariants("username", "password")),
  ...prefixed("authorization", ["type", ...withFileVariants("credentials")]),
  ...prefixed("oauth2", [
    "client_id",
    ...withFileVariants("client_secret"),
    "token_url",
    "scopes",
    "endpoint_params",
    ...CONNECTION_KEYS,
  ]),
  "sigv4",
  ...prefixed("sigv4", [
    "region",
    "access_key",
    "secret_key",
    "profile",
    "role_arn",
    "external_id",
    "service_name",
    "use_fips_sts_endpoint",
  ]),
  "azuread",
  ...prefixed("azuread", [
    "cloud",
    "scope",
    "managed_identity",
    "managed_identity.client_id",
    "sdk",
    "sdk.tenant_id",
    "workload_identity",
  ]),
  ...prefixed("azuread.oauth", ["client_id", "client_secret", "tenant_id"]),
  ...prefixed("azuread.workload_identity", ["client_id", "tenant_id", "token_file_path"]),
]);
const HEADER = /^headers\.|^http_headers\..+\.(values|secrets|files)$/;
/** Keys that tune the queue, or concern data that rules do not produce. */
const TUNING =
  /^(queue_config\.|metadata_config\.|(send_exemplars|send_native_histograms|enable_http2|follow_redirects|round_robin_dns|protobuf_message)$)/;
/** Samples can be delivered without these, so they cause a warning and not an error. */
const WITHOUT_EFFECT = /^(oauth2\.)?(tls_config\.(min|max)_version$|proxy_connect_header\.)/;
const AUTH_METHODS = [
  "sigv4",
  "azuread",
  "basic_auth",
  "authorization",
  "oauth2",
  ...withFileVariants("bearer_token"),
];

/** The sign-in endpoint and the Azure Monitor resource URL of each Azure cloud. */
export const AZURE_CLOUDS: ReadonlyMap<string, { authority: string; resource: string }> = new Map([
  [
    "AzurePublic",
    { authority: "https://login.microsoftonline.com", resource: "https://monitor.azure.com/" },
  ],
  [
    "AzureChina",
    { authority: "https://login.chinacloudapi.cn", resource: "https://monitor.azure.cn/" },
  ],
  [
    "AzureGovernment",
    { authority: "https://login.microsoftonline.us", resource: "https://monitor.azure.us/" },
  ],
]);

/** Throws BadRequest if the client has an unknown key or invalid authentication settings. */
export function checkWriteKeys({ path, values }: UntypedBlock): void {
  const problem = unknownKey(values) ?? authenticationProblem(values) ?? azureProblem(values);
  if (problem !== undefined) throw new BadRequest(`${path}: ${problem}`);
}

/** Returns the keys that are accepted but not implemented, for a warning. */
export function keysWithoutEffect(values: Item): string[] {
  return Object.keys(values).filter(
    (key) => WITHOUT_EFFECT.test(key) || (key === "follow_redirects" && values[key] === true),
  );
}

function unknownKey(values: Item): string | undefined {
  const key = Object.keys(values).find(
    (key) =>
      !SUPPORTED_KEYS.has(key) &&
      ![HEADER, TUNING, WITHOUT_EFFECT].some((pattern) => pattern.test(key)),
  );
  if (key === undefined) return undefined;
  const suggestion = nearest(key, SUPPORTED_KEYS);
  return `${key} is unknown or not supported${suggestion === undefined ? "" : `; did you mean ${suggestion}?`}`;
}

function authenticationProblem(values: Item): string | undefined {
  const methods = AUTH_METHODS.filter((method) => hasBlock(values, method));
  // Only sigv4 and azuread exclude other methods. They lead the list, so checking the first is
  // enough.
  if (methods.length > 1 && /sigv4|azuread/.test(methods[0]!))
    return `at most one of ${methods.join(" and ")} must be configured`;
  if (!values["sigv4.access_key"] !== !values["sigv4.secret_key"])
    return "sigv4 needs both access_key and secret_key, or neither";
  if (!/^[\w-]*$/.test(String(values["sigv4.region"] ?? "")))
    return "sigv4.region is not a valid region";
  return missingKeys(values, "oauth2", ["client_id", "token_url"]);
}

function azureProblem(values: Item): string | undefined {
  if (!hasBlock(values, "azuread")) return undefined;
  if (!AZURE_CLOUDS.has(String(values["azuread.cloud"] ?? "AzurePublic")))
    return `azuread.cloud must be one of ${[...AZURE_CLOUDS.keys()].join(", ")}`;
  const kinds = ["managed_identity", "workload_identity", "oauth", "sdk"];
  if (kinds.filter((kind) => hasBlock(values, `azuread.${kind}`)).length !== 1)
    return `azuread needs exactly one of ${kinds.join(", ")}`;
  return missingKeys(values, "azuread.oauth", ["client_id", "client_secret", "tenant_id"]);
}

function missingKeys(values: Item, block: string, keys: readonly string[]): string | undefined {
  const missing = keys.filter((key) => values[`${block}.${key}`] === undefined);
  return hasBlock(values, block) && missing.length > 0
    ? `${block} needs ${missing.join(" and ")}`
    : undefined;
}
