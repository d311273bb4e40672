/**
 * Integration tests of push, flush, crash recovery and query. A `Machine` is one server process on
 * a simulated disk and object store, and `crash` kills and restarts it. Pushed lines are written as
 * `[time in seconds, text]`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createNumberedLines, getSortedLines, Machine } from "../../../fixtures/machine.ts";
import { DEFAULT_INGESTER } from "../../ingest/ingester/settings.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import { settle } from "../../sim/clock.ts";

test("an acknowledged line is queryable before and after its flush", async () => {
  const machine = await new Machine().boot();
  const lines = createNumberedLines(0, 100);
  await machine.push({ app: "a" }, lines);
  await machine.push({ app: "b" }, [[5, "other"]]);
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
  await machine.process.lifecycle.flusher.sweep({ force: true });
  assert.equal([...machine.process.ingester.instances()][0]!.streamCount, 0);
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
  assert.deepEqual(await machine.lines('{app=~".+"} |= "other"'), ["other"]);
});

test("acknowledged lines survive a crash, whether flushed or not", async () => {
  for (const kind of ["process", "power"] as const) {
    for (const flush of ["nothing", "all", "some"]) {
      const machine = await new Machine().boot();
      const lines = createNumberedLines(0, 120);
      await machine.push({ app: "a" }, lines.slice(0, 60));
      if (flush === "all") await machine.process.lifecycle.flusher.sweep({ force: true });
      if (flush === "some") await machine.process.lifecycle.flusher.sweep();
      await machine.push({ app: "a" }, lines.slice(60));
      await machine.crash(kind);
      assert.deepEqual(
        await machine.lines('{app="a"}'),
        getSortedLines(lines),
        `${kind}, flushed ${flush}`,
      );
      await machine.crash(kind);
      await machine.process.lifecycle.flusher.sweep({ force: true });
      assert.deepEqual(
        await machine.lines('{app="a"}'),
        getSortedLines(lines),
        `${kind} twice, flushed ${flush}`,
      );
    }
  }
});

test("a stream that is flushed, evicted and written again survives a crash", async () => {
  const machine = await new Machine().boot();
  const lines = createNumberedLines(0, 40);
  await machine.push({ app: "a" }, lines.slice(0, 30));
  await machine.process.lifecycle.flusher.sweep({ force: true });
  // The entry counter must not restart, or replay would skip these lines as duplicates.
  await machine.push({ app: "a" }, lines.slice(30));
  await machine.crash("power");
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
});

test("a checkpoint replaces the earlier WAL segments", async () => {
  const machine = await new Machine().boot();
  const lines = createNumberedLines(0, 90);
  await machine.push({ app: "a" }, lines.slice(0, 50));
  await machine.clock.advance(DEFAULT_INGESTER.wal.checkpointDurationMs);
  await settle();
  assert.ok(
    (await machine.disk.list("")).some((name) => name.startsWith("checkpoint.")),
    "no checkpoint",
  );
  await machine.push({ app: "a" }, lines.slice(50));
  await machine.crash("power");
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
});

test("lines stay in memory after a failed flush and are stored by the next one", async () => {
  const machine = await new Machine().boot();
  const lines = createNumberedLines(0, 100);
  await machine.push({ app: "a" }, lines);
  machine.objects.faults.add({ op: "put", path: "index/*", nth: 1 });
  await assert.rejects(machine.process.lifecycle.flusher.sweep({ force: true }), Unavailable);
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
  await machine.process.lifecycle.flusher.sweep({ force: true });
  assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines));
  assert.equal([...machine.process.ingester.instances()][0]!.streamCount, 0);
});

test("out-of-order lines are accepted within the window and rejected beyond it with Loki's error", async () => {
  const machine = await new Machine().boot();
  // The window extends 3600 seconds back from the stream's newest line.
  await machine.push({ app: "a" }, [
    [7200, "new"],
    [3601, "old but fine"],
  ]);
  await assert.rejects(
    machine.push({ app: "a" }, [
      [7201, "good"],
      [3599, "too old"],
    ]),
    (error) => {
      assert.ok(error instanceof BadRequest);
      assert.equal(error.status, 400);
      assert.match(
        error.message,
        /^entry with timestamp 2023-11-14 23:13:19 \+0000 UTC ignored, reason: 'entry too far behind, oldest acceptable timestamp is: 2023-11-14T23:13:21Z',\nuser 'fake', total ignored: 1 out of 2 for stream: \{app="a"\}; to accept late lines, set ingester.accept_late_lines: true$/,
      );
      return true;
    },
  );
  assert.deepEqual(await machine.lines('{app="a"}'), ["good", "new", "old but fine"]);
});

test("duplicate lines are dropped within a push, across pushes and across a flush", async () => {
  const machine = await new Machine().boot();
  await machine.push({ app: "a" }, [
    [1, "one"],
    [1, "one"],
    [2, "two"],
  ]);
  await machine.push({ app: "a" }, [
    [2, "two"],
    [1, "one"],
  ]);
  await machine.process.lifecycle.flusher.sweep({ force: true });
  await machine.push({ app: "a" }, [
    [1, "one"],
    [2, "two"],
    [3, "three"],
  ]);
  assert.deepEqual(await machine.lines('{app="a"}'), ["one", "three", "two"]);
});

test("a repeated push is deduplicated regardless of block boundaries", async () => {
  const lines = createNumberedLines(0, 500);
  for (const first of [500, 499, 496, 333]) {
    const seed = 1;
    const singleChunkSettings = { chunkTargetSize: 1 << 20 };
    const machine = await new Machine({}, seed, singleChunkSettings).boot();
    // The repeated push gets different block boundaries.
    await machine.push({ app: "a" }, lines.slice(0, first));
    await machine.push({ app: "a" }, lines);
    assert.deepEqual(
      await machine.lines('{app="a"}'),
      getSortedLines(lines),
      `${first}, in memory`,
    );
    await machine.process.lifecycle.flusher.sweep({ force: true });
    assert.deepEqual(await machine.lines('{app="a"}'), getSortedLines(lines), `${first}, stored`);
  }
});

test("corrupt, truncated and missing objects lose only their own lines and are named in warnings", async () => {
  const machine = await new Machine().boot();
  for (const app of ["whole", "flipped", "cut", "empty", "gone"])
    await machine.push({ app }, [[1, app]]);
  await machine.process.lifecycle.flusher.sweep({ force: true });
  const { objects } = machine;
  // Find each stream's chunk by the label value in its header.
  const keys: Record<string, string> = {};
  for await (const { key } of objects.list("fake/")) {
    const text = new TextDecoder().decode(await objects.get(key));
    for (const app of ["whole", "flipped", "cut", "empty", "gone"])
      if (text.includes(`"${app}"`)) keys[app] = key;
  }
  // Damage every chunk except "whole", each in the way that its name says.
  const bytes = (await objects.get(keys["flipped"]!))!;
  bytes[bytes.length - 40]! ^= 1;
  await objects.put(keys["flipped"]!, bytes);
  await objects.put(keys["cut"]!, (await objects.get(keys["cut"]!))!.subarray(0, 60));
  await objects.put(keys["empty"]!, new Uint8Array(0));
  await objects.delete(keys["gone"]!);

  const { lines, warnings } = await machine.linesAndWarnings('{app=~".+"}');
  assert.deepEqual(lines, ["whole"]);
  assert.equal(warnings.length, 4);
  for (const app of ["flipped", "cut", "empty", "gone"]) {
    assert.ok(
      warnings.some((warning) => warning.includes(keys[app]!)),
      `${app}: ${warnings.join("; ")}`,
    );
  }

  // Now replace every index file with a truncated gzip header.
  for await (const { key } of objects.list("index/"))
    await objects.put(key, Uint8Array.of(31, 139, 8, 0));
  machine.process.bucket.files.clearCaches();
  const broken = await machine.linesAndWarnings('{app=~".+"}');
  assert.deepEqual(broken.lines, []);
  assert.match(broken.warnings.join(), /^index index\/index_\d+\/.*: /);
});

test("the stream count limit and the per-stream rate limit are enforced", async () => {
  const machine = await new Machine({
    maxGlobalStreamsPerUser: 1,
    perStreamRateLimit: 10,
    perStreamRateLimitBurst: 20,
  }).boot();
  await machine.push({ app: "a" }, [[1, "0123456789"]]);
  await assert.rejects(
    machine.push({ app: "b" }, [[1, "x"]]),
    /^LimitExceeded: Maximum active stream limit exceeded/,
  );
  // The first line used 10 of the 20 burst bytes, so only one of these two lines fits.
  await assert.rejects(
    machine.push({ app: "a" }, [
      [2, "0123456789"],
      [3, "0123456789"],
    ]),
    /Per stream rate limit exceeded \(limit: 10B\/sec\)/,
  );
  // One second refills enough for a third line.
  await machine.clock.advance(1000);
  await machine.push({ app: "a" }, [[4, "0123456789"]]);
  assert.equal((await machine.lines('{app="a"}')).length, 3);
});
