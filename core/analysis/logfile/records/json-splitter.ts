/**
 * Turns JSON documents into a stream with one record on each line. It holds one record at a time,
 * and removes only whitespace and trailing commas, so numbers keep all their digits.
 *
 * The parser is a generator that yields whenever it has used up its input or filled its output.
 */
import { growArray } from "../../../lib/bytes/copy.ts";
import { fromUtf8, utf8 } from "../../../lib/bytes/text.ts";
import { BadRequest } from "../../../model/errors.ts";
import type { ByteStream } from "../../../ports/log-file.ts";
import { parseJson } from "../structured-line.ts";
import { createConverter, listInherited, type Members } from "./json-converters.ts";
import {
  DOCUMENT_START,
  findRecordPaths,
  MAX_JSON_DEPTH,
  type RecordPaths,
} from "./json-document.ts";

export const MAX_RECORD_BYTES = 16 << 20;
const READ_BYTES = 1 << 18;
const END = -1;
const NEWLINE = 0x0a;
const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

type Parsing<Result = void> = Generator<void, Result>;

class InvalidJson extends Error {}

export class JsonSplitter implements ByteStream {
  /** Set if some of the input did not become records. */
  problem: string | undefined;
  readonly #stream: ByteStream;
  readonly #name: string;
  readonly #keepsAllText: boolean;
  readonly #parser: Parsing;
  readonly #input = new Uint8Array(READ_BYTES);
  #inputOffset = 0;
  #inputEnd = 0;
  #isEof = false;
  #isDone = false;
  /** Holds complete lines up to `#linesEnd`, and then the value being copied up to `#outputEnd`. */
  #output = new Uint8Array(2 * READ_BYTES);
  #servedEnd = 0;
  #linesEnd = 0;
  #outputEnd = 0;
  #records = 0;
  // The state within the value being copied.
  #depth = 0;
  #isInString = false;
  #isEscaped = false;

  constructor(stream: ByteStream, paths: RecordPaths, name: string, { keepsAllText = false } = {}) {
    this.#keepsAllText = keepsAllText;
    this.#stream = stream;
    this.#name = name;
    this.#parser = this.#readDocuments(paths);
  }

