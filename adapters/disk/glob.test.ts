import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { test } from "node:test";
import { inFolder } from "../../cmd/testing/process.ts";
import { GlobScan, matchesPattern } from "./glob.ts";

const FILES = [".h/c.log", ".x.log", "a (1)/b+.log", "a (1)/d/e.txt", "a.log"];

/** Each pattern has its matches for the agent, and those on a command line. */
const CASES: [pattern: string, agent: string[], shell: string[]][] = [
  ["*", [".x.log", "a.log"], ["a (1)", "a.log"]],
  ["*/", [], ["a (1)"]],
  [".*.log", [".x.log"], [".x.log"]],
  ["**/*.log", [".h/c.log", ".x.log", "a (1)/b+.log", "a.log"], ["a (1)/b+.log", "a.log"]],
  ["a (1)/**", ["a (1)/b+.log", "a (1)/d/e.txt"], ["a (1)/b+.log", "a (1)/d", "a (1)/d/e.txt"]],
  ["{a.log,a (?)/[!a-c]/*}", ["a (1)/d/e.txt", "a.log"], ["a (1)/d/e.txt", "a.log"]],
];

test("a glob matches files for the agent, and visible files and folders on a command line", () =>
  inFolder(async (folder) => {
    for (const name of FILES) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), "");
    }
    for (const [glob, agent, shell] of CASES) {
      const pattern = `${folder}/${glob}`;
      const expand = (isLikeShell: boolean) =>
        new GlobScan({ isLikeShell })
          .expand(pattern)
          .map((path) => relative(folder, path))
          .sort();
      const matched = FILES.filter((name) => matchesPattern(pattern, join(folder, name)));
      assert.deepEqual([expand(false), matched, expand(true)], [agent, agent, shell], glob);
    }
  }));
