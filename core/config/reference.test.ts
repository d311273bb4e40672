/** Checks that the generated settings reference in docs/reference/ is complete and up to date. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { FLAGS } from "./keys.ts";
import {
  allSettings,
  getDescription,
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
    effective.filter((key) => getDescription(key) === "").map(({ path }) => path),
    [],
  );
  const used = new Set(effective.map(getDescription));
  assert.deepEqual(
    settings.map(getDescription).filter((text) => text !== "" && !used.has(text)),
    [],
  );
});

/** Returns the paths on the settings page, where each starts a list item and is in backticks. */
function readDescribedPaths(): Set<string> {
  return new Set(readReferencePage("settings").match(/(?<=^- `)[^`]+/gm));
}

/** Returns the patterns on the ignored settings page, expanding `a, b` and `block.{a, b}`. */
function readIgnoredPatterns(): string[] {
  const codeSpans = readReferencePage("ignored-settings").matchAll(/`([^`{]*)(?:\{(.*?)\})?`/g);
  return [...codeSpans].flatMap(([, text = "", namesInBraces]) => {
    if (namesInBraces === undefined) return text.split(", ");
    return namesInBraces.split(", ").map((name) => text + name);
  });
}

/** A pattern is either a setting's path, or `block.*` for all settings of a block. */
function matchesPattern(path: string, pattern: string): boolean {
  return pattern.endsWith(".*") ? path.startsWith(pattern.slice(0, -1)) : path === pattern;
}

test("every setting is on exactly one of the two pages", () => {
  const describedPaths = readDescribedPaths();
  const ignoredPatterns = readIgnoredPatterns();
  for (const { path } of settings) {
    const isDescribed = describedPaths.has(path);
    const isIgnored = ignoredPatterns.some((pattern) => matchesPattern(path, pattern));
    assert.ok(isDescribed || isIgnored, `${path} is on neither page`);
    assert.ok(!(isDescribed && isIgnored), `${path} is on both pages`);
  }
});

test("renderFlagsHelp() names every flag", () => {
  const page = renderFlagsHelp();
  for (const flag of FLAGS.keys()) assert.ok(page.includes(`  -${flag} `), flag);
  assert.match(page, /\n {2}-server\.http-listen-port integer\n {4}\tHTTP port/);
});