  /** Rejects with BadRequest for a record that is too large or too deep. */
  async read(into: Uint8Array): Promise<number> {
    while (this.#servedEnd === this.#linesEnd && !this.#isDone) {
      if (this.#linesEnd > 0) this.#output.copyWithin(0, this.#linesEnd, this.#outputEnd);
      this.#outputEnd -= this.#linesEnd;
      this.#linesEnd = 0;
      this.#servedEnd = 0;
      if (this.#inputOffset === this.#inputEnd && !this.#isEof) {
        this.#inputEnd = await this.#stream.read(this.#input);
        this.#inputOffset = 0;
        this.#isEof = this.#inputEnd === 0;
      }
      this.#isDone = this.#parser.next().done === true;
    }
    const size = Math.min(into.length, this.#linesEnd - this.#servedEnd);
    into.set(this.#output.subarray(this.#servedEnd, this.#servedEnd + size));
    this.#servedEnd += size;
    return size;
  }

  close(): void {
    this.#stream.close();
  }

  *#readDocuments(paths: RecordPaths): Parsing {
    while ((yield* this.#peek()) !== END) {
      try {
        const start = fromUtf8(
          this.#input,
          this.#inputOffset,
          Math.min(this.#inputEnd, this.#inputOffset + 16),
        );
        if (DOCUMENT_START.test(start)) yield* this.#readNode(paths, "", []);
        else yield* this.#copyRestOfLine();
      } catch (error) {
        if (!(error instanceof InvalidJson)) throw error;
        this.problem ??= `its JSON is cut off or invalid at record ${this.#records + 1}`;
        yield* this.#copyRestOfLine();
      }
    }
  }

  /** Reads the value of `key`. `outer` has the earlier members of the objects around it. */
  *#readNode(paths: RecordPaths, key: string, outer: readonly Members[]): Parsing {
    const convert = paths.size === 0 ? createConverter(key, outer) : undefined;
    const isArray = (yield* this.#peek()) === OPEN_ARRAY;
    if (isArray) this.#inputOffset++;
    do {
      const next = yield* this.#peek();
      if (isArray && next === CLOSE_ARRAY) {
        this.#inputOffset++;
        return;
      }
      if (paths.size > 0 && next === OPEN_OBJECT) yield* this.#readObject(paths, outer);
      else {
        yield* this.#copyValue();
        if (convert !== undefined) this.#write(utf8(convert(this.#takeValue())));
        this.#endLine();
      }
      if (this.#linesEnd >= READ_BYTES) yield;
    } while (isArray);
  }

  *#readObject(paths: RecordPaths, outer: readonly Members[]): Parsing {
    const members = new Map<string, string>();
    let size = 0;
    let hasRecords = false;
    let inherited: string[] = [];
    this.#inputOffset++;
    while ((yield* this.#peek()) !== CLOSE_OBJECT) {
      yield* this.#copyValue();
      const key = parseJson(fromUtf8(this.#output, this.#linesEnd, this.#outputEnd));
      if (typeof key !== "string" || (yield* this.#peek()) !== COLON) throw new InvalidJson();
      this.#outputEnd = this.#linesEnd;
      this.#inputOffset++;
      const next = yield* this.#peek();
      const inner = paths.get(key);
      if (inner !== undefined && (next === OPEN_ARRAY || next === OPEN_OBJECT)) {
        hasRecords = true;
        const earlierRecords = this.#records;
        yield* this.#readNode(inner, key, [...outer, members]);
        if (this.#records > earlierRecords) inherited = listInherited(members, key);
        continue;
      }
      yield* this.#copyValue();
      const value = this.#takeValue();
      size += key.length + value.length;
      this.#checkSize(size);
      members.set(key, value);
      if (value.includes("[{") && findRecordPaths(parseJson(value), false) !== undefined)
        this.problem ??= `the records under ${JSON.stringify(key.slice(0, 40))} were not read`;
    }
    this.#inputOffset++;
    for (const name of inherited) members.delete(name);
    // A single event may stand between batches.
    const isEvent = !hasRecords && outer.length === 0;
    if (members.size === 0 || !(isEvent || this.#keepsAllText)) return;
    const pairs = Array.from(members, ([key, value]) => `${JSON.stringify(key)}:${value}`);
    this.#write(utf8(`{${pairs.join(",")}}`));
    this.#endLine();
  }

  /** Skips whitespace and commas, and returns the next byte without consuming it. */
  *#peek(): Parsing<number> {
    for (;;) {
      for (; this.#inputOffset < this.#inputEnd; this.#inputOffset++) {
        const byte = this.#input[this.#inputOffset]!;
        if (byte > SPACE && byte !== COMMA) return byte;
      }
      if (this.#isEof) return END;
      yield;
    }
  }

  *#copyValue(): Parsing {
    this.#depth = 0;
    this.#isInString = false;
    this.#isEscaped = false;
    while (!this.#copyAvailable()) {
      if (this.#isEof) throw new InvalidJson();
      yield;
    }
    if (this.#isInString || this.#outputEnd === this.#linesEnd) throw new InvalidJson();
  }

  /** Copies input to the output. Returns true at the value's end, or at a newline in a string. */
  #copyAvailable(): boolean {
    const input = this.#input;
    const end = this.#inputEnd;
    let offset = this.#inputOffset;
    const output = this.#reserve(end - offset);
    let size = this.#outputEnd;
    let depth = this.#depth;
    let isInString = this.#isInString;
    let isEscaped = this.#isEscaped;
    let isClosed = false;
    for (; offset < end && !isClosed; offset++) {
      const byte = input[offset]!;
      if (isInString) {
        if (byte === NEWLINE) break;
        isInString = isEscaped || byte !== QUOTE;
        isEscaped = !isEscaped && byte === BACKSLASH;
        isClosed = !isInString && depth === 0;
      } else if (byte === QUOTE) isInString = true;
      else if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) {
        if (++depth > MAX_JSON_DEPTH)
          throw this.#limitError(`nested more than ${MAX_JSON_DEPTH} levels deep`);
      } else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) {
        if (depth === 0) break;
        if (output[size - 1] === COMMA) size--;
        isClosed = --depth === 0;
      } else if (depth === 0 && (byte === COMMA || byte <= SPACE)) break;
      else if (byte <= SPACE) continue;
      output[size++] = byte;
    }
    this.#inputOffset = offset;
    this.#outputEnd = size;
    this.#depth = depth;
    this.#isInString = isInString;
    this.#isEscaped = isEscaped;
    this.#checkSize(size - this.#linesEnd);
    return isClosed || offset < end;
  }

  /** Passes on text that is not JSON, so that it can still be found. */
  *#copyRestOfLine(): Parsing {
    for (;;) {
      const available = this.#input.subarray(this.#inputOffset, this.#inputEnd);
      const newline = available.indexOf(NEWLINE);
      const text = newline < 0 ? available : available.subarray(0, newline);
      this.#write(text);
      this.#inputOffset += text.length;
      if (newline >= 0 || this.#isEof) break;
      yield;
    }
    if (this.#outputEnd > this.#linesEnd) this.#endLine();
  }

  /** Removes the value that was just copied from the output, and returns it. */
  #takeValue(): string {
    const value = fromUtf8(this.#output, this.#linesEnd, this.#outputEnd);
    this.#outputEnd = this.#linesEnd;
    return value;
  }

  #write(bytes: Uint8Array): void {
    this.#checkSize(this.#outputEnd - this.#linesEnd + bytes.length);
    this.#reserve(bytes.length).set(bytes, this.#outputEnd);
    this.#outputEnd += bytes.length;
  }

  #endLine(): void {
    this.#reserve(1)[this.#outputEnd++] = NEWLINE;
    this.#linesEnd = this.#outputEnd;
    this.#records++;
  }

  #reserve(bytes: number): Uint8Array {
    while (this.#outputEnd + bytes > this.#output.length) this.#output = growArray(this.#output);
    return this.#output;
  }

  #checkSize(bytes: number): void {
    if (bytes > MAX_RECORD_BYTES)
      throw this.#limitError(`larger than ${MAX_RECORD_BYTES >> 20} MiB`);
  }

  #limitError(excess: string): BadRequest {
    return new BadRequest(
      `record ${this.#records + 1} of ${this.#name} is ${excess}; --plain reads the file as lines`,
    );
  }
}
