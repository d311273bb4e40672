/**
 * Masks secrets in printed configurations: secret keys, URL credentials, and secret-looking names
 * in free-form blocks.
 */
import type { Value } from "./value.ts";

/** What is printed in place of a secret that is set. */
export const MASK = "********";

export function maskSecret(text: string): string {
  return text === "" ? "" : MASK;
}

/**
 * Masks passwords and secret query parameters in URLs. A user name without a password is masked
 * too, since it may be a token. A password is taken to extend to the last `@`, because users forget
 * to escape that character. As a side effect, the port in `http://host:80/a@b` is masked.
 */
export function maskUrls(text: string): string {
  // The first pattern matches `://user:password@`, and the second `://token@`.
  const masked = text
    .replace(/(:\/\/[^:/@\s]*:)\S*@/g, `$1${MASK}@`)
    .replace(/(:\/\/)[^:/@?#\s]+@/g, `$1${MASK}@`);
  return maskParameters(masked);
}

/** URL parameters that carry credentials, such as `access_token`, `X-Amz-Signature` and `sig`. */
const SECRET_PARAMETER =
  /([?&](?:[^=&#\s"']*(?:token|secret|passw|signature|credential|(?:api|access|account)[-_]?key|authorization)[^=&#\s"']*|sig|key|auth|code)=)[^&#\s]+/gi;

export function maskParameters(text: string): string {
  return text.replace(SECRET_PARAMETER, `$1${MASK}`);
}

/** Names of secrets in Loki's and Prometheus' own blocks: `account_key`, `bearer_token`, `sasl_password`… */
const SECRET_NAME =
  /pass(word|wd)|secret|token|credential|connection_string|(account|access|api|private|master)_?key|service_account|bearer|authorization|^key$/i;
/** Blocks of HTTP headers, any of which may carry credentials. */
export const HEADERS = /(^|[._])(headers|proxy_connect_header)$/;
/** The location of a secret is not itself secret. */
const LOCATION_SUFFIX = /_(file|path|url|dir)$/i;

function holdsSecrets(keyName: string): boolean {
  if (keyName === "webhook_url" || keyName === "webhook_template") return true;
  return HEADERS.test(keyName) || (SECRET_NAME.test(keyName) && !LOCATION_SUFFIX.test(keyName));
}

/**
 * Masks secrets in free-form YAML, where they can be recognised only by their key names. `isSecret`
 * is true below such a key, and masks every value.
 */
export function maskFreeForm(value: Value, isSecret = false): Value {
  if (Array.isArray(value)) return value.map((item) => maskFreeForm(item, isSecret));
  if (typeof value === "object") {
    const entries = Object.entries(value as { readonly [key: string]: Value });
    return Object.fromEntries(
      entries.map(([name, item]) => [name, maskFreeForm(item, isSecret || holdsSecrets(name))]),
    );
  }
  if (isSecret) return maskSecret(String(value));
  return typeof value === "string" ? maskUrls(value) : value;
}
