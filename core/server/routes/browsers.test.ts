/** What browsers need beyond other clients: headers of sockets, no dialog of their own, and no writing by other sites' pages. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everyApp } from "../../../fixtures/http/routes.ts";
import { refuseCrossSite } from "../http/cross-site.ts";
import { takeSocketHeaders } from "../http/socket-headers.ts";

const HOST = "http://logs.example:3100";
const FORM = "application/x-www-form-urlencoded";

function asked(method: string, headers: Record<string, string>): Request {
  const request = new Request(`${HOST}/loki/api/v1/push`, { method });
  // Some of them a script may not set, and a server sees them all the same.
  for (const [name, value] of Object.entries(headers)) request.headers.set(name, value);
  return request;
}

test("pages of other sites may not write, whatever their browser says of them", () => {
  const cases: [method: string, headers: Record<string, string>, refused: boolean][] = [
    ["POST", {}, false],
    ["POST", { "sec-fetch-site": "cross-site" }, true],
    ["POST", { "sec-fetch-site": "same-site" }, true],
    ["POST", { "sec-fetch-site": "same-site", "content-type": "application/json" }, false],
    ["DELETE", { "sec-fetch-site": "cross-site" }, true],
    ["POST", { "sec-fetch-site": "same-origin", origin: "http://behind.example" }, false],
    ["POST", { origin: HOST, "content-type": FORM }, false],
    ["POST", { origin: "http://evil.example", "content-type": FORM }, true],
    ["POST", { origin: "null", "content-type": "text/plain;charset=utf-8" }, true],
    // For these a browser asks first, and nobody says yes.
    ["POST", { origin: "http://evil.example", "content-type": "application/json" }, false],
    ["POST", { origin: "http://proxy.example", "x-requested-with": "lokits" }, false],
    ["POST", { origin: "http://proxy.example", "x-forwarded-host": "proxy.example" }, false],
  ];
  for (const [method, headers, refused] of cases) {
    for (const access of ["write", "admin", "operate"] as const) {
      const what = `${method} ${access} ${JSON.stringify(headers)}`;
      assert.equal(refuseCrossSite(asked(method, headers), access)?.status === 403, refused, what);
    }
    assert.equal(refuseCrossSite(asked(method, headers), "read"), undefined);
  }
});

test("a tail is for pages of this server alone", () => {
  const tail = (headers: Record<string, string>) =>
    refuseCrossSite(asked("GET", { upgrade: "websocket", ...headers }), "read")?.status;
  assert.equal(tail({}), undefined);
  assert.equal(tail({ origin: HOST }), undefined);
  assert.equal(tail({ origin: "http://evil.example" }), 403);
  assert.equal(tail({ origin: HOST, "sec-fetch-site": "same-site" }), 403);
});

test("every route that writes, deletes or operates refuses other sites", async () => {
  const app = everyApp({ authEnabled: false });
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

test("subprotocols say what a browser's socket has no headers for", () => {
  const taken = (protocols: string[], own: Record<string, string> = {}) => {
    const request = asked("GET", { "sec-websocket-protocol": protocols.join(", "), ...own });
    takeSocketHeaders(request);
    return [request.headers.get("x-scope-orgid"), request.headers.get("authorization")];
  };
  const tenant = `lokits.tenant.${base64url("a|b")}`;
  const name = `lokits.authorization.${base64url("Basic YTo/Pz8+")}`;
  assert.deepEqual(taken(["lokits.v1", tenant, name]), ["a|b", "Basic YTo/Pz8+"]);
  assert.deepEqual(taken([tenant, name]), [null, null]);
  assert.deepEqual(taken(["lokits.v1", tenant], { "x-scope-orgid": "mine" }), ["mine", null]);
  const odd = ["%", "", base64url("a\r\nb"), base64url("é")].map((text) => `lokits.tenant.${text}`);
  for (const each of odd) assert.deepEqual(taken(["lokits.v1", each])[1], null, each);
  assert.deepEqual(taken(["lokits.v1", odd[2]!]), [null, null]);
});
