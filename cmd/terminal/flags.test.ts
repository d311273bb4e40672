/** Tests that flag parsing and its errors match kingpin, the parser that logcli uses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { moveCommandToFront } from "../cli/command-first.ts";
import { lokits } from "../testing/process.ts";
import { type FlagDefinitions, parseFlags } from "./flags.ts";

const args: FlagDefinitions = {
  query: { type: "positional" },
  quiet: { type: "boolean", alias: "q", variable: "TEST_LOKI_QUIET" },
  limit: { type: "string", default: "30" },
  output: { type: "enum", alias: "o", options: ["default", "raw", "jsonl"], default: "default" },
  header: { type: "string" },
  "no-labels": { type: "boolean" },
  "config.file": { type: "string", alias: "store-config" },
};

const parse = (...argv: string[]) => parseFlags(argv, args);

test("parseFlags() accepts kingpin's syntax", () => {
  assert.equal(parse("-ojsonl", "{}").text("output"), "jsonl");
  assert.equal(parse("-qo", "raw").text("output"), "raw");
  assert.equal(parse("--output=raw").text("output"), "raw");
  assert.deepEqual(parse("a", "--limit", "5", "b").positionals, ["a", "b"]);
  assert.equal(parse("--limit", "5", "--limit=6").integer("limit"), 6);
  assert.deepEqual(parse("--header", "a: 1", "--header=b: 2").list("header"), ["a: 1", "b: 2"]);
  assert.equal(parse("--store-config", "x").text("config.file"), "x");
  assert.deepEqual(parse("--", "--quiet").positionals, ["--quiet"]);
  assert.equal(parse("--limit=-5").text("limit"), "-5");
});

test("parseFlags() negates booleans with --no-; the last flag wins and overrides the variable", () => {
  assert.equal(parse("--no-quiet").isEnabled("quiet"), false);
  assert.equal(parse("-q", "--no-quiet").isEnabled("quiet"), false);
  assert.equal(parse("--no-quiet", "-q").isEnabled("quiet"), true);
  assert.equal(parse("--quiet=false").isEnabled("quiet"), false);
  assert.equal(parse("--no-labels").isEnabled("no-labels"), true);
  assert.equal(parse("--no-no-labels").isEnabled("no-labels"), false);
  process.env["TEST_LOKI_QUIET"] = "t";
  try {
    assert.equal(parse().isEnabled("quiet"), true);
    assert.equal(parse("--no-quiet").isEnabled("quiet"), false);
    process.env["TEST_LOKI_QUIET"] = "maybe";
    assert.throws(() => parse().isEnabled("quiet"), {
      message: 'TEST_LOKI_QUIET is "maybe", want true or false',
    });
  } finally {
    delete process.env["TEST_LOKI_QUIET"];
  }
});

test("parseFlags() reports kingpin's errors and suggests the nearest flag", () => {
  const assertRejected = (message: string, ...argv: string[]) =>
    assert.throws(
      () => parse(...argv).text("output"),
      { name: "UsageError", message },
      argv.join(" "),
    );
  assertRejected("unknown long flag '--nope'", "--nope");
  assertRejected("unknown long flag '--limti', did you mean --limit", "--limti=3");
  assertRejected("unknown short flag '-l', did you mean --limit", "-limit=3");
  assertRejected("unknown short flag '-x'", "-x");
  assertRejected("unknown short flag '-l'", "-ql", "5");
  assertRejected("expected argument for flag '--limit'", "--limit");
  assertRejected("expected argument for flag '--limit'", "--limit", "--quiet");
  assertRejected("unknown long flag '--no-limit'", "--no-limit");
  assertRejected("unknown long flag '--no-quiet'", "--no-quiet=true");
  assertRejected("flag '--quiet' is \"x\", want true or false", "--quiet=x");
  assertRejected("--output: enum value must be one of default,raw,jsonl, got 'foo'", "-o", "foo");
});

test("moveCommandToFront() moves options behind the command", () => {
  const reorder = (...argv: string[]) => moveCommandToFront(argv).join(" ");
  assert.equal(reorder("--addr", "u", "-q", "labels", "app"), "labels --addr u -q app");
  assert.equal(reorder("-ojsonl", "labels"), "labels -ojsonl");
  assert.equal(reorder("-qo", "raw", "query", "x"), "query -qo raw x");
  assert.equal(reorder("--no-quiet", "--addr=u", "stats", "x"), "stats --no-quiet --addr=u x");
  assert.equal(reorder("--store-config", "f", "labels"), "labels --store-config f");
  assert.equal(reorder("--completion-script-zsh"), "completion zsh");
  // With an unknown flag, or without a known command, the arguments stay as they are.
  for (const argv of [["--nope", "labels"], ["-q"], ["-x", "labels"], ["-q", "nope"]])
    assert.deepEqual(moveCommandToFront(argv), argv);
});

test("help describes one command and --help-long describes all", async () => {
  const [one, all, unknown] = await Promise.all([
    lokits(["help", "series"]),
    lokits(["--help-long"]),
    lokits(["--nope", "labels"]),
  ]);
  assert.match(one.stdout, /lokits series '\{namespace="shop"\}'/);
  assert.match(one.stdout, /--analyze-labels/);
  for (const flag of ["--analyze-labels", "--request-id", "--part-path-prefix", "-verify-config"])
    assert.ok(all.stdout.includes(flag), flag);
  assert.deepEqual([unknown.code, unknown.stdout], [2, ""]);
  assert.match(unknown.stderr, /unknown flag '--nope'/);
});
