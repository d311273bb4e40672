/** Tests that HTTP header values are masked when the agent or server configuration is printed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "../../config/config.ts";
import { printConfig } from "../../config/print.ts";
import { printAgentConfig, readAgentConfig } from "./config.ts";

test("a printed configuration shows header names but hides their values", async () => {
  const agent = readAgentConfig(`clients:
- url: http://server/push
  headers: {X-Api-Key: hidden}
  http_headers: {X-Other: {values: [hidden]}}
  proxy_connect_header: {Cookie: [hidden]}`);
  const server = new Config([
    new Map([["limits_config.ruler_remote_write_headers", { "X-Api-Key": "hidden" }]]),
  ]);
  for (const text of [printAgentConfig(agent), await printConfig(server, "diff")]) {
    assert.match(text, /X-Api-Key/);
    assert.doesNotMatch(text, /hidden/);
  }
});
