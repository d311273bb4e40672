/**
 * Tests that WAL records of Loki are decoded exactly, and fail safely when damaged.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import { Random } from "../../sim/random.ts";
import type { CheckpointSeries } from "./checkpoint-record.ts";
import { decodeRecord, type EntriesGroup } from "./record.ts";
import { encodeLokiRecord } from "./testing/loki-records.ts";

type Row = readonly [time: bigint, line: string, ...metadata: (readonly [string, string])[]];

/**
 * Builds a block as push decoders do, with unrelated bytes between the lines and metadata in a
 * symbol table.
 */
function buildBlock(rows: readonly Row[]): Block {
  const symbols: string[] = [];
  const intern = (symbol: string) => {
    if (!symbols.includes(symbol)) symbols.push(symbol);
    return symbols.indexOf(symbol);
  };
  const text = new ByteWriter();
  const pairStarts = [0];
  const pairs: number[] = [];
  const starts: number[] = [];
  const ends: number[] = [];
  for (const [, line, ...metadata] of rows) {
    text.u8(0xff);
    starts.push(text.size);
    text.text(line);
    ends.push(text.size);
    for (const [name, value] of metadata) pairs.push(intern(name), intern(value));
    pairStarts.push(pairs.length / 2);
  }
  const metadata = {
    symbols,
    pairStarts: Uint32Array.from(pairStarts),
    pairs: Uint32Array.from(pairs),
  };
  return {
    rows: rows.length,
    times: BigInt64Array.from(rows.map(([time]) => time)),
    text: text.take(),
    starts: Uint32Array.from(starts),
    ends: Uint32Array.from(ends),
    ...(pairs.length > 0 ? { metadata } : {}),
  };
}

function toRows({ rows, times, text, starts, ends, metadata }: Block): Row[] {
  return Array.from({ length: rows }, (_, row) => {
    const pairs: [string, string][] = [];
    for (
      let pair = metadata?.pairStarts[row] ?? 0;
      pair < (metadata?.pairStarts[row + 1] ?? 0);
      pair++
    ) {
      const symbol = (index: number) => metadata!.symbols[metadata!.pairs[index]!]!;
      pairs.push([symbol(2 * pair), symbol(2 * pair + 1)]);
    }
    return [times[row]!, fromUtf8(text, starts[row], ends[row]), ...pairs];
  });
}

function entriesBytes(tenant: string, groups: readonly EntriesGroup[]): Uint8Array {
  return encodeLokiRecord({ kind: "entries", tenant, groups });
}

const FINGERPRINT = 0x090eb45def17f924n;
const LABELS: Labels = [["foo", "bar"]];
const ROWS: Row[] = [
  [1700000000000000001n, "hello"],
  [1700000000000000000n, "w", ["k", "v"]],
];
/**
 * The bytes that Loki writes for each record type, in hex. `entries2` adds the stream's entry
 * counter to `entries1`, and `entries3` adds structured metadata.
 */
const VECTORS = {
  series: "010466616b6501090eb45def17f9240103666f6f03626172",
  entries1: "020466616b6517979cfe362a0001090eb45def17f92402000568656c6c6f010177",
  entries2: "040466616b6517979cfe362a0001090eb45def17f924000000000000000302000568656c6c6f010177",
  entries3:
    "050466616b6517979cfe362a0001090eb45def17f924000000000000000302000568656c6c6f0001017701016b0176",
  checkpoint:
    "030a0466616b6510a4f2dff8de8bad87091a0a0a03666f6f120362617222300a080880e2cfaa06100112060881e2cfaa061a0b088092b8c398feffffff0122060882e2cfaa0628013a0201024201032a060881e2cfaa06320568656c6c6f380342060881e2cfaa06",
};

test("decodeRecord() reads a series record", () => {
  assert.deepEqual(decodeRecord(Uint8Array.fromHex(VECTORS.series)), {
    kind: "series",
    tenant: "fake",
    series: [{ ref: FINGERPRINT, labels: LABELS }],
  });
});

test("decodeRecord() reads entries of all three types", () => {
  const decodeGroup = (hex: string) => {
    const record = decodeRecord(Uint8Array.fromHex(hex));
    assert.ok(record.kind === "entries");
    const [group, ...others] = record.groups;
    assert.deepEqual(others, []);
    return { tenant: record.tenant, ...group!, rows: toRows(group!.rows) };
  };
  const rowsWithoutMetadata = ROWS.map(([time, line]) => [time, line] as Row);
  assert.deepEqual(decodeGroup(VECTORS.entries1), {
    tenant: "fake",
    ref: FINGERPRINT,
    counter: 0,
    rows: rowsWithoutMetadata,
  });
  assert.deepEqual(decodeGroup(VECTORS.entries2), {
    tenant: "fake",
    ref: FINGERPRINT,
    counter: 3,
    rows: rowsWithoutMetadata,
  });
  assert.deepEqual(decodeGroup(VECTORS.entries3), {
    tenant: "fake",
    ref: FINGERPRINT,
    counter: 3,
    rows: ROWS,
  });
});

