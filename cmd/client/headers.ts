/** Builds request headers: tenant, query tags, authorization, user agent and `--header` values. */

import { VERSION } from "../platform/version.ts";
import { type Flags, UsageError } from "../terminal/flags.ts";
import { readOptionFile } from "./option-file.ts";

/** Throws UsageError for an invalid header. The message omits the value, which may be a secret. */
export function buildHeaders(flags: Flags): Record<string, string> {
  const org = flags.text("org-id");
  const tags = flags.text("query-tags");
  const headers: Record<string, string> = {
    "User-Agent": `lokits/${VERSION}`,
    ...(org !== undefined && { "X-Scope-OrgID": org }),
    ...(tags !== undefined && { "X-Query-Tags": tags }),
    ...(flags.on("nocache") && { "Cache-Control": "no-cache" }),
  };
  for (const header of flags.list("header")) {
    const colon = header.indexOf(":");
    if (colon <= 0) throw new UsageError(`--header has no colon, want "Name: value"`);
    headers[header.slice(0, colon).trim()] = header.slice(colon + 1).trim();
  }
  const auth = buildAuthorization(flags);
  if (auth !== undefined) headers[flags.text("auth-header") ?? "Authorization"] = auth;
  for (const [name, value] of Object.entries(headers)) assertHeader(name, value);
  return headers;
}

function assertHeader(name: string, value: string): void {
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(name))
    throw new UsageError(`"${name}" cannot be the name of a header`);
  if (/[^\t\x20-\x7e\x80-\xff]/.test(value))
    throw new UsageError(`what header ${name} is to say has letters that no header can have`);
}

function buildAuthorization(flags: Flags): string | undefined {
  const user = flags.text("username");
  const password = flags.text("password");
  const token = flags.text("bearer-token");
  const file = flags.text("bearer-token-file");
  const hasUser = user !== undefined || password !== undefined;
  if (hasUser && (token !== undefined || file !== undefined)) {
    throw new UsageError(
      "at most one of HTTP basic auth (username/password), bearer-token & bearer-token-file is allowed to be configured",
    );
  }
  if (token !== undefined && file !== undefined) {
    throw new UsageError(
      "at most one of the options bearer-token & bearer-token-file is allowed to be configured",
    );
  }
  // As in logcli, basic auth needs both a user and a password.
  if (user !== undefined && password !== undefined) return encodeBasicAuth(user, password);
  if (token !== undefined) return `Bearer ${token}`;
  if (file !== undefined) return `Bearer ${readOptionFile("bearer-token-file", file).trim()}`;
  return readUrlCredentials(flags.text("addr"));
}

/** Reads credentials from `http://user:password@host`, as curl does. */
function readUrlCredentials(addr: string | undefined): string | undefined {
  if (addr === undefined || !URL.canParse(addr)) return undefined;
  const { username, password } = new URL(addr);
  if (username === "" && password === "") return undefined;
  return encodeBasicAuth(decodeURIComponent(username), decodeURIComponent(password));
}

/** Encodes as UTF-8, because credentials may contain any character. */
function encodeBasicAuth(user: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}
