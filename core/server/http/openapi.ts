/** Generates an OpenAPI 3.1 document from the routes. */
import {
  type Method,
  type ParameterDoc,
  type ResponseDoc,
  type Route,
  type RouteAccess,
  type RouteDoc,
  requiredAccess,
} from "./route.ts";
import { TENANT_HEADER } from "./tenant.ts";

type Json = string | number | boolean | readonly Json[] | { readonly [name: string]: Json };
type JsonObject = { readonly [name: string]: Json };

const SCHEMAS: Readonly<Record<ParameterDoc["type"], JsonObject>> = {
  string: { type: "string" },
  integer: { type: "integer" },
  boolean: { type: "boolean" },
  list: { type: "array", items: { type: "string" } },
};

export function buildOpenApi(
  routes: readonly Route[],
  { version, prefix }: { version: string; prefix: string },
): JsonObject {
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    const operations = listMethods(route).map((method) => [
      method.toLowerCase(),
      buildOperation(route, method),
    ]);
    paths[toPathTemplate(route.path)] = Object.fromEntries(operations);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "lokits",
      version,
      description: "Grafana Loki's HTTP API, and what lokits adds to it.",
    },
    servers: [{ url: prefix === "" ? "/" : prefix }],
    paths,
    components: {
      parameters: {
        tenant: tenantParameter("The tenant. Ignored unless `auth_enabled` is true."),
        tenants: tenantParameter(
          "The tenant; with `querier.multi_tenant_queries_enabled` several as `a|b`.",
        ),
      },
    },
  };
}

export function listMethods({ methods }: Route): Method[] {
  return Object.keys(methods) as Method[];
}

/**
 * Converts `/label/:name/values` to `/label/{name}/values`. A pattern after a parameter, as in
 * `:name{.+}`, is dropped.
 */
export function toPathTemplate(path: string): string {
  return path.replace(/:(\w+)(\{[^}]*\})?/g, "{$1}");
}

function buildOperation(route: Route, method: Method): JsonObject {
  const {
    path,
    summary,
    group,
    tenants,
    parameters = [],
    body,
    responses,
    isExtension,
    deprecated,
    urlOnly,
  } = route;
  const pathParameterNames = [...toPathTemplate(path).matchAll(/\{(\w+)\}/g)].map(
    ([, name]) => name!,
  );
  const takesForm = method === "POST" && body === undefined && urlOnly === undefined;
  // A form is documented only if some parameters are not part of the path.
  const hasFormBody = takesForm && parameters.length > pathParameterNames.length;
  const nonPathParameters = parameters.filter(({ name }) => !pathParameterNames.includes(name));
  const tenantHeaderRef = `#/components/parameters/${tenants === "many" ? "tenants" : "tenant"}`;
  const parameterObjects: Json[] = [
    ...(tenants === "none" ? [] : [{ $ref: tenantHeaderRef }]),
    ...pathParameterNames.map((name) => pathParameter(name, parameters)),
    // A form body can supply any parameter, so none is required in the URL.
    ...nonPathParameters.map((parameter) => queryParameter(parameter, hasFormBody)),
  ];
  return {
    operationId: `${method.toLowerCase()}${path.replace(/[^A-Za-z0-9]+/g, "_")}`,
    summary,
    tags: [group],
    ...(deprecated === undefined ? {} : { deprecated: true, description: deprecated }),
    ...(isExtension === undefined ? {} : { "x-lokits": true }),
    ...(parameterObjects.length === 0 ? {} : { parameters: parameterObjects }),
    ...buildRequestBody(hasFormBody ? nonPathParameters : [], method === "GET" ? undefined : body),
    responses: buildResponses(responses, tenants, requiredAccess(route, method)),
  };
}

function buildRequestBody(form: readonly ParameterDoc[], body: RouteDoc["body"]): JsonObject {
  if (body !== undefined) {
    const content = Object.fromEntries(body.types.map((type) => [type, {}]));
    return { requestBody: { description: body.text, required: true, content } };
  }
  if (form.length === 0) return {};
  const properties = Object.fromEntries(
    form.map((parameter) => [
      parameter.name,
      { ...buildSchema(parameter), description: describeParameter(parameter) },
    ]),
  );
  const schema = { type: "object", properties };
  return {
    requestBody: {
      description: "Form parameters, which override those in the URL.",
      content: { "application/x-www-form-urlencoded": { schema } },
    },
  };
}

function buildResponses(
  responses: RouteDoc["responses"],
  tenants: RouteDoc["tenants"],
  access: RouteAccess,
): JsonObject {
  const byStatus: Record<string, Json> = {};
  for (const [status, doc] of Object.entries(responses)) byStatus[status] = buildResponse(doc);
  if (tenants !== "none") {
    byStatus["401"] ??= buildResponse({ text: "The tenant is missing.", type: "text/plain" });
    byStatus["400"] ??= buildResponse({
      text: "Invalid tenant or parameter.",
      type: "text/plain",
    });
  }
  if (access === "operate") {
    const text =
      "The request came from another machine, and `server.admin_routes` does not open the route.";
    byStatus["403"] ??= buildResponse({ text, type: "text/plain" });
  }
  return byStatus;
}

function buildResponse({ text, type, example }: ResponseDoc): JsonObject {
  if (type === undefined) return { description: text };
  const mediaType = example === undefined ? {} : { example: parseExample(type, example) };
  return { description: text, content: { [type]: mediaType } };
}

function parseExample(type: string, example: string): Json {
  return type.includes("json") && !type.includes("ndjson")
    ? (JSON.parse(example) as Json)
    : example;
}

function tenantParameter(description: string): JsonObject {
  return { name: TENANT_HEADER, in: "header", description, schema: { type: "string" } };
}

function pathParameter(name: string, parameters: readonly ParameterDoc[]): JsonObject {
  const doc = parameters.find((parameter) => parameter.name === name);
  const description = doc?.text ?? "";
  return { name, in: "path", required: true, description, schema: { type: "string" } };
}

function queryParameter(parameter: ParameterDoc, hasFormBody: boolean): JsonObject {
  const { name, required } = parameter;
  return {
    name,
    in: "query",
    description: describeParameter(parameter),
    schema: buildSchema(parameter),
    ...(required === undefined || hasFormBody ? {} : { required: true }),
  };
}

function buildSchema(parameter: ParameterDoc): JsonObject {
  const defaultValue = literalDefault(parameter);
  return {
    ...SCHEMAS[parameter.type],
    ...(defaultValue === undefined ? {} : { default: defaultValue }),
    ...(parameter.allowedValues === undefined ? {} : { enum: parameter.allowedValues }),
  };
}

/**
 * Returns the default if it is a literal value. Prose such as "every stream" goes into the
 * description.
 */
function literalDefault({ type, defaultValue, allowedValues }: ParameterDoc): Json | undefined {
  if (defaultValue === undefined) return undefined;
  if (type === "integer") return Number(defaultValue);
  if (type === "boolean") return defaultValue === "true";
  return allowedValues?.includes(defaultValue) ? defaultValue : undefined;
}

function describeParameter(parameter: ParameterDoc): string {
  const { text, defaultValue } = parameter;
  if (defaultValue === undefined || literalDefault(parameter) !== undefined) return text;
  return `${text} Default: ${defaultValue}.`;
}
