/** Tests the decoding of a chunk's symbol table and the caching of symbol sizes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { Random } from "../../sim/random.ts";
import { metadataBytes } from "./metadata-bytes.ts";
import { SymbolTable } from "./symbol-table.ts";

test("a symbol keeps the index of its first occurrence, in tables of any size", () => {
  const random = new Random(1);
  const drawSymbol = () => `id-${random.int(0, 1500)}`;
  const expected: string[] = [];
  const table = new SymbolTable();
  for (let step = 0; step < 3000; step++) {
    const symbol = drawSymbol();
    if (!expected.includes(symbol)) expected.push(symbol);
    assert.equal(table.intern(symbol), expected.indexOf(symbol));
  }
  assert.deepEqual(decodeSymbols(table.encode(), table.count), expected);
});

test("a table lists and encodes symbols of any size and alphabet, also between additions", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = new Random(seed);
    const table = new SymbolTable();
    const expected: string[] = [];
    for (let step = 0; step < 200; step++) {
      const text = random
        .pick(["a", "é", "😀"])
        .repeat(random.pick([0, 1, 32, 126, 127, 128, 300]));
      const symbol = text + random.pick(["", `${random.int(0, 10)}`]);
      if (!expected.includes(symbol)) expected.push(symbol);
      assert.equal(table.intern(symbol), expected.indexOf(symbol));
      if (random.chance(0.2))
        assert.deepEqual(decodeSymbols(table.encode(), table.count), expected);
    }
    assert.deepEqual(decodeSymbols(table.encode(), table.count), expected);
    assert.equal(table.size, utf8(expected.join("")).length);
  }
});

test("internRow() gives the same indexes as intern()", () => {
  const random = new Random(2);
  const drawSymbols = (length: number) => Array.from({ length }, () => random.pick([..."abcde"]));
  const row = { pairStarts: Uint32Array.of(0, 2), pairs: Uint32Array.of(0, 1, 2, 3) };
  for (let round = 0; round < 200; round++) {
    const table = new SymbolTable();
    for (const symbol of drawSymbols(random.int(0, 5))) table.intern(symbol);
    const symbols = drawSymbols(4);
    const indexes = [...table.internRow({ ...row, symbols }, 0)];
    assert.deepEqual(
      indexes,
      symbols.map((symbol) => table.intern(symbol)),
    );
  }
});

test("batch decoding of symbols matches decoding each one, for any bytes", () => {
  const fragments = [
    ...["a", "trace", "é", "😀", "\ufeff"].map(utf8),
    // The two bytes of "é", each of which is invalid UTF-8 on its own.
    Uint8Array.of(0xc3),
    Uint8Array.of(0xa9),
  ];
  for (let seed = 1; seed <= 100; seed++) {
    const random = new Random(seed);
    const fragmentCount = random.int(1, fragments.length + 1);
    // Most fragments are "a", so that some batches are plain ASCII.
    const randomFragment = () => {
      const isUnusual = random.int(0, 40) === 0;
      return [...fragments[isUnusual ? random.int(0, fragmentCount) : 0]!];
    };
    const maxFragments = seed % 2 === 1 ? 20 : 200;
    const randomSymbol = () => {
      const length = random.int(0, maxFragments);
      return Uint8Array.from(Array.from({ length }, randomFragment).flat());
    };
    const encodedSymbols = Array.from({ length: random.int(1, 200) }, randomSymbol);
    const out = new ByteWriter();
    for (const bytes of encodedSymbols) {
      out.uvarint(bytes.length);
      out.raw(bytes);
    }
    const expected = encodedSymbols.map((bytes) => fromUtf8(bytes));
    assert.deepEqual(decodeSymbols(out.view(), encodedSymbols.length), expected, `seed ${seed}`);
    assert.throws(() => decodeSymbols(out.view(), encodedSymbols.length + 1), Corrupt);
  }
});

test("metadataBytes() measures a shared symbol once and notices symbols added later", () => {
  let reads = 0;
  const list = ["name", "é".repeat(100)];
  const symbols = new Proxy(list, {
    get: (target, key) => {
      if (key === "1") reads++;
      return Reflect.get(target, key);
    },
  });
  // Rows 0 and 1 have the pair (0, 1), of 4 + 200 bytes. Row 2 has (0, 2); symbol 2 comes later.
  const column = {
    symbols,
    pairStarts: Uint32Array.of(0, 1, 2, 3),
    pairs: Uint32Array.of(0, 1, 0, 1, 0, 2),
  };
  assert.deepEqual(
    [0, 1, 2].map((row) => metadataBytes(column, row)),
    [204, 204, 4],
  );
  assert.equal(reads, 1);
  list.push("late");
  assert.equal(metadataBytes(column, 2), 8);
});
