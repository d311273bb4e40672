/**
 * Logs who read or changed what: one `audit` line for each request that has a credential, other
 * than pushes and status pages. Only the parameters listed here are logged, and no header or body.
 */

import { redact } from "../../config/redact.ts";
import { AT_EVERY_LEVEL, type Logger } from "../../ports/logger.ts";
import { getCredential } from "./auth-middleware.ts";
import { Form } from "./form.ts";
import { parseRequestUrl } from "./request-url.ts";
import type { RouteAccess } from "./route.ts";
import { resolveTenants, TENANT_HEADER, type TenantSettings } from "./tenant.ts";

/** `path` is the request's normalized path. */
export type AuditLog = (
  request: Request,
  outcome: { readonly path: string; readonly access: RouteAccess; readonly status: number },
) => void;

/** What only a request's handler knows. */
interface AuditDetails {
  /** The parameters, including those of the body. */
  readonly form?: Form;
  readonly fields?: Readonly<Record<string, string>>;
}

const PARAMETERS = ["start", "end", "since", "time", "limit", "request_id", "log_level"];
const QUERY_PARAMETERS = ["query", "match", "match[]"];
const MAX_VALUE_CHARS = 8192;

const details = new WeakMap<Request, AuditDetails>();

export function createAuditLog(logger: Logger, settings: TenantSettings): AuditLog {
  return (request, { path, access, status }) => {
    if (access === "write" || access === "page") return;
    const credential = getCredential(request);
    if (credential === undefined) return;
    const { form = new Form(parseRequestUrl(request).searchParams), fields } =
      details.get(request) ?? {};
    const action = nameAction(request.method, path, access, form);
    const values = {
      org_id: settings.authEnabled
        ? (request.headers.get(TENANT_HEADER) ?? "")
        : resolveTenants(null, settings).join("|"),
      method: request.method,
      path,
      // The query of a delete request may contain the data to be deleted.
      query: path.endsWith("/v1/delete")
        ? ""
        : QUERY_PARAMETERS.flatMap((name) => form.all(name)).join(" "),
      ...Object.fromEntries(PARAMETERS.map((name) => [name, form.get(name)])),
      ...fields,
    };
    const entries = Object.entries(values)
      .filter(([, value]) => value !== "")
      .map(([name, value]) => [name, redact(value.slice(0, MAX_VALUE_CHARS))]);
    logger.log(
      "info",
      "audit",
      {
        action,
        actor: credential.name,
        actor_kind: credential.kind,
        status,
        ...Object.fromEntries(entries),
      },
      AT_EVERY_LEVEL,
    );
  };
}

export function setAuditDetails(request: Request, requestDetails: AuditDetails): void {
  if (getCredential(request) !== undefined) details.set(request, requestDetails);
}

function nameAction(method: string, path: string, access: RouteAccess, form: Form): string {
  if (access === "operate") return "operate";
  if (method !== "GET" && method !== "HEAD") {
    const isRemoval = method === "DELETE";
    if (/\/(v1|prom)\/rules\//.test(path)) return isRemoval ? "rule_remove" : "rule_save";
    if (path.endsWith("/v1/delete")) return isRemoval ? "delete_cancel" : "delete";
    if (path.endsWith("/v1/alerts/test")) return "alert_test";
    if (isRemoval && path.includes("/v1/queries/")) return "query_cancel";
  }
  if (/\/(v1|prom)\/tail$/.test(path)) return "tail";
  if (!/\/(v1|prom)\/query(_range)?$/.test(path)) return "read";
  return /^[+-]?0+$/.test(form.get("limit")) ? "export" : "query";
}
