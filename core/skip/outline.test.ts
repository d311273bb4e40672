import assert from "node:assert/strict";
import { test } from "node:test";
import { ByteCursor } from "../bytes/cursor.ts";
import { utf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { portableCodecs } from "../compress/table.ts";
import type { Block } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import type { Outline } from "../model/outline.ts";
import { msCeilOf } from "../model/time.ts";
import { Random } from "../sim/random.ts";
import { encodeOutline, inTimeOrder } from "./outline.ts";
import { OutlineReader } from "./outline-reader.ts";
import { Section, writePacked } from "./packed.ts";

type Row = { time: bigint; line: string; metadata?: Record<string, string> };

function blockOf(rows: readonly Row[]): Block {
  const symbols = [...new Set(rows.flatMap((row) => Object.entries(row.metadata ?? {}).flat()))];
  const firsts = [0];
  const pairs = rows.flatMap(({ metadata = {} }) => {
    firsts.push(firsts.at(-1)! + Object.keys(metadata).length);
    return Object.entries(metadata)
      .flat()
      .map((text) => symbols.indexOf(text));
  });
  const sizes = rows.map(({ line }) => utf8(line).length);
  const ends = Uint32Array.from(sizes, (_, row) =>
    sizes.slice(0, row + 1).reduce((a, b) => a + b, 0),
  );
  return {
    rows: rows.length,
    times: BigInt64Array.from(rows, ({ time }) => time),
    text: utf8(rows.map(({ line }) => line).join("")),
    starts: ends.map((end, row) => end - sizes[row]!),
    ends,
    metadata: { symbols, firsts: Uint32Array.from(firsts), pairs: Uint32Array.from(pairs) },
  };
}

/** Time in ms, size and metadata of each row, as text. */
function shownRows(rows: readonly Row[]): string[] {
  return rows
    .toSorted((a, b) => (a.time < b.time ? -1 : a.time > b.time ? 1 : 0))
    .map(({ time, line, metadata = {} }) => {
      return `${msCeilOf(time)} ${line.length} ${Object.entries(metadata).join()}`;
    });
}

async function readerOf(bytes: Uint8Array, grown = (_: number) => {}): Promise<OutlineReader> {
  const out = new ByteWriter();
  await writePacked(out, bytes, portableCodecs);
  return new OutlineReader(new Section(new ByteCursor(out.take())), grown);
}

const ALL = { bytes: true, metadata: "all" } as const;

async function decodeOutline(bytes: Uint8Array): Promise<Outline> {
  return await (await readerOf(bytes)).read(ALL, portableCodecs);
}

function shown({ rows, times, firsts, startMs, bytes, metadata }: Outline): string[] {
  return Array.from({ length: rows }, (_, row) => {
    const time = times[firsts?.findLastIndex((first) => first <= row) ?? row]!;
    const own = metadata.flatMap(({ name, values, numbers }) =>
      numbers[row] === 0 ? [] : [`${name},${values[numbers[row]! - 1]}`],
    );
    return `${startMs + time} ${bytes![row + 1]! - bytes![row]!} ${own}`;
  });
}

test("an outline has the times, sizes and metadata of all rows in order", async () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new Random(seed);
    const unit = random.pick([1n, 1000n, 1_000_000n, 7n]);
    let time = random.pick([0n, 1_700_000_000_123_000_000n, -5_000_000_000n]);
    const all = Array.from({ length: random.int(0, 5) }, () => {
      // A late block.
      if (random.chance(0.2)) time -= 2000n * unit;
      return Array.from({ length: random.int(0, 30) }, () => {
        time += unit * BigInt(random.int(1, random.chance(0.1) ? 2 ** 26 : 5000));
        const metadata = random.chance(0.5) ? { level: random.pick(["info", "error"]) } : {};
        return { time, line: "x".repeat(random.int(0, 300)), metadata };
      });
    });
    const outline = await decodeOutline(encodeOutline(inTimeOrder(all.map(blockOf)))!.bytes);
    assert.deepEqual(shown(outline), shownRows(all.flat()), `seed ${seed}`);
  }
});

