import assert from "node:assert/strict";
import { test } from "node:test";
import { agentRoutes } from "./routes.ts";
import { withHarness } from "./testing/harness.ts";

test("other machines get only probes and metrics, unless an address for them is configured", () =>
  withHarness(({ withAgent }) =>
    withAgent(async ({ agent }) => {
      const listServed = async (peer: string, host = "127.0.0.1") => {
        const handle = agentRoutes({ agent, reload: async () => {} });
        const served: string[] = [];
        for (const path of ["/ready", "/metrics", "/targets", "/service-discovery", "/config"])
          if ((await handle(new Request(`http://${host}${path}`), path, peer)).status !== 403)
            served.push(path);
        return served;
      };
      assert.deepEqual(await listServed("192.0.2.1"), ["/ready", "/metrics"]);
      assert.deepEqual(await listServed("127.0.0.1", "rebound.example"), ["/ready", "/metrics"]);
      assert.equal((await listServed("::ffff:127.0.0.1")).length, 5);
      Object.assign(agent.config.settings, { "server.http_listen_address": "0.0.0.0" });
      assert.equal((await listServed("192.0.2.1")).length, 5);
    }),
  ));
