/** A route: its path and handlers, who may ask, and what `/openapi.json` and the API reference tell of it. */
import type { Access } from "../auth/grants.ts";

export type Method = "GET" | "POST" | "PUT" | "DELETE";

/** One request on its way to its handler. */
export interface Call {
  readonly request: Request;
  /** Parts of the path, decoded: `name` of `/label/:name/values`. */
  readonly params: Readonly<Record<string, string>>;
  /** Aborted when the client goes away. */
  readonly signal: AbortSignal;
  /** What the runtime gave beside the request. */
  readonly env: unknown;
}

export type Handler = (call: Call) => Response | Promise<Response>;

export interface Route extends RouteDoc {
  readonly path: string;
  readonly methods: Readonly<Partial<Record<Method, Handler>>>;
  /**
   * Whether error texts of this route end with a newline: those of Loki's handlers do, those of its
   * query frontend do not.
   */
  readonly newline: boolean;
  /** GET does something here, so that HEAD is refused: whoever only looks changes nothing. */
  readonly acts?: true;
  /** A page that is shown whatever the method, as Loki's metrics are. */
  readonly anyMethod?: true;
  /** The path parameter that may contain an escaped slash. */
  readonly allowsSlashIn?: string;
}

/** What a route lets one do. */
export type RouteAccess =
  /** Of one or more tenants. */
  | Access
  /** Is the same for everybody and tells nothing of this server: needs no sign-in. */
  | "open"
  /** Shows how the process is. */
  | "page"
  /** Changes or tells of the whole process. */
  | "operate";

/** What a route says of itself. Whatever several say alike is in route-docs.ts. */
export interface RouteDoc {
  /** For all methods, or for GET and HEAD (`reading`) and for the others. */
  readonly access: RouteAccess | { readonly reading: RouteAccess; readonly changing: RouteAccess };
  readonly summary: string;
  readonly group: string;
  /** How many tenants may be named in the header; `none` where it is not looked at. */
  readonly tenants: "none" | "one" | "many";
  readonly parameters?: readonly ParameterDoc[];
  /** What stands in the body, where it is no form of the parameters. */
  readonly body?: { readonly types: readonly string[]; readonly text: string };
  /** Answers by status, beside those of missing and wrong tenants. */
  readonly answers: Readonly<Record<number, AnswerDoc>>;
  /** Parameters count in the URL only, whatever the method. */
  readonly urlOnly?: true;
  /** Not part of Loki. */
  readonly ours?: true;
  /** Kept for old clients; the text says what to use. */
  readonly deprecated?: string;
}

export interface ParameterDoc {
  readonly name: string;
  readonly text: string;
  readonly type: "string" | "integer" | "boolean" | "list";
  readonly required?: true;
  /** As a request without it is understood. */
  readonly otherwise?: string;
  readonly among?: readonly string[];
}

export interface AnswerDoc {
  readonly text: string;
  /** Content type, without one there is no body. */
  readonly type?: string;
  readonly example?: string;
}

/** A route whose methods share a handler. */
export function route(
  methods: readonly Method[],
  path: string,
  handler: Handler,
  about: RouteDoc & Partial<Pick<Route, "newline" | "acts" | "anyMethod">>,
): Route {
  const entries = methods.map((method) => [method, handler]);
  return { newline: true, ...about, path, methods: Object.fromEntries(entries) };
}

export function accessOf({ access }: Pick<Route, "access">, method: string): RouteAccess {
  if (typeof access === "string") return access;
  return method === "GET" || method === "HEAD" ? access.reading : access.changing;
}
