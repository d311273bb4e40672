/** Tests how test files are assigned to the quick and slow suites and to runtimes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SLOW_TESTS } from "./slow-tests.ts";
import {
  type Batch,
  findTestFiles,
  isWithin,
  planTests,
  QUICK_ON_EVERY_RUNTIME,
  R2_TEST,
} from "./test-plan.ts";

const files = findTestFiles();
const listRuns = (batches: Batch[]) =>
  batches.flatMap((batch) => batch.files.map((file) => `${batch.runtime} ${file}`)).sort();

test("every listed test file exists", () => {
  assert.deepEqual(
    [...SLOW_TESTS, R2_TEST].filter((file) => !files.includes(file)),
    [],
  );
});

test("the full suite runs every file on Bun, and core on Node and Deno", () => {
  const core = files.filter((file) => file.startsWith("core/"));
  const expected = [
    ...files.map((file) => `bun ${file}`),
    ...[...core, R2_TEST].map((file) => `node ${file}`),
    ...core.map((file) => `deno ${file}`),
  ];
  assert.deepEqual(listRuns(planTests(files, "full")), expected.sort());
});

test("the quick and slow suites add up to the full suite without overlap", () => {
  const both = [...planTests(files, "quick"), ...planTests(files, "slow")];
  assert.deepEqual(listRuns(both), listRuns(planTests(files, "full")));
});

test("the quick suite exercises every subsystem and every runtime", () => {
  const quick = new Set(planTests(files, "quick").map(({ title }) => title));
  const missing = planTests(files, "full")
    .map(({ title }) => title)
    .filter((title) => !isWithin(title, "scripts") && !quick.has(title));
  assert.deepEqual(missing, []);
  for (const path of QUICK_ON_EVERY_RUNTIME) {
    const runtimes = planTests(files, "quick", [path]).map(({ runtime }) => runtime);
    assert.deepEqual(runtimes, ["deno", "node", "bun"], path);
  }
});

test("a new file joins the quick suite, and a path filter matches whole folder names only", () => {
  const added = ["core/ingest/new.test.ts", "core/ingestion/new.test.ts"];
  assert.deepEqual(listRuns(planTests(added, "quick", ["core/ingest"])), [`bun ${added[0]}`]);
});

test("a slow file runs when it is named", () => {
  const [slow] = SLOW_TESTS;
  assert.deepEqual(listRuns(planTests(files, "quick", [slow!])), [`bun ${slow}`]);
});
