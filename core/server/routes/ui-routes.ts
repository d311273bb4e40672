/**
 * Serves the web UI and its assets. A client that does not accept HTML gets 404 at `/`, as in Loki.
 */

import { withGzip } from "../http/gzip.ts";
import { type Headers, sizedResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { PUBLIC_GROUP, parameter, textResponseDoc } from "../http/route-docs.ts";
import { notFound } from "../http/router.ts";
import type { UiSource } from "../http/services.ts";

/**
 * The UI displays untrusted log text. Trusted Types forbid parsing any string as HTML, and the page
 * may connect only to this server.
 */
const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

const SECURITY_HEADERS: Headers = {
  "Content-Security-Policy": CONTENT_SECURITY_POLICY,
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "no-referrer",
};

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
};

const INDEX_FILE = "index.html";
const COMPRESSIBLE_TYPES = ["text/html", "text/javascript", "text/css"];

export function uiRoutes(ui: UiSource): Route[] {
  async function serveIndexPage({ request }: RouteCall): Promise<Response> {
    const { method, headers } = request;
    const isPageRequest =
      (method === "GET" || method === "HEAD") && acceptsHtml(headers.get("accept") ?? "");
    const text = isPageRequest ? await ui.file(INDEX_FILE) : undefined;
    if (text === undefined) return notFound();
    return fileResponse(INDEX_FILE, text, { "Cache-Control": "no-cache", Vary: "Accept" });
  }

  /** Asset names contain a content hash, so they can be cached indefinitely. */
  async function serveAsset({ params }: RouteCall): Promise<Response> {
    const name = params["name"] ?? "";
    // The index page has no hash in its name, so it must not be served as an immutable asset.
    const text = name === INDEX_FILE ? undefined : await ui.file(name);
    if (text === undefined) return notFound();
    return fileResponse(name, text, { "Cache-Control": "public, max-age=31536000, immutable" });
  }

  return [
    withGzip(
      route(["GET"], "/", serveIndexPage, {
        // Other methods must get the handler's 404, as in Loki, instead of 405.
        anyMethod: true,
        ...PUBLIC_GROUP,
        isExtension: true,
        summary: "The web UI.",
        responses: {
          200: { text: "The page.", type: "text/html" },
          404: textResponseDoc("The request does not accept `text/html`."),
        },
      }),
      COMPRESSIBLE_TYPES,
    ),
    withGzip(
      route(["GET"], "/page/:name", serveAsset, {
        ...PUBLIC_GROUP,
        isExtension: true,
        summary: "A static file of the web UI.",
        parameters: [parameter("name", "The file name.", { required: true })],
        responses: {
          200: { text: "The file.", type: "text/javascript" },
          404: textResponseDoc("There is no such file."),
        },
      }),
      COMPRESSIBLE_TYPES,
    ),
  ];
}

/** Requires an explicit `text/html`, because most clients send a wildcard by default. */
function acceptsHtml(accept: string): boolean {
  // Matches `text/html` with optional parameters, unless its quality is zero, as in `;q=0.0`.
  return accept
    .split(",")
    .some((item) => /^\s*text\/html\s*(;(?!\s*q=0(\.0*)?\s*$)|$)/i.test(item));
}

function fileResponse(name: string, text: string, headers: Headers): Response {
  const type = CONTENT_TYPES[name.slice(name.lastIndexOf(".") + 1)] ?? "text/plain; charset=utf-8";
  return sizedResponse(text, {
    headers: { "Content-Type": type, ...SECURITY_HEADERS, ...headers },
  });
}
