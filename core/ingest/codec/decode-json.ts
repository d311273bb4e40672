/**
 * Decodes a JSON push into columns:
 * `{"streams":[{"stream":{…},"values":[["<ns>","line",{…}],…]}]}`, or the older
 * `{"labels":"{…}","entries":[{"ts":"…","line":"…"}]}`. Lines are unescaped in place. Like Loki, it
 * accepts unknown members, a fourth element, a missing line and non-string label values.
 */

import { compareText } from "../../lib/bytes/text.ts";
import { endsStep, type Steps } from "../../lib/concurrency/steps.ts";
import { quote } from "../../lib/go/quote.ts";
import { parseRfc3339 } from "../../lib/go/rfc3339.ts";
import { JsonScanner, parseNanoseconds } from "./json-scanner.ts";
import { checkLabelMapSize, type RawStream, RawStreamCollector } from "./raw-stream.ts";
import { RowsBuilder, tooMany } from "./rows-builder.ts";
import { MAX_SECONDS } from "./timestamp-column.ts";

/**
 * Decodes a push incrementally, modifying `body`: the returned rows point into it. Invalid input
 * throws BadRequest with the byte offset and the expected token.
 */
export function decodeJsonInSteps(body: Uint8Array): Steps<RawStream[]> {
  return new PushReader(body).request();
}

class PushReader {
  readonly #json: JsonScanner;
  readonly #rows = new RowsBuilder();

  constructor(body: Uint8Array) {
    this.#json = new JsonScanner(body);
  }

  *request(): Steps<RawStream[]> {
    const json = this.#json;
    let streams = new RawStreamCollector();
    if (!json.skipNull()) {
      json.enter("{", "a push");
      for (let index = 0; json.hasItem("}", index); index++) {
        if (json.key() === "streams") streams = yield* this.#readStreams();
        else json.skip();
      }
    }
    json.finish();
    return streams.take(this.#rows.take(json.bytes));
  }

  /** If the push has several lists of streams, the last one wins. */
  *#readStreams(): Steps<RawStreamCollector> {
    const json = this.#json;
    const streams = new RawStreamCollector();
    this.#rows.truncate(0);
    if (json.skipNull()) return streams;
    json.enter("[", "the streams");
    for (let index = 0; json.hasItem("]", index); index++) {
      if (!json.skipNull()) streams.add(yield* this.#readStream(), this.#rows.rows);
      yield;
    }
    return streams;
  }

  /** Returns its labels. */
  *#readStream(): Steps<string> {
    const firstRow = this.#rows.rows;
    const json = this.#json;
    let labelText = "";
    json.enter("{", "a stream");
    for (let index = 0; json.hasItem("}", index); index++) {
      switch (json.key()) {
        case "stream":
          labelText = formatLabelText(this.#readStringMap("a label", (what) => json.anyText(what)));
          break;
        case "labels":
          json.string("the labels");
          labelText = json.text();
          break;
        case "values":
          yield* this.#readEntries("the values", firstRow, () => this.#readArrayEntry());
          break;
        case "entries":
          yield* this.#readEntries("the entries", firstRow, () => this.#readLegacyEntry());
          break;
        default:
          json.skip();
      }
    }
    return labelText;
  }

  /** Reads a stream's list of entries. If the stream has several such lists, the last one wins. */
  *#readEntries(what: string, firstRow: number, readItem: () => void): Steps {
    const json = this.#json;
    this.#rows.truncate(firstRow);
    if (json.skipNull()) return;
    json.enter("[", what);
    for (let index = 0; json.hasItem("]", index); index++) {
      readItem();
      if (endsStep(index)) yield;
    }
  }

