/** Tests how the `lokits rules` commands read rule files. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inFolder } from "../../testing/process.ts";
import { readValidRuleFiles } from "./rule-files.ts";

test("readValidRuleFiles() rejects a file with a second YAML document instead of ignoring its groups", () =>
  inFolder(async (folder) => {
    const path = join(folder, "r.yaml");
    writeFileSync(path, "---\ngroups: [{name: a}]\n---\n");
    assert.equal((await readValidRuleFiles([path]))[0]!.groups.length, 1);
    writeFileSync(path, "groups: [{name: a}]\n---\ngroups: [{name: b}]\n");
    await assert.rejects(readValidRuleFiles([path]), /r.yaml:2:1: only the first YAML document/);
  }));
