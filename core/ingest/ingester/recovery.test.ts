/** Tests what a start restores from the parts and the log. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream } from "../../../fixtures/push/rows.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { SimDisk } from "../../sim/disk.ts";
import { readChunks, SECOND, START, Testbed } from "./testing/testbed.ts";
import { WalRows } from "./wal-rows.ts";

const row = (second: number) => [START + BigInt(second) * SECOND, `line ${second}`] as const;

test("a replica starts without reading rows, and then has the digests of one that kept running", async () => {
  const start = () => new Testbed(new SimDisk(), { isReplicated: true }).start();
  const [restarted, other] = [await start(), await start()];
  const push = async (second: number) => {
    for (const testbed of [restarted, other]) await testbed.push("a", "x", [row(second)]);
  };
  for (const second of [1, 2, 3]) {
    await push(second);
    if (second < 3) await restarted.ingester.seal();
  }
  const { disk } = restarted;
  const read = disk.read.bind(disk);
  const gate = Promise.withResolvers<void>();
  // The only frame of each part is at its beginning.
  disk.read = async (path, offset, size) => {
    if (path.startsWith("parts/") && offset === 0) await gate.promise;
    return await read(path, offset, size);
  };
  await restarted.restart("process");
  await push(4);
  const getDigests = ({ ingester }: Testbed) =>
    Array.from(ingester.lines.chunks.values(), ({ digests }) => digests && [digests.a, digests.b]);
  assert.deepEqual(getDigests(restarted), [undefined]);
  gate.resolve();
  await push(2);
  await restarted.ingester.seal();
  await restarted.wait(1);
  await other.ingester.lines.settle();
  assert.deepEqual(getDigests(restarted), getDigests(other));
});

test("a key that the log declares again for another stream has the later rows", async () => {
  const testbed = await new Testbed().start();
  await testbed.push("a", "x", [row(1)]);
  await testbed.lifecycle.flusher.flush();
  // Each start counts keys from the highest in the parts, and gives the log's rows new ones.
  for (const [index, app] of ["y", "z", "y"].entries()) {
    await testbed.push("a", app, [row(2 + index)]);
    await testbed.restart("process");
  }
  const found = (await readChunks(testbed.ingester)).map(({ labelText, rows }) => [
    labelText,
    rows.map(([, line]) => line),
  ]);
  assert.deepEqual(found, [
    ['{app="y"}', ["line 2", "line 4"]],
    ['{app="z"}', ["line 3"]],
  ]);
});

test("in Loki's log, a stream that is declared again counts its entries anew", async () => {
  const rows = new WalRows(portableCodecs);
  const { labels, rows: block } = pushStream({ app: "x" }, [row(1)]);
  const declare = () => rows.read({ kind: "series", tenant: "a", series: [{ ref: 1n, labels }] });
  const groups = [{ ref: 1n, counter: 1, rows: block }];
  const count = async () => (await rows.read({ kind: "entries", tenant: "a", groups })).length;
  await declare();
  assert.deepEqual([await count(), await count()], [1, 0]);
  await declare();
  assert.equal(await count(), 1);
});
