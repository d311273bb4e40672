/** Runs the completion scripts in real shells and renders the manual page with groff. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { prepareShell } from "../../testing/completion.ts";
import { skipIfMissing } from "../../testing/external-programs.ts";
import { inFolder, lokits } from "../../testing/process.ts";

test("bash completes commands, tools, options and their values", () =>
  inFolder(async (folder) => {
    const run = await prepareShell("bash", folder);
    const assertCompletes = (words: string[], expected: string[]) => {
      const list = words.map((word) => `'${word}'`).join(" ");
      const command = `COMP_WORDS=(lokits ${list}); COMP_CWORD=${words.length}; _lokits; echo "\${COMPREPLY[@]}"`;
      const { stdout, stderr } = run(command);
      assert.deepEqual([stdout.trim().split(/\s+/).filter(Boolean), stderr], [expected, ""], list);
    };
    assertCompletes(["volume"], ["volume", "volume_range"]);
    assertCompletes(["--addr", "http://x", "det"], ["detected-fields"]);
    assertCompletes(["-q", "lab"], ["labels"]);
    assertCompletes(["--org-id", "query", "det"], ["detected-fields"]);
    assertCompletes(["--org"], ["--org-id"]);
    assertCompletes(["help", "ser"], ["serve", "series"]);
    assertCompletes(["compact", "ver"], ["verify"]);
    assertCompletes(["compact", "inspect", "--st"], ["--store"]);
    assertCompletes(["compact", "--dry"], ["--dry-run"]);
    assertCompletes(["delete", "create", "--fr"], ["--from"]);
    assertCompletes(["serve", "-config.f"], ["-config.file"]);
    assertCompletes(["serve", "--verify"], ["--verify-config"]);
    assertCompletes(["query", "{}", "--inc"], ["--include-label", "--include-common-labels"]);
    assertCompletes(
      ["query", "-o", ""],
      ["default", "raw", "jsonl", "lines", "github", "pretty", "csv"],
    );
    assertCompletes(["summary", "-o", ""], ["default", "markdown", "jsonl", "github"]);
    assertCompletes(["query", "--output", "=", "j"], ["jsonl"]);
    assertCompletes(["query", "-qo", "j"], ["jsonl"]);
    assertCompletes(["query", "-qoj"], ["-qojsonl"]);
    assertCompletes(["query", "--timezone", "="], ["Local", "UTC"]);
    // No flags are offered where a value is expected.
    assertCompletes(["query", "{}", "--store", ""], []);
    assertCompletes(["query", "{}", "--limit", "--l"], []);
    assertCompletes(["query", "--help", "--lim"], ["--limit"]);
  }));

test("fish completes commands, options and their values", {
  skip: skipIfMissing("fish"),
}, async () => {
  await inFolder(async (cwd) => {
    const run = await prepareShell("fish", cwd);
    const assertCompletes = (line: string, expected: string[]) => {
      const words = run(`complete -C '${line}'`).stdout.trim().split("\n");
      // Fish prints each candidate followed by a tab and its description.
      assert.deepEqual(words.map((word) => word.split("\t")[0]).sort(), expected, line);
    };
    assertCompletes("lokits query --sinc", ["--since"]);
    assertCompletes('lokits query --output "js', ["jsonl"]);
    assertCompletes("lokits volume", ["volume", "volume_range"]);
    assertCompletes("lokits compact verify --st", ["--store"]);
    assertCompletes("lokits query --output ", [
      "csv",
      "default",
      "github",
      "jsonl",
      "lines",
      "pretty",
      "raw",
    ]);
  });
});

for (const [shell, script] of [
  ["bash", `x=compact; COMP_WORDS=(lokits '"$x"' ver); COMP_CWORD=2; _lokits; echo $COMPREPLY`],
  ["fish", `set x compact; complete -C 'lokits $x ver'`],
] as const)
  test(`${shell} expands a variable in an earlier word`, { skip: skipIfMissing(shell) }, () =>
    inFolder(async (folder) => {
      const run = await prepareShell(shell, folder);
      assert.equal(run(script).stdout.trim(), "verify");
    }),
  );

test("the zsh script has valid syntax", { skip: skipIfMissing("zsh") }, async () => {
  const { stdout: script } = await lokits(["completion", "zsh"]);
  const { status, stderr } = spawnSync("zsh", ["-n"], { input: script, encoding: "utf8" });
  assert.deepEqual([status, stderr], [0, ""]);
});

test("the manual page renders without warnings and its examples can be copied", {
  skip: skipIfMissing("groff"),
}, async () => {
  const { stdout: page } = await lokits(["man"]);
  assert.match(page, /^[\n\x20-\x7e]*$/, "groff reads ASCII");
  const run = spawnSync("groff", ["-man", "-ww", "-Tutf8"], { input: page, encoding: "utf8" });
  assert.deepEqual([run.status, run.stderr], [0, ""]);
  // groff renders bold and underline as escape sequences or backspace overstrikes.
  const text = run.stdout.replaceAll(/\x1b\[[0-9;]*m|.\x08/g, "");
  for (const example of [
    `lokits query '|~ "(?i)fatal"' build/*.log --fail-on-match`,
    "lokits compact verify --store file:///srv/loki",
    "-q, --quiet",
    "--help",
  ])
    assert.ok(text.includes(example), example);
});
