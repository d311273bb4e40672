import assert from "node:assert/strict";
import { networkInterfaces } from "node:os";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../core/ports/logger.ts";
import { openListener } from "./http-server.ts";

test("without an address, the agent listens on every IP family of the machine", async () => {
  const settings = { "server.http_listen_port": 0 };
  const listener = await openListener(settings, () => new Response("ok"), NOOP_LOGGER);
  const hasIpv6 = Object.values(networkInterfaces())
    .flat()
    .some((item) => item?.address === "::1");
  try {
    for (const host of hasIpv6 ? ["127.0.0.1", "[::1]"] : ["127.0.0.1"]) {
      const response = await fetch(`http://${host}:${new URL(listener.url).port}/ready`);
      assert.equal(await response.text(), "ok");
    }
  } finally {
    await listener.stop(0);
  }
});
