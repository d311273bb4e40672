/**
 * The differential test for local files, which have fast paths of their own. A file has other labels
 * and timestamps than a server's stream, so the reference is the same file with all paths off.
 */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { openFiles } from "../../../cmd/library/library.ts";
import { Random } from "../../../core/lib/bytes/random.ts";
import { configureFastPaths, takeFastPathUses } from "../../../core/model/fast-paths.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import { type Entry, generateData } from "./data.ts";
import { drawFastPaths, getRequiredPaths, NO_FAST_PATHS } from "./fast-paths.ts";
import { generateQuery } from "./queries.ts";
import { findDifference, queryLibrary, type TestRequest } from "./results.ts";

const SEED = 1;
/** With these thresholds, small files use other threads too. */
const ALL_PATHS = [
  "fileSecondCore.minBytes=0,fileSecondCore.trialBytes=0,fileSecondCore.minRemainingMs=0",
  "workerThreads.minFileBytes=0,workerThreads.minTaskBytes=0",
].join();

const data = generateData(SEED);
const folder = mkdtempSync(join(tmpdir(), "lokits-files-"));
for (const { labels, entries } of data.streams)
  writeFileSync(join(folder, `${labels["pod"]}.log`), entries.map(formatEntry).join(""));
after(() => {
  configureFastPaths("");
  rmSync(folder, { recursive: true });
});

function formatEntry({ time, line }: Entry): string {
  const fraction = `${time % 1_000_000_000n}`.padStart(9, "0");
  const stamp = `${new Date(Number(time / 1_000_000n)).toISOString().slice(0, 20)}${fraction}Z`;
  return line.startsWith('{"') ? `{"time":"${stamp}",${line.slice(1)}\n` : `${stamp} ${line}\n`;
}

/** Runs the request on the file of a stream that it selects. Returns the number of rows. */
async function compare(request: TestRequest, fastPaths: string): Promise<number> {
  const [, name = "app", value = "json"] = /\{(app|pod)=~?"([\w-]+)/.exec(request.query) ?? [];
  const { labels } = data.streams.find(({ labels }) => labels[name] === value)!;
  const logs = openFiles(join(folder, `${labels["pod"]}.log`), { labels, onWarning() {} });
  configureFastPaths(NO_FAST_PATHS);
  const expected = await queryLibrary(logs, request);
  configureFastPaths(fastPaths);
  const difference = findDifference(request, expected, await queryLibrary(logs, request));
  assert.equal(difference, undefined, `${JSON.stringify(request)}\n${fastPaths}\n${difference}`);
  return expected.rows.length;
}

/** The time range then defaults to the file's. */
const removeRange = ({ start, end, ...request }: TestRequest): TestRequest => request;

test("the probes take every fast path for files", async () => {
  const { paths, requests } = getRequiredPaths("files");
  takeFastPathUses();
  for (const request of requests) assert.ok((await compare(removeRange(request), ALL_PATHS)) > 0);
  const uses = takeFastPathUses();
  assert.deepEqual(
    paths.filter((path) => uses[path] === undefined),
    [],
  );
});

test("generated queries on files give the results of a plain scan", async () => {
  const random = new Random(SEED);
  let nonEmpty = 0;
  for (let index = 0; index < rounds(300); index++) {
    const { request } = generateQuery(data, SEED, index);
    if (request.route) continue;
    const fastPaths = random.pick(["", ALL_PATHS, drawFastPaths(random)]);
    if ((await compare(random.chance(0.5) ? request : removeRange(request), fastPaths)) > 0)
      nonEmpty++;
  }
  assert.ok(nonEmpty > rounds(300) / 4, `only ${nonEmpty} queries had a result`);
});