test("names with many values are left out, and known to be missing", async () => {
  const rows = Array.from({ length: 300 }, (_, row) => {
    return { time: BigInt(row), line: "", metadata: { trace: `t${row}`, level: "info" } };
  });
  const { bytes, missing } = encodeOutline([blockOf(rows)])!;
  assert.deepEqual(missing, ["trace"]);
  assert.equal(shown(await decodeOutline(bytes))[299], "1 0 level,info");
});

test("lines that lie years apart have no outline", () => {
  const years = 400n * 86_400_000_000_000n;
  assert.equal(
    encodeOutline([
      blockOf([
        { time: 0n, line: "" },
        { time: years, line: "" },
      ]),
    ]),
    undefined,
  );
});

test("a cut outline is refused", async () => {
  const { bytes } = encodeOutline([blockOf([{ time: 5n, line: "abc", metadata: { a: "b" } }])])!;
  for (let size = 0; size < bytes.length; size++) {
    await assert.rejects(decodeOutline(bytes.subarray(0, size)), Corrupt);
  }
});

test("of ever new names of metadata the first have columns, and the others are known to be missing", async () => {
  const rows = Array.from({ length: 1000 }, (_, at) => ({
    time: BigInt(at),
    line: "",
    metadata: { [`k${at}`]: "v" },
  }));
  const { bytes, missing } = encodeOutline([blockOf(rows)])!;
  const names = (await decodeOutline(bytes)).metadata.map(({ name }) => name);
  assert.equal(names.length, 128);
  assert.deepEqual(
    [...names, ...missing],
    rows.map((_, at) => `k${at}`),
  );
});

test("an outline takes memory for what was asked of it, once, and for moments where rows share them", async () => {
  const rows = Array.from({ length: 1000 }, (_, at) => ({
    time: BigInt(Math.floor(at / 100)) * 1_000_000_000n,
    line: "x".repeat(at % 200),
    metadata: { a: "1", b: `${at % 3}` },
  }));
  let memory = 0;
  const reader = await readerOf(encodeOutline([blockOf(rows)])!.bytes, (more) => {
    memory += more;
  });
  const read = (...names: string[]) => reader.read({ metadata: new Set(names) }, portableCodecs);
  const bytesOfRow = () => Math.round(memory / rows.length);
  assert.deepEqual((await read("app")).metadata, []);
  assert.equal(bytesOfRow(), 0);
  const [one, other] = await Promise.all([read("b"), read("b")]);
  assert.deepEqual(one.metadata[0]?.values, ["0", "1", "2"]);
  assert.equal(one.metadata[0], other.metadata[0]);
  assert.equal(bytesOfRow(), 1);
  assert.ok(reader.unread(ALL) > 0);
  const all = await reader.read(ALL, portableCodecs);
  assert.deepEqual(shown(all), shownRows(rows));
  assert.deepEqual([bytesOfRow(), reader.unread(ALL)], [6, 0]);
  assert.deepEqual((await read("a")).metadata, [all.metadata[0]]);
});

test("queries that come together unpack an outline once, and its bytes are not kept", async () => {
  const rows = [{ time: 5n, line: "abc", metadata: { a: "1", b: "2" } }];
  const reader = await readerOf(encodeOutline([blockOf(rows)])!.bytes);
  let unpacked = 0;
  const codecs: typeof portableCodecs = {
    ...portableCodecs,
    decompress: (...given) => {
      unpacked++;
      return portableCodecs.decompress(...given);
    },
  };
  const read = async (name: string) =>
    (await reader.read({ metadata: new Set([name]) }, codecs)).metadata[0]?.values;
  assert.deepEqual(await Promise.all(["a", "b", "a"].map(read)), [["1"], ["2"], ["1"]]);
  assert.equal(unpacked, 1);
  assert.deepEqual(shown(await reader.read(ALL, codecs)), shownRows(rows));
  assert.equal(unpacked, 2);
});
