/**
 * Validates the manual's YAML, commands, queries and metric names without starting a server. This
 * also covers examples that need unavailable services.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ArgsDef } from "citty";
import { parseAllDocuments } from "yaml";
import { COMMANDS } from "../../../cmd/cli/commands.ts";
import { generateShopLogs } from "../../../cmd/cli/demo/shop-logs.ts";
import { openBucket } from "../../../cmd/library/library.ts";
import { StoreSink } from "../../../cmd/stores/import/sinks.ts";
import { parseFlags } from "../../../cmd/terminal/flags.ts";
import { inFolder } from "../../../cmd/testing/process.ts";
import { splitShellWords } from "../../../cmd/testing/shell-words.ts";
import { readAgentConfig } from "../../../core/agent/config/config.ts";
import { TREE } from "../../../core/config/keys.ts";
import { loadConfig } from "../../../core/config/load.ts";
import { FAMILIES } from "../../../core/server/telemetry/metric-families.ts";
import { codeBlocks, markdownFiles, readPage } from "./pages.ts";

/** Matches what follows `lokits` at the start of a line, after a pipe or after `npx`. */
const LOKITS_ARGUMENTS = /(?<=(?:^|\| |npx )lokits ).*/gm;
const SHELL_OPERATOR = /^(#|\|+|&+|>+|<)$/;

/** The agent and doctor parse flags such as `-config.file` separately from their other flags. */
const isGoStyleFlag = (word: string) => /^-[a-z.-]{4}/.test(word) && !word.startsWith("--");

const blocks = ["README.md", ...markdownFiles("docs")].flatMap(codeBlocks);

test("YAML examples parse, and server and agent configurations load", async () => {
  const problems: string[] = [];
  let loaded = 0;
  for (const { page, text } of blocks.filter(({ info }) => info === "yaml")) {
    try {
      const documents = parseAllDocuments(text);
      assert.deepEqual(
        documents.flatMap(({ errors }) => errors),
        [],
      );
      const keys = Object.keys(documents[0]!.toJS());
      // An agent configuration has a `clients` key. A server configuration has a known top-level
      // section and, unlike Helm values or a compose file, names no image.
      if (keys.includes("clients")) readAgentConfig(text);
      else if (keys.some((key) => TREE.children.has(key)) && !/\bimage:/.test(text)) {
        const { warnings } = await loadConfig({
          args: ["-config.file=example"],
          readFile: async () => text,
          env: {},
        });
        assert.deepEqual(
          warnings.filter((warning) => warning.includes("no effect")),
          [],
        );
        loaded++;
      }
    } catch (error) {
      problems.push(`${page}: ${error}`);
    }
  }
  assert.deepEqual(problems, []);
  // The lower bounds in this file ensure that the examples are still being found.
  assert.ok(loaded >= 10, `${loaded} configurations`);
});

test("every command in the manual exists and takes the flags shown", async () => {
  const problems: string[] = [];
  let checked = 0;
  for (const { page, text } of blocks.filter(({ info }) => info.startsWith("sh"))) {
    for (const [line] of text.replaceAll("\\\n", "").matchAll(LOKITS_ARGUMENTS)) {
      const [name = "", ...words] = splitShellWords(line);
      const end = words.findIndex((word) => SHELL_OPERATOR.test(word));
      const args = end < 0 ? words : words.slice(0, end);
      try {
        const command = await COMMANDS[name]!(args);
        const ownArgs = args.filter((word) => !isGoStyleFlag(word));
        if (name === "serve") await loadConfig({ args, readFile: async () => "{}", env: {} });
        else parseFlags(ownArgs, { args: command.args as ArgsDef });
        checked++;
      } catch (error) {
        problems.push(`${page}: ${line}: ${error}`);
      }
    }
  }
  assert.deepEqual(problems, []);
  assert.ok(checked >= 50, `${checked} commands`);
});

test("every LogQL example has a result on the demo", () =>
  inFolder(async (store) => {
    const sink = await StoreSink.open({ store, config: undefined, tenant: undefined });
    await sink.send({ streams: generateShopLogs(Date.parse("2026-01-01T12:00:00Z")) });
    await sink.close();
    const bucket = await openBucket(store);
    const range = { from: "2026-01-01T11:00:00Z", to: "2026-01-01T12:00:00Z" };
    const queries = codeBlocks("docs/logql.md").flatMap(({ text }) => text.trim().split("\n"));
    assert.ok(queries.length >= 20);
    for (const query of queries) {
      // Log queries start with a stream selector. The others are metric queries.
      const results = query.startsWith("{")
        ? await Array.fromAsync(bucket.lines(query, { ...range, limit: 1 }))
        : await bucket.series(query, { ...range, step: "5m" });
      assert.ok(results.length > 0, query);
    }
  }));

test("the metrics on the monitoring page are declared", () => {
  const named = readPage("docs/monitoring.md").match(/\bloki(ts)?_\w+/g)!;
  assert.deepEqual(
    // A histogram's `_count` series is declared under the histogram's own name.
    named.filter((name) => !FAMILIES.has(name.replace(/_count$/, ""))),
    [],
  );
});
