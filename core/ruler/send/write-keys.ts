/** The keys of a remote write client. A key that is not understood could be the one that authenticates, so it is refused. */
import { nearest } from "../../config/nearest.ts";
import type { Item } from "../../config/value.ts";
import { BadRequest } from "../../model/errors.ts";
import { type FreeBlock, hasBlock } from "./free-block.ts";

const below = (block: string, keys: readonly string[]) => keys.map((key) => `${block}.${key}`);
const orFile = (...keys: string[]) => keys.flatMap((key) => [key, `${key}_file`]);

const CONNECTION = [
  ...below("tls_config", [...orFile("ca", "cert", "key"), "server_name", "insecure_skip_verify"]),
  "proxy_url",
  "no_proxy",
  "proxy_from_environment",
];
const HONOURED = new Set([
  "url",
  "name",
  "remote_timeout",
  "write_relabel_configs",
  ...CONNECTION,
  ...orFile("bearer_token"),
  ...below("basic_auth", orFile("username", "password")),
  ...below("authorization", ["type", ...orFile("credentials")]),
  ...below("oauth2", [
    "client_id",
    ...orFile("client_secret"),
    "token_url",
    "scopes",
    "endpoint_params",
    ...CONNECTION,
  ]),
  "sigv4",
  ...below("sigv4", [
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
  ...below("azuread", [
    "cloud",
    "scope",
    "managed_identity",
    "managed_identity.client_id",
    "sdk",
    "sdk.tenant_id",
    "workload_identity",
  ]),
  ...below("azuread.oauth", ["client_id", "client_secret", "tenant_id"]),
  ...below("azuread.workload_identity", ["client_id", "tenant_id", "token_file_path"]),
]);
const HEADER = /^headers\.|^http_headers\..+\.(values|secrets|files)$/;
/** Keys that tune the queue, or concern data that rules do not produce. */
const TUNING =
  /^(queue_config\.|metadata_config\.|(send_exemplars|send_native_histograms|enable_http2|follow_redirects|round_robin_dns|protobuf_message)$)/;
/** Samples can arrive without these, so they are reported and not refused. */
const WITHOUT_EFFECT = /^(oauth2\.)?(tls_config\.(min|max)_version$|proxy_connect_header\.)/;
const METHODS = [
  "sigv4",
  "azuread",
  "basic_auth",
  "authorization",
  "oauth2",
  ...orFile("bearer_token"),
];

/** The directory and the Azure Monitor resource of each cloud. */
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

/** Throws BadRequest. */
export function checkWriteKeys({ path, values }: FreeBlock): void {
  const problem = unknownKey(values) ?? authenticationProblem(values) ?? azureProblem(values);
  if (problem !== undefined) throw new BadRequest(`${path}: ${problem}`);
}

export function keysWithoutEffect(values: Item): string[] {
  return Object.keys(values).filter(
    (key) => WITHOUT_EFFECT.test(key) || (key === "follow_redirects" && values[key] === true),
  );
}

function unknownKey(values: Item): string | undefined {
  const key = Object.keys(values).find(
    (key) => !HONOURED.has(key) && ![HEADER, TUNING, WITHOUT_EFFECT].some((form) => form.test(key)),
  );
  if (key === undefined) return undefined;
  const meant = nearest(key, HONOURED);
  return `${key} is unknown or not supported${meant === undefined ? "" : `; did you mean ${meant}?`}`;
}

function authenticationProblem(values: Item): string | undefined {
  const methods = METHODS.filter((method) => hasBlock(values, method));
  if (methods.length > 1 && /sigv4|azuread/.test(methods[0]!))
    return `at most one of ${methods.join(" and ")} must be configured`;
  if (!values["sigv4.access_key"] !== !values["sigv4.secret_key"])
    return "sigv4 needs both access_key and secret_key, or neither";
  if (!/^[\w-]*$/.test(String(values["sigv4.region"] ?? ""))) return "sigv4.region is no region";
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
