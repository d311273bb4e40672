import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeRune, runeSize } from "./rune.ts";

const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
const ENCODER = new TextEncoder();
/** The bytes at which what may follow a first one changes. */
const EDGES = [0x00, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbd, 0xbf, 0xc0];

/** The first rune as the runtime reads it: one that is written back to the same bytes. */
function firstRune(bytes: Uint8Array): { size: number; code: number } {
  const code = DECODER.decode(bytes).codePointAt(0)!;
  const written = ENCODER.encode(String.fromCodePoint(code));
  return { size: written.every((byte, at) => byte === bytes[at]) ? written.length : 0, code };
}

test("a rune is what the runtime's decoder takes for one", () => {
  for (let first = 0; first < 256; first++) {
    for (const second of EDGES) {
      for (const third of EDGES) {
        for (const fourth of [0x7f, 0x80, 0xbf, 0xc0]) {
          const bytes = Uint8Array.of(first, second, third, fourth);
          const { size, code } = firstRune(bytes);
          assert.equal(runeSize(bytes, 0, 4), size, `${bytes}`);
          if (size > 1) assert.equal(decodeRune(bytes, 0, size), code, `${bytes}`);
        }
      }
    }
  }
});

test("a rune that reaches past the end is none, whatever lies there", () => {
  for (const rune of ["é", "€", "😀"]) {
    const bytes = ENCODER.encode(`a${rune}`);
    assert.equal(runeSize(bytes, 1, bytes.length), bytes.length - 1);
    assert.equal(runeSize(bytes, 1, bytes.length - 1), 0);
  }
});
