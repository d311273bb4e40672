/** Whoever only looks (`curl -I`, a monitor, a proxy's check) changes nothing, on any route. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { everyApp, everyRoute } from "../../../fixtures/http/routes.ts";

/** A server that notes what is done to it. */
function given() {
  const done: string[] = [];
  const note = (what: string) => async () => void done.push(what);
  const { admin } = testServices();
  const shutdownMarker = { isSet: async () => false, set: note("mark"), clear: note("unmark") };
  const own = {
    pusher: { push: note("push") },
    admin: { ...admin, setLogLevel: () => void done.push("level") },
    ingester: {
      flush: () => note("flush")().then(() => "done" as const),
      shutdown: () => note("shutdown")().then(() => true),
      shutdownMarker,
    },
    rings: { "/ring": { members: () => [], forget: note("forget") } },
  };
  return { app: everyApp({ authEnabled: false }, own, { add: note("delete") }), done };
}

/** All that any of the routes would do something with. */
const PARAMS = new URLSearchParams({
  query: '{a="b"}',
  start: "1600000000",
  end: "1600000001",
  time: "1600000000",
  log_level: "debug",
  forget: "x",
  flush: "true",
  terminate: "true",
  request_id: "x",
  force: "true",
});

test("HEAD acts on no route", async () => {
  for (const { path } of everyRoute()) {
    const { app, done } = given();
    const response = await app.request(`${path.replace(":name", "a")}?${PARAMS}`, {
      method: "HEAD",
    });
    assert.deepEqual([path, done, await response.text()], [path, [], ""]);
  }
});

test("the same questions by the other methods do what they say", async () => {
  const { app, done } = given();
  for (const { path, methods } of everyRoute()) {
    for (const method of Object.keys(methods)) await app.request(`${path}?${PARAMS}`, { method });
  }
  const all = ["delete", "flush", "forget", "level", "mark", "shutdown", "unmark"];
  assert.deepEqual([...new Set(done)].sort(), all);
});
