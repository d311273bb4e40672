/**
 * Pages of other sites in somebody's browser: they reach servers that only that browser reaches, and may act in its name.
 * Browsers keep answers from them, so reading is no matter; what writes, deletes or operates is refused.
 */
import { urlOf } from "./address.ts";
import { textResponse } from "./errors.ts";
import type { RouteAccess } from "./route.ts";

const REFUSED = "requests from pages of other sites are refused here\n";

/** What a page may send to another site without the browser asking first whether it may (Fetch, "simple" requests). */
const FORM_TYPES = ["application/x-www-form-urlencoded", "multipart/form-data", "text/plain"];

/** Undefined when the request may go on. */
export function refuseCrossSite(request: Request, access: RouteAccess): Response | undefined {
  const isTail = request.headers.has("upgrade");
  const onlyReads = access === "read" || access === "page" || access === "open";
  if (onlyReads && !isTail) return undefined;
  return isCrossSite(request, { isTail }) ? textResponse(403, REFUSED) : undefined;
}

function isCrossSite(request: Request, { isTail }: { isTail: boolean }): boolean {
  const { headers, method } = request;
  const site = headers.get("sec-fetch-site");
  const isUnasked = isTail || (["GET", "HEAD", "POST"].includes(method) && isSimple(headers));
  // The same site is also another port of this machine, or a neighbour in the company's domain.
  if (site !== null) return site === "cross-site" || (isUnasked && site === "same-site");
  // Over plain http browsers say only where a page is from.
  const origin = headers.get("origin");
  if (origin === null) return false;
  return isUnasked && !isOwn(origin, request);
}

function isSimple(headers: Headers): boolean {
  if (headers.has("x-requested-with") || headers.has("x-scope-orgid")) return false;
  const type = (headers.get("content-type") ?? "").split(";")[0]!.trim().toLowerCase();
  return type === "" || FORM_TYPES.includes(type);
}

/** Proxies say in `X-Forwarded-Host` what the browser asked for; other sites cannot set it. */
function isOwn(origin: string, request: Request): boolean {
  if (!URL.canParse(origin)) return false;
  const { host } = new URL(origin);
  const asked = request.headers.get("x-forwarded-host")?.split(",")[0]?.trim();
  return host === urlOf(request).host || host === asked;
}
