/**
 * Validates the manual's YAML, commands and metric names without starting a server. This
 * also covers examples that need unavailable services.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ArgsDef } from "citty";
import { parseAllDocuments } from "yaml";
import { findCommand } from "../../../cmd/cli/commands.ts";
import { parseFlags } from "../../../cmd/terminal/flags.ts";
import { splitShellWords } from "../../../cmd/testing/shell-words.ts";
import { readAgentConfig } from "../../../core/agent/config/config.ts";
import { TREE } from "../../../core/config/keys.ts";
import { loadConfig } from "../../../core/config/load.ts";
import { FAMILIES } from "../../../core/server/telemetry/metric-families.ts";
import { codeBlocks, markdownFiles, readPage } from "./pages.ts";

/** Matches what follows `lokits` at the start of a line, after a pipe or after `npx`. */
const LOKITS_ARGUMENTS = /(?<=(?:^|\| |npx )lokits ).*/gm;
const SHELL_OPERATOR = /^2>$|^(#|\|+|&+|>+|<)$/;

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
      if (name === "--version") continue;
      const end = words.findIndex((word) => SHELL_OPERATOR.test(word));
      const args = end < 0 ? words : words.slice(0, end);
      try {
        const command = await findCommand(name, args)![0]();
        const ownArgs = args.filter((word) => !isGoStyleFlag(word));
        // Besides its own flags, doctor takes those of the server.
        if (name === "serve" || (name === "doctor" && /--(store|data-dir)/.test(line)))
          await loadConfig({ args, readFile: async () => "{}", env: {} });
        else parseFlags(ownArgs, command.args as ArgsDef);
        checked++;
      } catch (error) {
        problems.push(`${page}: ${line}: ${error}`);
      }
    }
  }
  assert.deepEqual(problems, []);
  assert.ok(checked >= 50, `${checked} commands`);
});

test("the metrics on the monitoring page are declared", () => {
  const named = readPage("docs/operate/monitoring.md").match(/\bloki(ts)?_\w+/g)!;
  assert.deepEqual(
    // A histogram's `_count` series is declared under the histogram's own name.
    named.filter((name) => !FAMILIES.has(name.replace(/_count$/, ""))),
    [],
  );
});