const SECOND = 1_000_000_000n;
const BASE = 1_700_000_000n * SECOND;
const GO_ZERO_TIME = -62_135_596_800n * SECOND;
const CHECKPOINT: CheckpointSeries = {
  kind: "checkpoint",
  tenant: "fake",
  fingerprint: FINGERPRINT,
  labels: LABELS,
  chunks: [
    {
      from: BASE + 1n,
      to: BASE + SECOND,
      flushedAt: GO_ZERO_TIME,
      lastUpdated: BASE + 2n * SECOND,
      closed: true,
      synced: false,
      data: new Uint8Array([1, 2]),
      head: new Uint8Array([3]),
    },
  ],
  to: BASE + SECOND,
  lastLine: utf8("hello"),
  entryCount: 3n,
  highestTime: BASE + SECOND,
};

test("decodeRecord() reads a checkpoint record", () => {
  assert.deepEqual(decodeRecord(Uint8Array.fromHex(VECTORS.checkpoint)), CHECKPOINT);
});

test("checkpoint records round-trip with pre-1970 times, zeros and large chunks", () => {
  const chunk = CHECKPOINT.chunks[0]!;
  // A varint length gains a byte at 128 and at 16,384.
  for (const size of [0, 1, 127, 128, 16_383, 16_384, 100_000]) {
    const series: CheckpointSeries = {
      ...CHECKPOINT,
      tenant: "",
      fingerprint: 2n ** 64n - 1n,
      labels: [],
      chunks: [
        { ...chunk, from: -1n, to: 0n, flushedAt: BASE, synced: true, data: new Uint8Array(size) },
        { ...chunk, head: new Uint8Array(size).fill(5), closed: false },
      ],
      to: -1_500_000_000n,
      lastLine: new Uint8Array([0xff, 0x00]),
      entryCount: 0n,
      highestTime: 0n,
    };
    assert.deepEqual(decodeRecord(encodeLokiRecord(series)), series, `${size} bytes`);
  }
});

test("entries round-trip for any distance between timestamps", () => {
  const low = -(2n ** 63n);
  const high = 2n ** 63n - 1n;
  const edges = [0n, 1n, -1n, 2n ** 31n, 2n ** 32n, -(2n ** 32n), 2n ** 53n, BASE, low, high];
  for (const first of edges) {
    const rows = [first, ...edges].map((time): Row => [time, String(time)]);
    const bytes = entriesBytes("t", [{ ref: 1n, counter: 1, rows: buildBlock(rows) }]);
    const record = decodeRecord(bytes);
    assert.deepEqual(record.kind === "entries" && toRows(record.groups[0]!.rows), rows);
  }
});

test("random entries round-trip", () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Random(seed);
    const word = () => random.pick(["", "a", "é\0", "a😀b"]).repeat(random.int(0, 60));
    const groups = Array.from({ length: random.int(1, 5) }, (_, index) => {
      const rows = Array.from({ length: random.int(1, 40) }, (): Row => {
        const metadata = Array.from({ length: random.int(0, 3) }, () => [word(), word()] as const);
        return [BASE + BigInt(random.int(-1_000_000_000, 1_000_000_000)), word(), ...metadata];
      });
      return { ref: BigInt(index), counter: random.int(0, 2 ** 48), rows };
    });
    const bytes = entriesBytes(
      "tenant",
      groups.map((group) => ({ ...group, rows: buildBlock(group.rows) })),
    );
    const record = decodeRecord(bytes);
    assert.deepEqual(
      record.kind === "entries" &&
        record.groups.map((group) => ({ ...group, rows: toRows(group.rows) })),
      groups,
      `seed ${seed}`,
    );
  }
});

test("truncated or damaged records either decode or throw Corrupt", () => {
  const random = new Random(3);
  for (const hex of Object.values(VECTORS)) {
    const bytes = Uint8Array.fromHex(hex);
    for (let round = 0; round < 3000; round++) {
      const damaged = bytes.slice(0, random.chance(0.5) ? random.int(0, bytes.length) : undefined);
      for (let hits = random.int(0, 4); hits > 0 && damaged.length > 0; hits--) {
        damaged[random.int(0, damaged.length)] = random.int(0, 256);
      }
      try {
        decodeRecord(damaged);
      } catch (error) {
        assert.ok(error instanceof Corrupt, `${(damaged).toHex()}: ${error}`);
      }
    }
  }
});

test("an impossible count throws Corrupt before allocating", () => {
  // This is the start of `VECTORS.entries3`, followed by a row count of 2^35 - 1.
  const hugeCountRecord = `050466616b6517979cfe362a0001090eb45def17f9240000000000000003ffffffff7f`;
  assert.throws(
    () => decodeRecord(Uint8Array.fromHex(hugeCountRecord)),
    /34359738367 entries in 0 bytes/,
  );
  assert.throws(() => decodeRecord(Uint8Array.fromHex("06")), /unknown record type: 6/);
  assert.throws(() => decodeRecord(new Uint8Array()), Corrupt);
});
