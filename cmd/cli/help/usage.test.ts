/**
 * Tests the help layout: each option appears once, lines fit the terminal, and examples can be
 * copied.
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { renderFlagReference } from "../../../scripts/generate/flag-reference.ts";
import { lokits } from "../../testing/process.ts";
import { describeCommands } from "../commands.ts";
import { formatUsage, groupOptions } from "./usage.ts";

const commands = await describeCommands();

test("every option of every command is in exactly one group", () => {
  for (const { name, options } of commands) {
    const shown = groupOptions(name, options).flatMap(([, group]) =>
      group.map((item) => item.name),
    );
    const defined = options.map((item) => item.name).filter((item) => item !== "help");
    assert.deepEqual(shown.toSorted(), defined.toSorted(), name);
  }
});

test("help fits the terminal, and says the same at any width", () => {
  const renderNormalized = (command: (typeof commands)[number], width: number) => {
    const text = formatUsage(command, { width, bold: false });
    // Examples are exempt, because wrapping would change a query or path.
    const prose = `${text}\n`.replace(/^Examples\n([ ].*\n|\n)+/m, "");
    for (const line of prose.split("\n")) assert.ok(line.length <= width, line);
    // Undo the wrapping by collapsing whitespace and backslash continuations.
    return text.replaceAll(/\s+(\\\n\s+)?/g, " ");
  };
  for (const command of commands) {
    const narrow = renderNormalized(command, 60);
    for (const width of [80, 120, 200]) assert.equal(renderNormalized(command, width), narrow);
  }
});

test("a long example wraps between options with a backslash", () => {
  const command = { ...commands.find(({ name }) => name === "fmt")! };
  const details =
    'Examples:\n  lokits query \'{app="shop"} |= "card number"\' --from yesterday --limit 0 -o raw';
  const text = formatUsage({ ...command, details }, { width: 60, bold: false });
  assert.match(
    text,
    /^ {2}lokits query '\{app="shop"\} \|= "card number"' \\\n {4}--from yesterday --limit 0 -o raw$/m,
  );
});

test("the list of commands fits 80 columns", async () => {
  const { stdout } = await lokits(["--help"]);
  assert.match(stdout, /^ {2}serve /m);
  assert.deepEqual(
    stdout.split("\n").filter((line) => line.length > 80),
    [],
  );
});

test("help omits shared flags that a command cannot use", () => {
  const commandsWithFlag = (flag: string) =>
    commands
      .filter(({ options }) => options.some(({ name }) => name === flag))
      .map(({ name }) => name);
  assert.deepEqual(commandsWithFlag("stdin"), ["query", "instant-query"]);
  assert.ok(!commandsWithFlag("store").includes("delete"));
});

const SNAPSHOT_DIR = join(import.meta.dirname, "../../../fixtures/help");

test("help output matches its snapshots at four terminal widths", () => {
  for (const name of ["query", "serve"]) {
    const command = commands.find((item) => item.name === name)!;
    for (const width of [60, 80, 120, 200]) {
      const file = join(SNAPSHOT_DIR, `${name}-${width}.txt`);
      const text = `${formatUsage(command, { width, bold: false })}\n`;
      // Run with RECORD=1 to update the snapshots.
      if (process.env["RECORD"] === "1") writeFileSync(file, text);
      assert.equal(text, readFileSync(file, "utf8"), `${name} at ${width}`);
    }
  }
});

test("docs/reference/flags.md is current", () => {
  const file = join(import.meta.dirname, "../../../docs/reference/flags.md");
  const text = renderFlagReference(commands);
  if (process.env["RECORD"] === "1") writeFileSync(file, text);
  assert.equal(readFileSync(file, "utf8"), text, "update it: RECORD=1 bun test ./cmd/cli/help");
});
