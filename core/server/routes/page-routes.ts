/**
 * The page for browsers: `/` and the files that it names. Whoever does not ask for HTML is told what Loki tells them: there
 * is nothing at `/`.
 */
import { textResponse } from "../http/errors.ts";
import { gzipped } from "../http/gzip.ts";
import { type Headers, sizedResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { OPEN, parameter, textAnswer } from "../http/route-docs.ts";
import type { PageSource } from "../http/services.ts";

/**
 * The page shows what others have written. Nothing of that can become HTML or a script: the browser refuses to read
 * text as HTML at all (trusted types), and loads and sends nothing but from and to this server.
 */
const POLICY = [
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

const GUARDS: Headers = {
  "Content-Security-Policy": POLICY,
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "no-referrer",
};

const TYPES: Readonly<Record<string, string>> = {
  html: "text/html; charset=utf-8",
  js: "text/javascript; charset=utf-8",
  css: "text/css; charset=utf-8",
};

const INDEX = "index.html";
const COMPRESSED = ["text/html", "text/javascript", "text/css"];

export function pageRoutes(page: PageSource): Route[] {
  async function index({ request }: Call): Promise<Response> {
    const { method, headers } = request;
    const asksForPage =
      (method === "GET" || method === "HEAD") && takesHtml(headers.get("accept") ?? "");
    const text = asksForPage ? await page.file(INDEX) : undefined;
    if (text === undefined) return notFound();
    return fileResponse(INDEX, text, { "Cache-Control": "no-cache", Vary: "Accept" });
  }

  /** Names have a hash of what is in the file, so that it may be kept. */
  async function file({ params }: Call): Promise<Response> {
    const name = params["name"] ?? "";
    const text = name === INDEX ? undefined : await page.file(name);
    if (text === undefined) return notFound();
    return fileResponse(name, text, { "Cache-Control": "public, max-age=31536000, immutable" });
  }

  return [
    gzipped(
      route(["GET"], "/", index, {
        anyMethod: true,
        ...OPEN,
        ours: true,
        summary: "The web UI.",
        answers: {
          200: { text: "The page.", type: "text/html" },
          404: textAnswer("The request does not accept `text/html`."),
        },
      }),
      COMPRESSED,
    ),
    gzipped(
      route(["GET"], "/page/:name", file, {
        ...OPEN,
        ours: true,
        summary: "A static file of the web UI.",
        parameters: [parameter("name", "The file name.", { required: true })],
        answers: {
          200: { text: "The file.", type: "text/javascript" },
          404: textAnswer("There is no such file."),
        },
      }),
      COMPRESSED,
    ),
  ];
}

/** Named, not by `*` alone, which every client sends that has no wish. */
function takesHtml(accept: string): boolean {
  return accept
    .split(",")
    .some((item) => /^\s*text\/html\s*(;(?!\s*q=0(\.0*)?\s*$)|$)/i.test(item));
}

function fileResponse(name: string, text: string, headers: Headers): Response {
  const type = TYPES[name.slice(name.lastIndexOf(".") + 1)] ?? "text/plain; charset=utf-8";
  return sizedResponse(text, { headers: { "Content-Type": type, ...GUARDS, ...headers } });
}

function notFound(): Response {
  return textResponse(404, "404 page not found\n");
}
