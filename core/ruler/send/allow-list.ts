/**
 * Enforces `ruler.allowed_targets`. A target is an Alertmanager, webhook or remote write endpoint.
 * The operator configures the default targets, and per-tenant overrides may change them. When the
 * allow list is set, overrides are untrusted: any new URL must be on the list, and does not receive
 * the operator's secrets. Without it, a new origin receives only those that the override repeats.
 */
import { sameValue, type Value } from "../../config/value.ts";
import { BadRequest } from "../../model/errors.ts";
import { type Endpoint, listContactedUrls } from "./endpoint.ts";
import { isAllowed } from "./ssrf-check.ts";
import { hasBlock } from "./untyped-block.ts";

export interface Target {
  readonly endpoint: Endpoint;
  readonly headers?: Readonly<Record<string, string>>;
}

interface TargetRules {
  readonly operatorTargets: readonly Target[];
  readonly allowed: readonly string[];
  /** The values of the tenant's overrides. */
  readonly overrides?: readonly Value[];
}

const SECRET_KEY_PATTERN =
  /^(http_)?headers\.|(password|credentials|bearer_token|secret|secret_key|cert|key)(_file)?$/;
const FILE_KEY_PATTERN = /(_file|_file_path|\.files)$/;
/** Keys that choose among the identities of the ruler's own environment. */
const IDENTITY_KEY_PATTERN =
  /^(sigv4\.(profile|role_arn)|azuread\.(managed_identity|workload_identity|sdk|scope))/;

/**
 * Checks a tenant's target against the allow list, and throws BadRequest if it is not permitted.
 * Overrides are merged over the operator's settings, so a target with a tenant-supplied URL
 * inherits the operator's credentials; these are removed from the result.
 */
export function restrictTarget<T extends Target>(
  target: T,
  { operatorTargets, allowed, overrides = [] }: TargetRules,
): T {
  const isTrusted = allowed.length === 0;
  const { endpoint, headers = {} } = target;
  const isInherited = (key: string) =>
    !(isTrusted && containsValue(overrides, endpoint.http[key])) &&
    operatorTargets.some((operator) => sameValue(operator.endpoint.http[key], endpoint.http[key]));
  const keys = Object.keys(endpoint.http);
  const file = keys.find((key) => FILE_KEY_PATTERN.test(key) && !isInherited(key));
  if (file !== undefined && !isTrusted)
    throw new BadRequest(`${file}: with ruler.allowed_targets overrides may not reference files`);
  const identity = keys.find((key) => IDENTITY_KEY_PATTERN.test(key) && !isInherited(key));
  if (identity !== undefined && !isTrusted)
    throw new BadRequest(
      `${identity}: with ruler.allowed_targets overrides may not select an identity`,
    );
  const operatorUrls = operatorTargets.flatMap((operator) => listContactedUrls(operator.endpoint));
  const toScope = (url: string) => (isTrusted && URL.canParse(url) ? new URL(url).origin : url);
  const tenantUrls = listContactedUrls(endpoint).filter(
    (url) => !operatorUrls.map(toScope).includes(toScope(url)),
  );
  if (tenantUrls.length === 0) return target;
  const disallowed = tenantUrls.find((url) => !isAllowed(url, allowed));
  if (disallowed !== undefined && !isTrusted)
    throw new BadRequest(`${new URL(disallowed).origin} is not in ruler.allowed_targets`);
  // The operator's username is removed with its password, unless the tenant supplies a password for
  // it.
  const tenantAuthBlocks = keys
    .filter((key) => SECRET_KEY_PATTERN.test(key) && !isInherited(key))
    .map(topLevelKey);
  const isKept = (key: string) => {
    if (!isInherited(key)) return true;
    if (SECRET_KEY_PATTERN.test(key) || IDENTITY_KEY_PATTERN.test(key)) return false;
    const isAuthKey = /auth|sigv4|azuread/.test(key);
    return !isAuthKey || tenantAuthBlocks.includes(topLevelKey(key));
  };
  const http = filterKeys(endpoint.http, isKept);
  if (!isTrusted && hasBlock(http, "sigv4") && http["sigv4.access_key"] === undefined)
    throw new BadRequest("sigv4: a tenant's own target needs its own access_key");
  if (!isTrusted && hasBlock(http, "azuread") && http["azuread.oauth.client_secret"] === undefined)
    throw new BadRequest("azuread: a tenant's own target needs its own oauth.client_secret");
  return {
    ...target,
    endpoint: { ...endpoint, http },
    headers: filterKeys(headers, (name) => isKept(`headers.${name}`)),
  };
}

function containsValue(tree: Value, value: Value | undefined): boolean {
  if (sameValue(tree, value)) return true;
  return typeof tree === "object" && Object.values(tree).some((part) => containsValue(part, value));
}

function topLevelKey(key: string): string {
  return key.split(".")[0]!;
}

function filterKeys<V>(
  all: Readonly<Record<string, V>>,
  isKept: (key: string) => boolean,
): Record<string, V> {
  return Object.fromEntries(Object.entries(all).filter(([key]) => isKept(key)));
}
