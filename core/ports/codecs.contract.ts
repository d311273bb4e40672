/**
 * The tests that every implementation of Codecs, the compression interface, must pass: round trips,
 * size limits and damaged input.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Corrupt } from "../model/errors.ts";
import { type Codecs, ENCODINGS, type EncodingName } from "./codecs.ts";

const MAX_SIZE = 1 << 20;
const ALL_ENCODINGS = Object.keys(ENCODINGS) as EncodingName[];
/** Encodings that compress empty input to no bytes. */
const EMPTY_OUTPUT_ENCODINGS: readonly EncodingName[] = ["none", "snappy", "zstd"];

export interface ContractOptions {
  /**
   * The encodings that this implementation can compress, and that are therefore tested. The default
   * is all.
   */
  readonly writes?: readonly EncodingName[];
  /**
   * Encodings without a checksum, for which a runtime may return partial output from truncated
   * input.
   */
  readonly undetectedTruncation?: readonly EncodingName[];
}

export function codecsContract(
  name: string,
  codecs: Codecs,
  { writes = ALL_ENCODINGS, undetectedTruncation = [] }: ContractOptions = {},
): void {
  for (const encoding of writes) {
    const encodingId = ENCODINGS[encoding];
    const decompress = async (bytes: Uint8Array, maxBytes = MAX_SIZE) =>
      new Uint8Array(await codecs.decompress(encodingId, bytes, { maxBytes }));

    test(`${name}: ${encoding} round-trips`, async () => {
      for (const [title, text] of Object.entries(samples())) {
        const compressed = await codecs.compress(encodingId, text);
        assert.deepEqual(await decompress(compressed), text, title);
        // The size limit is inclusive, and a wrong size hint must not change the result.
        assert.deepEqual(await decompress(compressed, text.length), text, title);
        for (const sizeHint of [0, 1, MAX_SIZE]) {
          const hinted = await codecs.decompress(encodingId, compressed, {
            maxBytes: MAX_SIZE,
            sizeHint,
          });
          assert.deepEqual(new Uint8Array(hinted), text, title);
        }
      }
    });

    test(`${name}: ${encoding} encodes empty input like Loki, and decodes no bytes as empty`, async () => {
      const compressed = await codecs.compress(encodingId, new Uint8Array(0));
      assert.equal(compressed.length === 0, EMPTY_OUTPUT_ENCODINGS.includes(encoding));
      assert.equal((await decompress(compressed, 0)).length, 0);
      assert.equal((await decompress(new Uint8Array(0), 0)).length, 0);
    });

    test(`${name}: ${encoding} rejects a decompression bomb and output one byte over the limit`, async () => {
      const bomb = await codecs.compress(encodingId, new Uint8Array(16 << 20));
      await assert.rejects(decompress(bomb), Corrupt);
      const text = samples().lines;
      const compressed = await codecs.compress(encodingId, text);
      await assert.rejects(decompress(compressed, text.length - 1), Corrupt);
    });

    if (encoding === "none") continue;
    test(`${name}: ${encoding} throws Corrupt for truncated input`, async () => {
      if (undetectedTruncation.includes(encoding)) return;
      const compressed = await codecs.compress(encodingId, samples().short);
      for (let size = 1; size < compressed.length; size++) {
        if (encoding === "snappy" && size === SNAPPY_IDENTIFIER_SIZE) continue; // A valid empty stream.
        await assert.rejects(decompress(compressed.subarray(0, size)), Corrupt, `${size} bytes`);
      }
    });

    test(`${name}: ${encoding} throws only Corrupt errors for damaged input`, async () => {
      const compressed = await codecs.compress(encodingId, samples().short);
      for (let bit = 0; bit < 8 * compressed.length; bit++) {
        const damaged = compressed.slice();
        damaged[bit >> 3]! ^= 1 << (bit & 7);
        await decompress(damaged).catch((error: unknown) => {
          assert.ok(error instanceof Corrupt, `bit ${bit}: ${error}`);
        });
      }
    });
  }

  test(`${name}: streaming gzip produces a single member`, async () => {
    const { noise, lines, oneByte } = samples();
    const inputs: Record<string, Uint8Array[]> = {
      nothing: [],
      "no bytes": [new Uint8Array(0)],
      oneByte: [oneByte],
      several: [oneByte, lines, new Uint8Array(0), noise, lines],
    };
    for (const [title, pieces] of Object.entries(inputs)) {
      const gzip = codecs.gzip();
      for (const piece of pieces) {
        const copy = piece.slice();
        await gzip.write(copy);
        // The caller may reuse the buffer after the write.
        copy.fill(0);
      }
      const compressed = await gzip.finish();
      const text = new Uint8Array(await new Blob(pieces as BlobPart[]).arrayBuffer());
      const decompressed = await codecs.decompress(ENCODINGS.gzip, compressed, {
        maxBytes: text.length,
      });
      assert.ok(haveSameBytes(decompressed, text), title);
      // The standard requires DecompressionStream to reject a second member.
      const stream = new Blob([compressed as BlobPart])
        .stream()
        .pipeThrough(new DecompressionStream("gzip"));
      assert.ok(
        haveSameBytes(new Uint8Array(await new Response(stream).arrayBuffer()), text),
        title,
      );
      const whole = await codecs.compress(ENCODINGS.gzip, text);
      // The gzip header is the first 10 bytes.
      assert.deepEqual(compressed.subarray(0, 10), whole.subarray(0, 10), "Loki's header");
    }
  });

  test(`${name}: an unknown encoding throws Corrupt`, () => {
    // ENCODINGS has no format with the ID 2.
    const unsupported = 2 as (typeof ENCODINGS)["none"];
    assert.throws(
      () => codecs.decompress(unsupported, new Uint8Array(1), { maxBytes: 1 }),
      Corrupt,
    );
  });
}

/** Avoids deepEqual, which takes minutes to report a difference between large arrays. */
function haveSameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, index) => byte === b[index]);
}

const SNAPPY_IDENTIFIER_SIZE = 10;

/** Inputs on both sides of the formats' size thresholds. */
function samples() {
  const noise = pseudoRandom(200_000);
  const words = ["level=info ", 'msg="order shipped" ', "trace_id=00ff ", "타임아웃 ", "\n"];
  let lines = "";
  for (let index = 0; lines.length < 150_000; index++) lines += words[noise[index]! % words.length];
  return {
    oneByte: noise.slice(0, 1),
    fifteenBytes: noise.slice(0, 15),
    sixteenBytes: noise.slice(0, 16),
    short: new TextEncoder().encode("hello hello hello, this is a line that repeats a line"),
    repeatedByte: new Uint8Array(70_000).fill(0x61),
    alternatingBytes: Uint8Array.from({ length: 5000 }, (_, index) => index & 1),
    exactly64KiB: noise.slice(0, 65_536),
    noise,
    lines: new TextEncoder().encode(lines),
  };
}

/** Returns reproducible noise from a xorshift generator. */
function pseudoRandom(size: number): Uint8Array {
  const bytes = new Uint8Array(size);
  let state = 88_172_645;
  for (let index = 0; index < size; index++) {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    bytes[index] = state;
  }
  return bytes;
}
