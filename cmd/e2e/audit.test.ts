/** Tests that a server's log names who acted, and contains no secret. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  basic,
  bearer,
  readFirstTailFrame,
  sendPush,
  sendQuery,
  sendRequest,
  withServer,
} from "../testing/auth-server.ts";
import { startServer } from "../testing/process.ts";

const PASSWORD = "password-of-the-users";
const TOKEN = "token-of-the-dashboard";
const password_hash = await Bun.password.hash(PASSWORD, { algorithm: "bcrypt", cost: 4 });
const all = { read: ["shop"], write: ["shop"], admin: ["shop"] };
const auth = {
  users: ["ann", "bob"].map((name) => ({ name, password_hash, ...all })),
  tokens: [
    { name: "grafana", sha256: createHash("sha256").update(TOKEN).digest("hex"), read: ["shop"] },
  ],
};
const extraYaml = `auth: ${JSON.stringify(auth)}
compactor: {retention_enabled: true, delete_request_store: filesystem, working_directory: ./compactor}
ruler: {enable_api: true, storage: {type: local, local: {directory: ./rules, writable: true}}}
`;

test("queries, exports, deletes, rule changes and failed logins name the user or token", async () => {
  await withServer(
    { server: "http_listen_address: 127.0.0.1, log_level: info", extraYaml },
    async (server, cwd) => {
      const api = `${server.url}/loki/api/v1`;
      const ann = { authorization: basic("ann", PASSWORD) };
      const grafana = { authorization: bearer(TOKEN), headers: { "X-Query-Tags": "actor=bob" } };
      const deletion = new URLSearchParams({
        query: '{app="a"} |= "card-4111"',
        start: `${Math.floor(Date.now() / 1000) - 60}`,
      });
      await sendPush(server.url, "line", ann);
      await sendQuery(server.url, grafana);
      await readFirstTailFrame(server.url, grafana);
      const body = new URLSearchParams({ query: '{app="b"}', limit: "0", stream: "true" });
      await (await fetch(`${api}/query_range`, { method: "POST", headers: ann, body })).text();
      for (const caller of [grafana, ann])
        await sendRequest(`${api}/delete?${deletion}`, { ...caller, method: "POST" });
      const group = "{name: errors, rules: [{alert: A, expr: vector(1)}]}";
      await sendRequest(`${api}/rules/team`, { ...ann, method: "POST", body: group });
      await sendRequest(`${api}/rules/team/errors`, { ...ann, method: "DELETE" });
      for (const user of [PASSWORD, "ann", "bob"])
        await sendQuery(server.url, { authorization: basic(user, "a-wrong-guess") });
      await server.stop();

      const log = server.log();
      const expected = [
        /action=query actor=grafana actor_kind=token status=200 org_id=shop .*app=\\"a/,
        /action=tail actor=grafana .*app=\\"a/,
        /action=export actor=ann actor_kind=user status=200 .*app=\\"b/,
        /action=delete actor=grafana .*status=403/,
        /action=delete actor=ann .*status=204 .*request_id=[\da-f]{8}/,
        /action=rule_save actor=ann .*status=202 .*rules\/team group=errors/,
        /action=rule_remove actor=ann .*status=202 .*rules\/team\/errors/,
      ];
      const lines = log.split("\n").filter((line) => line.includes("msg=audit"));
      assert.equal(lines.length, expected.length, log);
      for (const [index, line] of lines.entries()) assert.match(line, expected[index]!);
      assert.match(log, /msg=query .*actor=grafana/);
      assert.match(log, /sign-in refused.*user=ann.*sign-in refused.*user=bob/s);
      for (const secret of [
        PASSWORD,
        TOKEN,
        ann.authorization.slice(6),
        "a-wrong-guess",
        "card-4111",
      ])
        assert.ok(!log.includes(secret), secret);

      rmSync(join(cwd, "compactor"), { recursive: true });
      const restarted = await startServer(["-config.file=config.yaml"], { cwd });
      try {
        assert.match(
          (await sendRequest(`${restarted.url}/loki/api/v1/delete`, ann)).text,
          /"author":"ann"/,
        );
      } finally {
        await restarted.stop();
      }
    },
  );
});

test("the audit trail is written at every log level, and records a change of the level", async () => {
  const users = [{ name: "ann", password_hash, read: ["shop"], admin: ["*"] }];
  const settings = {
    server: "http_listen_address: 127.0.0.1, log_level: info",
    extraYaml: `auth: ${JSON.stringify({ users })}`,
  };
  await withServer(settings, async (server) => {
    const ann = { authorization: basic("ann", PASSWORD) };
    const body = new URLSearchParams({ log_level: "error" });
    await fetch(`${server.url}/log_level`, { method: "POST", headers: ann, body });
    await sendQuery(server.url, ann);
    await sendQuery(server.url, { authorization: basic("ann", "a-wrong-guess") });
    await server.stop();
    assert.match(server.log(), /action=operate actor=ann .*status=200 .*log_level=error/);
    assert.match(server.log(), /action=query actor=ann/);
    assert.match(server.log(), /sign-in refused.*user=ann/);
    assert.doesNotMatch(server.log(), /msg=query /);
  });
});
