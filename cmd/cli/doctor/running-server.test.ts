/** Tests `lokits doctor --addr` against a real server, and against a stub of a failing one. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { bearer, sendPush, withServer } from "../../testing/auth-server.ts";
import { lokits } from "../../testing/process.ts";

test("a healthy server passes, and rejected lines and missing credentials are reported", async () => {
  const sha256 = createHash("sha256").update("token").digest("hex");
  const extraYaml = `auth: {tokens: [{sha256: ${sha256}, read: [shop], write: [shop]}]}
limits_config: {max_line_size: 10}`;
  await withServer({ extraYaml }, async ({ url }) => {
    const authorization = bearer("token");
    await sendPush(url, "short", { authorization });
    const healthy = await lokits(["doctor", "--addr", url, "--bearer-token=token", "--strict"]);
    assert.equal(healthy.code, 0, healthy.stdout + healthy.stderr);
    assert.match(healthy.stdout, /queries need credentials.*read a line.*active ingesters: 1/s);

    // Cause two problems: a line over the size limit, and a doctor run without the token.
    await sendPush(url, "a line that is too long", { authorization });
    const { code, stdout } = await lokits(["doctor", "--addr", url]);
    assert.equal(code, 1);
    assert.match(stdout, /^error +query .*status 401.*\n +fix: pass valid credentials/m);
    // Only a credential sees the metrics of a tenant.
    assert.doesNotMatch(stdout, /line_too_long/);
    const header = `--header=Authorization: ${authorization}`;
    const signedIn = await lokits(["doctor", "--addr", url, header]);
    assert.match(signedIn.stdout, /^warning metrics .*lines were rejected.*line_too_long/m);
    assert.match(stdout, /correct the sender, or change limits_config.max_line_size/);
  });
});

test("an unready server, lost ingesters, incomplete results and failed reloads are errors", async () => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/ready": new Response("replaying the WAL", { status: 503 }),
      "/ring": Response.json({ shards: [{ id: "a", state: "UNHEALTHY" }] }),
      "/metrics": new Response("loki_runtime_config_last_reload_successful 0\n"),
      "/loki/*": Response.json({ data: { result: [] }, warnings: ["a chunk is missing"] }),
    },
  });
  const { code, stdout } = await lokits(["doctor", "--addr", server.url.origin]);
  assert.equal(code, 1);
  for (const text of ["replaying the WAL", "no ingester", "a chunk is missing", "overrides"]) {
    assert.match(stdout, new RegExp(`^error .*${text}`, "m"));
  }
  const mixed = await lokits(["doctor", "--addr", server.url.origin, "-config.file=loki.yaml"]);
  assert.equal(mixed.code, 2);
});

test("a cluster that has forgotten a dead member gets a warning", async () => {
  const facts = [{ name: "replication_factor", value: "3" }];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/ring": Response.json({
        shards: ["a", "b"].map((id) => ({ id, state: "ACTIVE" })),
        members: ["a", "b"].map((address) => ({ address, facts })),
      }),
      "/*": new Response(),
    },
  });
  const { stdout } = await lokits(["doctor", "--addr", server.url.origin]);
  assert.match(stdout, /^warning ring .*active ingesters: 2, but replication_factor is 3/m);
});
