/** `/` and the files of the page: who gets them, and under which policy. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everyApp } from "../../../fixtures/http/routes.ts";

const HTML = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
const app = everyApp({ authEnabled: true });
const asked = (path: string, accept = "", method = "GET") =>
  app.request(path, { method, headers: accept === "" ? {} : { Accept: accept } });

test("who accepts HTML gets the page at /, all others what Loki tells them", async () => {
  const page = await asked("/", HTML);
  assert.equal(page.status, 200);
  assert.equal(await page.text(), "<!doctype html>");
  for (const accept of ["", "*/*", "application/json", "text/html;q=0", "text/htmlx"]) {
    const other = await asked("/", accept);
    assert.deepEqual([other.status, await other.text()], [404, "404 page not found\n"], accept);
  }
  const posted = await asked("/", HTML, "POST");
  assert.deepEqual([posted.status, await posted.text()], [404, "404 page not found\n"]);
});

test("a file of the page is kept for long, the page itself is asked for again", async () => {
  const file = await asked("/page/main-1.js");
  assert.equal(file.headers.get("cache-control"), "public, max-age=31536000, immutable");
  assert.equal(file.headers.get("content-type"), "text/javascript; charset=utf-8");
  assert.equal((await asked("/", HTML)).headers.get("cache-control"), "no-cache");
  for (const name of ["index.html", "none.js", "constructor", "..%2fmain-1.js"]) {
    assert.equal((await asked(`/page/${name}`, HTML)).status, 404, name);
  }
});

test("every file comes with the policy that keeps text from becoming HTML", async () => {
  for (const path of ["/", "/page/main-1.js"]) {
    const { headers } = await asked(path, HTML);
    const policy = headers.get("content-security-policy") ?? "";
    for (const part of ["default-src 'none'", "script-src 'self'", "trusted-types 'none'"]) {
      assert.ok(policy.includes(part), `${path}: ${policy}`);
    }
    assert.equal(headers.get("x-content-type-options"), "nosniff");
  }
});

test("a server without the page answers / as Loki does", async () => {
  const { makeApp } = await import("./app.ts");
  const { everyService } = await import("../../../fixtures/http/routes.ts");
  const { page: _, ...services } = everyService();
  const response = await makeApp(services).request("/", { headers: { Accept: HTML } });
  assert.deepEqual([response.status, await response.text()], [404, "404 page not found\n"]);
});
