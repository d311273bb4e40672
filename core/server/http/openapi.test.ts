/** Checks the OpenAPI document against the routes. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createAllRoutes, createFullApp } from "../../../fixtures/http/routes.ts";
import { sendRequest } from "../../../fixtures/http/test-app.ts";
import { renderApiReference } from "./api-reference.ts";
import { buildOpenApi, listMethods, toPathTemplate } from "./openapi.ts";

interface Schema {
  readonly type: string;
  readonly default?: unknown;
  readonly enum?: readonly string[];
}

interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly parameters?: readonly {
    name?: string;
    in?: string;
    required?: boolean;
    $ref?: string;
    schema?: Schema;
  }[];
  readonly requestBody?: {
    readonly content: Readonly<
      Record<string, { schema?: { properties: Record<string, Schema> } } | undefined>
    >;
  };
  readonly responses: Readonly<Record<string, { description: string }>>;
}

interface Document {
  readonly openapi: string;
  readonly info: { readonly title: string; readonly version: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly parameters: Readonly<Record<string, unknown>> };
}

const document = buildOpenApi(createAllRoutes(), {
  version: "1",
  prefix: "",
}) as unknown as Document;
const operations = Object.entries(document.paths).flatMap(([path, operationsByMethod]) =>
  Object.entries(operationsByMethod).map(([method, operation]) => ({ path, method, operation })),
);

test("every route is described, with all of its methods", () => {
  for (const item of createAllRoutes()) {
    const described = Object.keys(document.paths[toPathTemplate(item.path)] ?? {});
    const methods = listMethods(item).map((method) => method.toLowerCase());
    assert.deepEqual(described.sort(), methods.sort(), item.path);
  }
});

test("operator-only routes are marked in the document and the reference", () => {
  const operatorOnly = operations
    .filter(({ operation }) => operation.responses["403"]?.description.includes("admin_routes"))
    .map(({ path, method }) => `${method} ${path}`);
  for (const item of ["post /flush", "post /ingester/flush_shutdown", "get /config"])
    assert.ok(operatorOnly.includes(item), item);
  for (const item of ["get /ready", "get /log_level", "post /loki/api/v1/push"])
    assert.ok(!operatorOnly.includes(item), item);
  // In the reference, a route's heading is followed by a line that ends with notes in parentheses.
  assert.match(
    renderApiReference(createAllRoutes()),
    /### `POST, PUT, GET, DELETE [^`]*delete`\n\n.*; parameters in the URL only\)/,
  );
  assert.match(
    renderApiReference(createAllRoutes()),
    /### `GET, POST \/log_level`\n\n.*\(operators: POST; no tenant\)/,
  );
});

test("every operation has a unique id, a summary and responses", () => {
  const names = new Set(operations.map(({ operation }) => operation.operationId));
  assert.equal(names.size, operations.length);
  for (const { path, method, operation } of operations) {
    const label = `${method} ${path}`;
    assert.match(operation.operationId, /^[A-Za-z0-9_]+$/, label);
    assert.match(operation.summary, /\.$/, label);
    assert.ok(Object.keys(operation.responses).length > 0, label);
    for (const [status, { description }] of Object.entries(operation.responses)) {
      assert.match(status, /^[1-5]\d\d$/, label);
      assert.ok(description !== "", label);
    }
  }
});

test("path parameters match the path template, and no parameter is listed twice", () => {
  for (const { path, method, operation } of operations) {
    const { parameters = [] } = operation;
    const inPath = parameters.filter((item) => item.in === "path");
    const expected = [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
    assert.deepEqual(
      inPath.map(({ name }) => name),
      expected,
      path,
    );
    assert.ok(inPath.every(({ required }) => required === true));
    const names = parameters.map(({ name, $ref }) => $ref ?? name);
    assert.equal(new Set(names).size, names.length, `${method} ${path}: ${names.join(" ")}`);
    for (const { $ref } of parameters) {
      if ($ref === undefined) continue;
      assert.ok($ref.replace("#/components/parameters/", "") in document.components.parameters);
    }
    if (method === "get") assert.equal(operation.requestBody, undefined, path);
  }
});

test("parameter defaults match their type and enum", () => {
  const parameters = operations.flatMap(({ operation }) => operation.parameters ?? []);
  const forms = operations.flatMap(({ operation }) => {
    const form = operation.requestBody?.content["application/x-www-form-urlencoded"];
    return Object.entries(form?.schema?.properties ?? {});
  });
  const schemas = parameters.flatMap(({ name = "", schema }) =>
    schema ? [[name, schema] as const] : [],
  );
  // This ensures that the loop below has something to check.
  assert.ok(schemas.length > 50 && forms.length > 20);
  for (const [name, schema] of [...schemas, ...forms]) {
    if (schema.default === undefined) continue;
    const kind = schema.type === "integer" ? "number" : schema.type;
    assert.equal(typeof schema.default, kind, name);
    assert.ok(!Number.isNaN(schema.default), name);
    assert.ok(schema.enum === undefined || schema.enum.includes(String(schema.default)), name);
  }
});

test("a request without a tenant gets 401 on exactly the routes that document it", async () => {
  const app = createFullApp({ authEnabled: true });
  for (const { path, method, operation } of operations) {
    const { status } = await sendRequest(app, path.replace(/\{\w+\}/g, "x"), {
      method: method.toUpperCase(),
    });
    assert.equal(status === 401, "401" in operation.responses, `${method} ${path}: ${status}`);
  }
});

test("/openapi.json serves the document under the path prefix", async () => {
  const app = createFullApp({ authEnabled: false, pathPrefix: "/logs" });
  const { status, type, text } = await sendRequest(app, "/logs/openapi.json");
  assert.deepEqual([status, type], [200, "application/json"]);
  const served = JSON.parse(text) as Document & { servers: unknown };
  assert.deepEqual([served.openapi, served.info.version], ["3.1.0", "2.9.1"]);
  assert.deepEqual(served.servers, [{ url: "/logs" }]);
  assert.deepEqual(Object.keys(served.paths).sort(), Object.keys(document.paths).sort());
});

test("the API reference is up to date: run scripts/generate/api-reference.ts", () => {
  assert.equal(
    readFileSync(new URL("../../../docs/reference/api.md", import.meta.url), "utf8"),
    renderApiReference(createAllRoutes()),
  );
});
