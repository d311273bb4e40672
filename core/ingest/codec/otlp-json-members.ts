/**
 * Reads the fields of an OpenTelemetry (OTLP) JSON request in every form that proto3 allows. Each
 * method consumes one value at the scanner's position; its `what` parameter names the value in
 * errors. Methods that return `Steps` are generators that yield so that the caller can pause a long
 * decode.
 */

import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import { OffsetSteps, type Steps } from "../../lib/concurrency/steps.ts";
import { type JsonScanner, parseNanoseconds } from "./json-scanner.ts";
import type { TimestampHalves } from "./otlp-record.ts";
import { setTime } from "./timestamp-column.ts";

/** Scratch space for the two halves of a parsed timestamp. */
const TIME_SCRATCH = new Uint32Array(2);

export class OtlpJsonMemberReader {
  readonly #json: JsonScanner;
  readonly #steps = new OffsetSteps();

  constructor(json: JsonScanner) {
    this.#json = json;
  }

  /**
   * Reads an object that has a header member (a resource or scope) and a list that depends on it.
   * If the list comes first in the JSON, it is skipped and read after the header.
   */
  *readHeaderThenList({
    headerName,
    readHeader,
    onMissingHeader,
    listName,
    readItem,
  }: HeaderThenListOptions): Steps {
    const json = this.#json;
    let hasHeader = false;
    const deferredOffsets: number[] = [];
    for (const key of this.keys(`an item of ${headerName}Logs`)) {
      if (key === headerName) {
        // Records may already have been read with the first.
        if (hasHeader) throw json.unexpected(`only one ${headerName}`);
        hasHeader = true;
        readHeader();
      } else if (key !== listName) json.skip();
      else if (hasHeader) yield* this.readListInSteps(listName, readItem);
      else {
        deferredOffsets.push(json.at);
        json.skipRaw();
      }
    }
    if (!hasHeader) onMissingHeader();
    const end = json.at;
    for (const at of deferredOffsets) {
      json.at = at;
      yield* this.readListInSteps(listName, readItem);
    }
    json.at = end;
  }

  /** Yields the names of an object's non-null members. The caller must read or skip each value. */
  *keys(what: string): Generator<string> {
    const json = this.#json;
    if (json.skipNull()) return;
    json.enter("{", what);
    for (let index = 0; json.hasItem("}", index); index++) {
      const key = this.#readKey();
      if (!json.skipNull()) yield key;
    }
  }

  /** Reads a list, yielding between its items. */
  *readListInSteps(what: string, readItem: () => Steps | undefined): Steps {
    const json = this.#json;
    if (json.skipNull()) return;
    json.enter("[", what);
    for (let index = 0; json.hasItem("]", index); index++) {
      const steps = readItem();
      if (steps) yield* steps;
      if (this.#steps.endsStep(json.at)) yield;
    }
  }

  #readKey(): string {
    const name = this.#json.key();
    return name.includes("_") ? camelCase(name) : name;
  }

  /** Visits an object's members, skipping null ones and those for which `read` returns false. */
  readObject(what: string, read: (key: string) => boolean): void {
    const json = this.#json;
    if (json.skipNull()) return;
    json.enter("{", what);
    for (let index = 0; json.hasItem("}", index); index++) {
      const key = this.#readKey();
      if (!json.skipNull() && !read(key)) json.skip();
    }
  }

  readList(what: string, readItem: () => void): void {
    const json = this.#json;
    if (json.skipNull()) return;
    json.enter("[", what);
    for (let index = 0; json.hasItem("]", index); index++) readItem();
  }

  readString(what: string): string {
    this.#json.string(what);
    return this.#json.text();
  }

  /** Reads a hexadecimal trace or span ID. An all-zero ID is returned as "". */
  readHexId(what: string): string {
    const id = this.readString(what).toLowerCase();
    if (!/^[0-9a-f]*$/.test(id) || id.length % 2 !== 0)
      throw this.#invalid(`${what} in hexadecimal`);
    return /^0*$/.test(id) ? "" : id;
  }

  readBase64(): Uint8Array {
    const text = this.readString("bytes in base64").replaceAll("-", "+").replaceAll("_", "/");
    const bytes = fromBase64(text);
    if (bytes === undefined) throw this.#invalid("bytes in base64");
    return bytes;
  }

  /** Reads a nanosecond timestamp given as a string or a number. */
  readTimestamp(): TimestampHalves {
    this.#json.enterScalar("nanoseconds");
    const { bytes, start, end } = this.#json;
    const time = end - start > 20 ? undefined : parseNanoseconds(bytes, start, end);
    if (time === undefined) throw this.#invalid("decimal nanoseconds");
    setTime(TIME_SCRATCH, 0, time.seconds, time.nanos);
    return [TIME_SCRATCH[0]!, TIME_SCRATCH[1]!];
  }

  readInteger(): bigint {
    const text = this.#json.scalar("a whole number");
    if (!/^-?\d{1,20}$/.test(text)) throw this.#invalid("a whole number");
    return BigInt.asIntN(64, BigInt(text));
  }

  readNumber(what: string): number {
    const text = this.#json.scalar(what);
    const special = NON_FINITE_NUMBERS.get(text);
    if (special !== undefined) return special;
    const value = Number(text);
    if (text === "" || Number.isNaN(value)) throw this.#invalid(what);
    return value;
  }

  /**
   * Reads a severity given as a number or an enum name. For example, `SEVERITY_NUMBER_INFO2` is 10.
   */
  readSeverity(): number {
    const text = this.#json.scalar("a severity's number");
    const named = SEVERITY.exec(text);
    if (named === null) {
      const isInt32 = /^\d{1,10}$/.test(text) && Number(text) <= MAX_INT32;
      if (!isInt32) throw this.#invalid("a severity's number");
      return Number(text);
    }
    const [, level, suffix] = named;
    if (level === "UNSPECIFIED") return 0;
    // Each level has four numbers: TRACE to TRACE4 are 1 to 4, DEBUG starts at 5, and so on.
    return 4 * SEVERITIES.indexOf(level!) + Number(suffix || 1);
  }

  /** Creates the error for the value just read. */
  #invalid(expected: string): Error {
    this.#json.at = this.#json.start;
    return this.#json.unexpected(expected);
  }
}

interface HeaderThenListOptions {
  readonly headerName: string;
  readonly readHeader: () => void;
  /** Called instead of `readHeader` if the object has no header. */
  readonly onMissingHeader: () => void;
  readonly listName: string;
  readonly readItem: () => Steps | undefined;
}

const NON_FINITE_NUMBERS: ReadonlyMap<string, number> = new Map([
  ["NaN", Number.NaN],
  ["Infinity", Number.POSITIVE_INFINITY],
  ["-Infinity", Number.NEGATIVE_INFINITY],
]);
const MAX_INT32 = 0x7fffffff;
const SEVERITIES = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
const SEVERITY = /^SEVERITY_NUMBER_(UNSPECIFIED|TRACE|DEBUG|INFO|WARN|ERROR|FATAL)([234]?)$/;

function camelCase(name: string): string {
  return name.replace(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
