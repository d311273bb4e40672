/** Tests `lokits hash-password` end to end, and the key handling of its prompt. */
import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { lokits } from "../../testing/process.ts";
import { promptPassword } from "./secret-prompt.ts";

const runHashPassword = (stdin: string | Uint8Array, ...args: string[]) =>
  lokits(["hash-password", ...args], { stdin });

test("a password from stdin verifies against the printed hash", async () => {
  const { code, stdout } = await runHashPassword("open sesame");
  assert.equal(code, 0);
  assert.match(stdout, /^\$argon2id\$v=19\$m=65536,t=2,p=1\$\S+\n$/);
  assert.ok(await Bun.password.verify("open sesame", stdout.trim()));
});

test("flags select bcrypt and the cost, and a trailing newline is ignored", async () => {
  for (const end of ["", "\n", "\r\n"]) {
    const { stdout } = await runHashPassword(
      `ß:pass${end}`,
      "--algorithm",
      "bcrypt",
      "--cost",
      "10",
    );
    assert.match(stdout, /^\$2b\$10\$[./A-Za-z0-9]{53}\n$/);
    assert.ok(await Bun.password.verify("ß:pass", stdout.trim()));
  }
});

test("invalid passwords and costs are rejected without printing the password", async () => {
  const cases: [stdin: string | Uint8Array, args: string[], code: number, message: RegExp][] = [
    ["", [], 1, /the password is empty/],
    ["\n", [], 1, /the password is empty/],
    ["hunter2\nhunter2\n", [], 1, /more than one line/],
    [new Uint8Array([0xff, 0xfe]), [], 1, /not valid UTF-8/],
    [
      "hunter2".repeat(11),
      ["--algorithm=bcrypt"],
      1,
      /has 77 bytes, but bcrypt accepts at most 72/,
    ],
    ["hunter2".repeat(1000), [], 1, /exceeds 4096 bytes/],
    ["hunter2", ["hunter2"], 2, /on the command line is visible/],
    ["hunter2", ["--algorithm=md5"], 2, /argon2id/],
    ["hunter2", ["--algorithm=bcrypt", "--cost=4"], 2, /--cost is 4, want 10 to 16/],
    ["hunter2", ["--cost=99"], 2, /--cost is 99, want 2 to 20/],
  ];
  for (const [stdin, args, code, message] of cases) {
    const finished = await runHashPassword(stdin, ...args);
    assert.equal(finished.code, code, String(message));
    assert.match(finished.stderr, message);
    assert.equal(finished.stdout, "");
    assert.doesNotMatch(finished.stderr, /hunter2/);
  }
});

test("the prompt applies editing keys, shows nothing that is typed, and asks twice", async () => {
  const type = async (...keys: string[]) => {
    const [input, prompts] = [new PassThrough(), new PassThrough()];
    const password = promptPassword(input, prompts);
    for (const key of keys) input.write(key);
    return await password.finally(async () =>
      assert.match(await text(prompts.end()), /^password: \n(again: \n)?$/),
    );
  };
  assert.equal(await type("a", "b", "\r", "ab\r"), "ab");
  assert.equal(await type("pasted all at once\npasted all at once\n"), "pasted all at once");
  // The keys are Delete (\x7f), Ctrl-U (\x15), Ctrl-C (\x03) and Ctrl-D (\x04).
  assert.equal(await type("aß\x7f\x7fc\r", "c\r"), "c");
  assert.equal(await type("wrong\x15right\r", "right\r"), "right");
  assert.equal(await type("\x7f\r", "\r"), "");
  assert.equal(await type("a\x03"), undefined);
  assert.equal(await type("a\r", "\x04"), undefined);
  await assert.rejects(type("a\r", "b\r"), /the passwords do not match/);
});
