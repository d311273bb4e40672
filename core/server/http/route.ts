/** Defines a route: its path, handlers, required access and API documentation. */
import type { Access } from "../auth/grants.ts";

export type Method = "GET" | "POST" | "PUT" | "DELETE";

/** The request context that a handler receives. */
export interface RouteCall {
  readonly request: Request;
  /** Decoded path parameters, such as `name` in `/label/:name/values`. */
  readonly params: Readonly<Record<string, string>>;
  /** Aborted when the client goes away. */
  readonly signal: AbortSignal;
  /** The runtime's second argument to `fetch`. */
  readonly env: unknown;
}

export type Handler = (call: RouteCall) => Response | Promise<Response>;

export interface Route extends RouteDoc {
  readonly path: string;
  readonly methods: Readonly<Partial<Record<Method, Handler>>>;
  /**
   * Whether this route's error messages end with a newline. This mirrors Loki, where plain handlers
   * add one and the query frontend does not. The default is true.
   */
  readonly errorsEndWithNewline?: boolean;
  /** GET has side effects on this route, so HEAD is rejected. */
  readonly hasSideEffects?: true;
  /** The GET handler serves every method, as Loki's `/metrics` does. */
  readonly anyMethod?: true;
  /** The path parameter that may contain an escaped slash. */
  readonly allowsSlashIn?: string;
}

/** The permission that a route requires. */
export type RouteAccess =
  /** A permission on the request's tenants. */
  | Access
  /** Static content that reveals nothing about the server and needs no authentication. */
  | "open"
  /** A status page. */
  | "page"
  /** Changes or inspects the whole process. */
  | "operate";

/** The metadata of a route. Shared values are in route-docs.ts. */
export interface RouteDoc {
  /**
   * The required access: either one value for all methods, or `reading` for GET and HEAD and
   * `changing` for the other methods.
   */
  readonly access: RouteAccess | { readonly reading: RouteAccess; readonly changing: RouteAccess };
  /**
   * The route reveals nothing about streams that a label policy hides. Tenant routes without this
   * mark reject restricted requests.
   */
  readonly supportsLabelPolicy?: true;
  readonly summary: string;
  /** The heading under which the API documentation lists the route. */
  readonly group: string;
  /** How many tenants the tenant header may name. With `none`, the header is ignored. */
  readonly tenants: "none" | "one" | "many";
  readonly parameters?: readonly ParameterDoc[];
  /** Describes the request body, unless it is a form of the parameters. */
  readonly body?: { readonly types: readonly string[]; readonly text: string };
  /** Responses by status, other than those for a missing or invalid tenant. */
  readonly responses: Readonly<Record<number, ResponseDoc>>;
  /** Parameters are read only from the URL, never from the body. */
  readonly urlOnly?: true;
  /** The route is a lokits extension that Loki does not have. */
  readonly isExtension?: true;
  /** Marks the route as deprecated. The text names its replacement. */
  readonly deprecated?: string;
}

export interface ParameterDoc {
  readonly name: string;
  readonly text: string;
  readonly type: "string" | "integer" | "boolean" | "list";
  readonly required?: true;
  /** The default, as a literal or in prose. */
  readonly defaultValue?: string;
  readonly allowedValues?: readonly string[];
}

export interface ResponseDoc {
  readonly text: string;
  /** The content type. Undefined if the response has no body. */
  readonly type?: string;
  readonly example?: string;
}

/** Creates a route whose methods all share one handler. */
export function route(
  methods: readonly Method[],
  path: string,
  handler: Handler,
  doc: RouteDoc & Pick<Route, "errorsEndWithNewline" | "hasSideEffects" | "anyMethod">,
): Route {
  const entries = methods.map((method) => [method, handler]);
  return { ...doc, path, methods: Object.fromEntries(entries) };
}

export function requiredAccess({ access }: Pick<Route, "access">, method: string): RouteAccess {
  if (typeof access === "string") return access;
  return method === "GET" || method === "HEAD" ? access.reading : access.changing;
}
