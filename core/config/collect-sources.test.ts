import assert from "node:assert/strict";
import { test } from "node:test";
import { readCollectSources } from "./collect-sources.ts";
import { loadConfig } from "./load.ts";

const load = (args: string, env = {}) =>
  loadConfig({ args: args.split(" ").filter(Boolean), env, readFile: async () => undefined });

test("sources come from repeated flags or a variable, and a glob keeps its commas", async () => {
  for (const { config } of [
    await load("--collect docker --collect journal:/j --collect /{a,{b,c}}.log --collect docker"),
    await load("", { LOKITS_COLLECT: "docker, journal:/j,/{a,{b,c}}.log" }),
  ])
    assert.deepEqual(
      readCollectSources(config).map(({ kind, location }) => `${kind} ${location}`),
      ["docker ", "journal /j", "files /{a,{b,c}}.log"],
    );
});

test("a source that cannot work is rejected with the remedy", async () => {
  for (const [args, message] of [
    ["journald", /is "journald", want docker/],
    ["docker=/a.sock", /want docker, docker:ADDRESS/],
    ["docker:ssh://host", /the path of a socket/],
    ["a.log b.log", /put a glob in quotes/],
    ["docker --read-only", /stores nothing/],
    ["docker -target=querier", /a target that accepts pushes/],
    ["docker -auth.enabled", /needs --collect.tenant/],
    ["docker --collect.tenant=shop", /no effect without auth_enabled/],
  ] as const)
    await assert.rejects(load(`--collect ${args}`), message);
});
