import assert from "node:assert/strict";
import { test } from "node:test";
import { everyRoute } from "../../../fixtures/http/routes.ts";
import { gatewayAccess } from "./gateway-gate.ts";
import { accessOf } from "./route.ts";

test("the gateway requires the same access as each route that it forwards", () => {
  const forwarded = everyRoute().filter(({ path }) => /^\/(loki|api|otlp|prometheus)\//.test(path));
  assert.ok(forwarded.length > 30);
  for (const route of forwarded) {
    for (const method of Object.keys(route.methods))
      assert.equal(
        gatewayAccess(method, route.path),
        accessOf(route, method),
        `${method} ${route.path}`,
      );
  }
});
