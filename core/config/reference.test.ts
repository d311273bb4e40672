/** Checks that the generated settings reference in docs/reference/ is complete and up to date. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { FLAGS } from "./keys.ts";
import {
  allSettings,
  describe,
  renderFlagsHelp,
  renderIgnoredSettingsPage,
  renderSettingsPage,
} from "./reference.ts";

const readReferencePage = (name: string) =>
  readFileSync(new URL(`../../docs/reference/${name}.md`, import.meta.url), "utf8");
const settings = allSettings();
const effective = settings.filter((key) => key.metadata.ignored === undefined);

test("the settings reference is up to date: run scripts/generate/config-reference.ts", () => {
  assert.equal(readReferencePage("settings"), renderSettingsPage());
  assert.equal(readReferencePage("ignored-settings"), renderIgnoredSettingsPage());
});

test("every setting with an effect has a description, and every description is used", () => {
  assert.deepEqual(
    effective.filter((key) => describe(key) === "").map(({ path }) => path),
    [],
  );
  const used = new Set(effective.map(describe));
  assert.deepEqual(
    settings.map(describe).filter((text) => text !== "" && !used.has(text)),
    [],
  );
});

test("every setting is on exactly one of the two pages", () => {
  // A described setting is a list item that starts with its path in backticks.
  const described = new Set(readReferencePage("settings").match(/(?<=^- `)[^`]+/gm));
  // Collect the names in backticks, expanding `block.{a, b}` to `block.a` and `block.b`.
  const ignored = [
    ...readReferencePage("ignored-settings").matchAll(/`([^`{]*)(?:\{(.*?)\})?`/g),
  ].flatMap(
    ([, parent, names]) => names?.split(", ").map((name) => parent + name) ?? parent!.split(", "),
  );
  const blocks = ignored.filter((name) => name.endsWith(".*")).map((name) => name.slice(0, -1));
  for (const { path } of settings) {
    const isIgnored = ignored.includes(path) || blocks.some((block) => path.startsWith(block));
    assert.notEqual(described.has(path), isIgnored, path);
  }
});

test("renderFlagsHelp() names every flag", () => {
  const page = renderFlagsHelp();
  for (const flag of FLAGS.keys()) assert.ok(page.includes(`  -${flag} `), flag);
  assert.match(page, /\n {2}-server\.http-listen-port integer\n {4}\tHTTP port/);
});