  /** Reads an entry of the current format, `["<ns>", "line", {metadata}]`. */
  #readArrayEntry(): void {
    const json = this.#json;
    // Element 0 is the timestamp, 1 the line and 2 the metadata. Later elements are ignored.
    json.enter("[", "an entry");
    json.string("the timestamp");
    const { seconds, nanos } = this.#parseTimestamp();
    let start = 0;
    let end = 0;
    for (let index = 1; json.hasItem("]", index); index++) {
      if (index === 1) {
        json.string("the line");
        start = json.start;
        end = json.end;
      } else if (index === 2 && !json.skipNull()) this.#readMetadata();
      else if (index > 2) json.skip();
    }
    this.#rows.add(seconds, nanos, start, end);
  }

  /** Reads an entry of the older format, `{"ts": "2026-11-23T06:34:59Z", "line": "…"}`. */
  #readLegacyEntry(): void {
    const json = this.#json;
    let time = 0n;
    let start = 0;
    let end = 0;
    json.enter("{", "an entry");
    for (let index = 0; json.hasItem("}", index); index++) {
      const key = json.key();
      if (key === "ts") {
        json.string("the time");
        const parsed = parseRfc3339(json.text());
        if (parsed === undefined) throw this.#invalidValueError("a time in RFC 3339");
        time = parsed;
      } else if (key === "line") {
        json.string("the line");
        start = json.start;
        end = json.end;
      } else json.skip();
    }
    this.#rows.add(Number(time / SECOND), Number(time % SECOND), start, end);
  }

  #readMetadata(): void {
    const json = this.#json;
    const pairs = this.#readStringMap("structured metadata", (what) => {
      json.string(what);
      return json.text();
    });
    for (const [name, value] of pairs) this.#rows.addPair(name, value);
  }

  #readStringMap(what: string, read: (what: string) => string): Map<string, string> {
    const json = this.#json;
    const pairs = new Map<string, string>();
    if (json.skipNull()) return pairs;
    json.enter("{", what);
    for (let index = 0; json.hasItem("}", index); index++) {
      const name = json.key();
      if (index === MAX_MEMBERS) throw tooMany(`members of ${what}`, MAX_MEMBERS);
      pairs.set(name, read(`the value of ${what}`));
    }
    return pairs;
  }

  /** Parses the string just read as decimal nanoseconds. */
  #parseTimestamp(): { seconds: number; nanos: number } {
    const { bytes, start, end } = this.#json;
    const signed = bytes[start] === MINUS || bytes[start] === PLUS;
    const time = parseNanoseconds(bytes, signed ? start + 1 : start, end);
    if (time === undefined) throw this.#invalidValueError("decimal nanoseconds");
    const { seconds, nanos } = time;
    const sign = bytes[start] === MINUS ? -1 : 1;
    // The timestamp must fit an int64, which ranges from -9223372036854775808 to
    // 9223372036854775807.
    const maxNanos = sign < 0 ? 854_775_808 : 854_775_807;
    if (seconds > MAX_SECONDS || (seconds === MAX_SECONDS && nanos > maxNanos)) {
      throw this.#invalidValueError("nanoseconds of at most 64 bits");
    }
    return { seconds: sign * seconds, nanos: sign * nanos };
  }

  /** Creates the error for the string just read. */
  #invalidValueError(expected: string): Error {
    this.#json.at = this.#json.start;
    return this.#json.unexpected(expected);
  }
}

/** The maximum number of members in one label or metadata object. */
const MAX_MEMBERS = 1 << 18;
const SECOND = 1_000_000_000n;
const MINUS = 0x2d;
const PLUS = 0x2b;

/**
 * Formats labels as a protobuf push carries them, so that both formats share parsing and errors.
 */
function formatLabelText(pairs: ReadonlyMap<string, string>): string {
  checkLabelMapSize(pairs);
  const sorted = [...pairs].sort(([a], [b]) => compareText(a, b));
  return `{${sorted.map(([name, value]) => `${name}=${quoteValue(value)}`).join(", ")}}`;
}

/** Invalid UTF-8 has become U+FFFD, which the label parser accepts only as an escape. */
function quoteValue(value: string): string {
  return quote(value).replaceAll("\ufffd", "\\ufffd");
}
