/** Tests browser-specific handling: cross-site protection and WebSocket subprotocol headers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFullApp } from "../../../fixtures/http/routes.ts";
import { rejectCrossSite } from "../http/cross-site.ts";
import { applySubprotocolHeaders } from "../http/websocket-headers.ts";

const HOST = "http://logs.example:3100";
const FORM = "application/x-www-form-urlencoded";

function createRequest(method: string, headers: Record<string, string>): Request {
  const request = new Request(`${HOST}/loki/api/v1/push`, { method });
  // Scripts may not set some of these headers, but a server still receives them.
  for (const [name, value] of Object.entries(headers)) request.headers.set(name, value);
  return request;
}

test("cross-site writes are rejected, based on Sec-Fetch-Site or Origin", () => {
  const cases: [
    method: string,
    headers: Record<string, string>,
    expected: "allowed" | "rejected",
  ][] = [
    ["POST", {}, "allowed"],
    ["POST", { "sec-fetch-site": "cross-site" }, "rejected"],
    ["POST", { "sec-fetch-site": "same-site" }, "rejected"],
    ["POST", { "sec-fetch-site": "same-site", "content-type": "application/json" }, "allowed"],
    ["DELETE", { "sec-fetch-site": "cross-site" }, "rejected"],
    ["POST", { "sec-fetch-site": "same-origin", origin: "http://behind.example" }, "allowed"],
    ["POST", { origin: HOST, "content-type": FORM }, "allowed"],
    ["POST", { origin: "http://evil.example", "content-type": FORM }, "rejected"],
    ["POST", { origin: "null", "content-type": "text/plain;charset=utf-8" }, "rejected"],
    // These requests are allowed: from another site they would need a CORS preflight, which the
    // server never approves.
    ["POST", { origin: "http://evil.example", "content-type": "application/json" }, "allowed"],
    ["POST", { origin: "http://proxy.example", "x-requested-with": "lokits" }, "allowed"],
    ["POST", { origin: "http://proxy.example", "x-forwarded-host": "proxy.example" }, "allowed"],
  ];
  for (const [method, headers, expected] of cases) {
    for (const access of ["write", "admin", "operate"] as const) {
      const description = `${method} ${access} ${JSON.stringify(headers)}`;
      assert.equal(
        rejectCrossSite(createRequest(method, headers), access)?.status === 403,
        expected === "rejected",
        description,
      );
    }
    assert.equal(rejectCrossSite(createRequest(method, headers), "read"), undefined);
  }
});

test("a cross-origin tail is rejected", () => {
  const tailRejectionStatus = (headers: Record<string, string>) =>
    rejectCrossSite(createRequest("GET", { upgrade: "websocket", ...headers }), "read")?.status;
  assert.equal(tailRejectionStatus({}), undefined);
  assert.equal(tailRejectionStatus({ origin: HOST }), undefined);
  assert.equal(tailRejectionStatus({ origin: "http://evil.example" }), 403);
  assert.equal(tailRejectionStatus({ origin: HOST, "sec-fetch-site": "same-site" }), 403);
});

test("every route that writes, deletes or operates rejects other sites", async () => {
  const app = createFullApp({ authEnabled: false });
  const headers = { "sec-fetch-site": "cross-site" };
  for (const [method, path, status] of [
    ["POST", "/loki/api/v1/push", 403],
    ["POST", "/otlp/v1/logs", 403],
    ["POST", "/loki/api/v1/delete", 403],
    ["DELETE", "/loki/api/v1/delete", 403],
    ["POST", "/flush", 403],
    ["POST", "/log_level", 403],
    ["GET", "/ingester/shutdown", 403],
    ["POST", "/ring", 403],
    ["GET", "/loki/api/v1/labels", 200],
  ] as const) {
    assert.equal((await app.request(path, { method, headers })).status, status, path);
  }
});

const base64url = (text: string) =>
  btoa(String.fromCharCode(...new TextEncoder().encode(text)))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replace(/=+$/, "");

test("WebSocket subprotocols carry the tenant and authorization headers", () => {
  const extractHeaders = (protocols: string[], existingHeaders: Record<string, string> = {}) => {
    const request = createRequest("GET", {
      "sec-websocket-protocol": protocols.join(", "),
      ...existingHeaders,
    });
    applySubprotocolHeaders(request);
    return [request.headers.get("x-scope-orgid"), request.headers.get("authorization")];
  };
  const tenant = `lokits.tenant.${base64url("a|b")}`;
  const authorization = `lokits.authorization.${base64url("Basic YTo/Pz8+")}`;
  assert.deepEqual(extractHeaders(["lokits.v1", tenant, authorization]), ["a|b", "Basic YTo/Pz8+"]);
  assert.deepEqual(extractHeaders([tenant, authorization]), [null, null]);
  assert.deepEqual(extractHeaders(["lokits.v1", tenant], { "x-scope-orgid": "mine" }), [
    "mine",
    null,
  ]);
  // The values are invalid base64, a line break and a non-ASCII character.
  const malformed = ["%", base64url("a\r\nb"), base64url("é")].map(
    (text) => `lokits.tenant.${text}`,
  );
  for (const protocol of malformed)
    assert.deepEqual(extractHeaders(["lokits.v1", protocol]), [null, null], protocol);
  // An empty value is valid base64. It gives an empty header, which counts as a missing tenant.
  assert.deepEqual(extractHeaders(["lokits.v1", "lokits.tenant."]), ["", null]);
});
