/**
 * Routes as Loki has them: a path, its methods, a handler. What is no route is 404 with Go's text, a
 * method that a path does not have is 405 without one.
 */
// The HTTP framework, which runs on every runtime: https://hono.dev.
import { type Context, Hono } from "hono";
import type { RequestObserver } from "../telemetry/request-observer.ts";
import { urlOf } from "./address.ts";
import { refuseCrossSite } from "./cross-site.ts";
import { answerOf, causeOf, textResponse } from "./errors.ts";
import { leavesBody } from "./form.ts";
import type { Gate } from "./gate.ts";
import { accessOf, type Handler, type Method, type Route } from "./route.ts";
import { takeSocketHeaders } from "./socket-headers.ts";

export interface MountOptions {
  /** Stands before every path. */
  readonly prefix: string;
  readonly observer: RequestObserver;
  /** Without one everybody may ask for everything. */
  readonly gate?: Gate | undefined;
}

export function mount(routes: readonly Route[], options: MountOptions): Hono {
  const { prefix, observer } = options;
  const app = new Hono({ getPath: pathOf });
  for (const each of routes) {
    const label = routeLabel(each.path);
    app.all(prefix + each.path, async (context) =>
      sized(await serve(each, label, context, options), context, label),
    );
  }
  app.notFound((context) => {
    const done = observer.begin(context.req.raw, "other");
    done(404);
    return sized(notFound(), context, "other");
  });
  return app;

  function sized(response: Response, { req }: Context, route: string): Response {
    return observer.sized?.(response, { method: req.raw.method, route }) ?? response;
  }
}

function notFound(): Response {
  return textResponse(404, "404 page not found\n");
}

async function serve(
  route: Route,
  label: string,
  context: Context,
  { observer, gate }: MountOptions,
): Promise<Response> {
  const request = context.req.raw;
  const done = observer.begin(request, label);
  const params = context.req.param();
  // An escaped slash parts a path, too, and there is no route with so many parts.
  if (
    Object.entries(params).some(
      ([name, part]) => part.includes("/") && name !== route.allowsSlashIn,
    )
  ) {
    done(404);
    return notFound();
  }
  const handler = handlerOf(route, request.method);
  if (handler === undefined) {
    done(405);
    return new Response(null, { status: 405 });
  }
  try {
    const { path } = route;
    const access = accessOf(route, request.method);
    if (request.headers.has("upgrade")) takeSocketHeaders(request);
    const refusal =
      refuseCrossSite(request, access) ??
      (await gate?.(request, { path, access, env: context.env }));
    if (refusal !== undefined) {
      done(refusal.status);
      return refusal;
    }
    const call = { request, params, signal: request.signal, env: context.env };
    const response = await handler(call);
    done(response.status);
    return response;
  } catch (error) {
    const { status, text, level, retryAfter } = answerOf(error);
    done(status, { cause: causeOf(error), level });
    // Whoever does not say who they are is stopped before the frontend.
    const newline = route.newline || status === 401;
    const response = textResponse(status, newline && !text.endsWith("\n") ? `${text}\n` : text);
    if (retryAfter !== undefined) response.headers.set("Retry-After", `${retryAfter}`);
    if (leavesBody(error)) response.headers.set("Connection", "close");
    return response;
  }
}

/** HEAD asks what GET would answer, without the body. */
function handlerOf({ methods, acts, anyMethod }: Route, method: string): Handler | undefined {
  if (anyMethod === true) return methods.GET;
  const name = method === "HEAD" && acts !== true ? "GET" : method;
  // Any word may be a method, and an object knows more words than its own.
  return Object.hasOwn(methods, name) ? methods[name as Method] : undefined;
}

/** The route as metrics name it: `loki_api_v1_label_name_values`. */
export function routeLabel(path: string): string {
  const label = path.replaceAll("/", "_").replaceAll(":", "").replace(/^_/, "").toLowerCase();
  return label === "" ? "root" : label;
}

const ESCAPED = /%[\da-f]{2}/gi;
/** What means the same escaped or not (RFC 3986 §6.2.2.2); routes are made of nothing else. */
const UNRESERVED = /[\w.~-]/;

/**
 * The path with letters as letters, as Go's mux sees them. Separators and signs of percent stay escaped:
 * a part of the path is decoded once, by whoever takes it apart. Slashes in a row are one: they come from an
 * address that ends in a slash, and Loki sends such clients on, which those that push do not follow.
 */
export function pathOf(request: Request): string {
  const { pathname: asked } = urlOf(request);
  const pathname = asked.includes("//") ? asked.replace(/\/{2,}/g, "/") : asked;
  // Fast path: hardly anybody escapes what needs no escape.
  if (!pathname.includes("%")) return pathname;
  return pathname.replace(ESCAPED, (escaped) => {
    const char = String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
    return UNRESERVED.test(char) ? char : escaped;
  });
}
