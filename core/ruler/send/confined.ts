/** With `ruler.allowed_targets` overrides are a tenant's word, and reach neither other hosts nor the operator's secrets. */
import { sameValue } from "../../config/value.ts";
import { BadRequest } from "../../model/errors.ts";
import { addressesOf, type Endpoint } from "./endpoint.ts";
import { hasBlock } from "./free-block.ts";
import { isAllowed } from "./guard.ts";

export interface Target {
  readonly endpoint: Endpoint;
  readonly headers?: Readonly<Record<string, string>>;
}

const SECRET =
  /^(http_)?headers\.|(password|credentials|bearer_token|secret|secret_key|cert|key)(_file)?$/;
const FILE = /(_file|_file_path|\.files)$/;
/** Keys that choose among the identities of the ruler's own environment. */
const IDENTITY =
  /^(sigv4\.(profile|role_arn)|azuread\.(managed_identity|workload_identity|sdk|scope))/;

/**
 * Overrides lie over the operator's block, so a target with an address of its own has the operator's sign-in until that
 * is taken out here. Throws BadRequest.
 */
export function confined<T extends Target>(
  target: T,
  { operators, allowed }: { operators: readonly Target[]; allowed: readonly string[] },
): T {
  if (allowed.length === 0) return target;
  const { endpoint, headers = {} } = target;
  const isOperators = (key: string) =>
    operators.some((each) => sameValue(each.endpoint.http[key], endpoint.http[key]));
  const keys = Object.keys(endpoint.http);
  const file = keys.find((key) => FILE.test(key) && !isOperators(key));
  if (file !== undefined)
    throw new BadRequest(`${file}: with ruler.allowed_targets overrides may name no file`);
  const identity = keys.find((key) => IDENTITY.test(key) && !isOperators(key));
  if (identity !== undefined)
    throw new BadRequest(
      `${identity}: with ruler.allowed_targets overrides may choose no identity`,
    );
  const known = operators.flatMap((each) => addressesOf(each.endpoint));
  const own = addressesOf(endpoint).filter((url) => !known.includes(url));
  if (own.length === 0) return target;
  const stranger = own.find((url) => !isAllowed(url, allowed));
  if (stranger !== undefined)
    throw new BadRequest(`${new URL(stranger).origin} is not in ruler.allowed_targets`);
  // A user goes with its password, unless the tenant has a password of its own for it.
  const signedIn = keys.filter((key) => SECRET.test(key) && !isOperators(key)).map(blockOf);
  const isKept = (key: string) =>
    !isOperators(key) ||
    (!SECRET.test(key) &&
      !IDENTITY.test(key) &&
      (!/auth|sigv4|azuread/.test(key) || signedIn.includes(blockOf(key))));
  const http = only(endpoint.http, isKept);
  if (hasBlock(http, "sigv4") && http["sigv4.access_key"] === undefined)
    throw new BadRequest("sigv4: a tenant's own target needs its own access_key");
  if (hasBlock(http, "azuread") && http["azuread.oauth.client_secret"] === undefined)
    throw new BadRequest("azuread: a tenant's own target needs its own oauth.client_secret");
  return {
    ...target,
    endpoint: { ...endpoint, http },
    headers: only(headers, (name) => isKept(`headers.${name}`)),
  };
}

function blockOf(key: string): string {
  return key.split(".")[0]!;
}

function only<V>(
  all: Readonly<Record<string, V>>,
  isKept: (key: string) => boolean,
): Record<string, V> {
  return Object.fromEntries(Object.entries(all).filter(([key]) => isKept(key)));
}
