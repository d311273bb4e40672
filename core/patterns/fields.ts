/**
 * Which fields the lines of an answer have: those of their structured metadata,
 * those that the query's own stages made, and those that `json` or `logfmt` would make. Fields are found by the very stages that a query would use, so a filter on a
 * field that is named here finds the lines that it was named for.
 */
import { utf8 } from "../bytes/text.ts";
import type { Pacer } from "../concurrency/pacer.ts";
import { ERROR } from "../logql/stages/error-labels.ts";
import { compilePipeline, type Pipeline } from "../logql/stages/pipeline.ts";
import type { Stage } from "../logql/syntax/ast-stages.ts";
import type { Block, StreamId } from "../model/block.ts";
import type { Labels } from "../model/labels.ts";
import type { ResultEntry, ResultStream } from "../model/result.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import { type FieldType, joinTypes, typeOfValue } from "./field-type.ts";
import { pathsIn } from "./json-paths.ts";

export interface DetectedField {
  readonly label: string;
  type: FieldType | undefined;
  readonly values: Set<string>;
  /** Undefined of structured metadata. */
  readonly parsers: Set<Parser> | undefined;
  /** The keys that lead to it in a JSON line. */
  jsonPath: readonly string[] | undefined;
}

export interface DetectorOptions {
  readonly search: ByteSearch;
  /** Fields beyond so many are not looked at. */
  readonly fieldsMax: number;
  readonly pacer: Pacer;
}

type Parser = "json" | "logfmt";

interface ParsedLine {
  readonly parser: Parser;
  readonly values: Map<string, string>;
}

export class FieldDetector {
  readonly fields = new Map<string, DetectedField>();
  readonly #options: DetectorOptions;
  readonly #json: Pipeline;
  readonly #logfmt: Pipeline;
  /** Streams by the names of their labels: all that a parser looks at is which names are taken. */
  readonly #streams = new Map<string, StreamId>();
  #paths: { readonly line: string; readonly paths: ReturnType<typeof pathsIn> } | undefined;

  constructor(options: DetectorOptions) {
    this.#options = options;
    this.#json = pipelineOf({ kind: "json", extractions: [] }, options);
    this.#logfmt = pipelineOf(
      { kind: "logfmt", strict: false, keepEmpty: false, extractions: [] },
      options,
    );
  }

  async add(streams: readonly ResultStream[]): Promise<void> {
    for (const { labels, entries } of streams) {
      for (const entry of entries) {
        // For each: one line may have ten thousand fields.
        await this.#options.pacer.step();
        this.#entry(labels, entry);
      }
    }
  }

  #entry(labels: Labels, { line, metadata = [], parsed = [] }: ResultEntry): void {
    for (const [name, value] of metadata) this.#take(name, value, undefined);
    const made = new Map(parsed);
    const { parser, values } = this.#parse(
      line,
      labels.filter(([name]) => !made.has(name)),
    );
    // What the query's own stages made counts as read by whatever reads the line.
    for (const [name, value] of made) this.#take(name, value, parser, line);
    for (const [name, value] of values) if (!made.has(name)) this.#take(name, value, parser, line);
  }

  #take(name: string, value: string, parser: Parser | undefined, line = ""): void {
    if (value === "" || name.startsWith("__error")) return;
    let field = this.fields.get(name);
    if (field === undefined) {
      if (this.fields.size >= this.#options.fieldsMax) return;
      field = {
        label: name,
        type: undefined,
        values: new Set(),
        parsers: parser === undefined ? undefined : new Set(),
        jsonPath: undefined,
      };
      this.fields.set(name, field);
    }
    if (parser !== undefined) field.parsers?.add(parser);
    if (field.jsonPath === undefined && parser === "json") {
      field.jsonPath = this.#pathsIn(line).get(name.replace(/_extracted$/, ""));
    }
    if (field.values.has(value)) return;
    field.values.add(value);
    field.type = joinTypes(field.type, typeOfValue(value));
  }

  /** What the parser for a line of this look makes of it; JSON that ends too early is none. */
  #parse(line: string, labels: Labels): ParsedLine {
    const json = /^\s*\{/.test(line) ? this.#parsed(this.#json, line, labels) : undefined;
    if (json !== undefined) return { parser: "json", values: json };
    const logfmt = line.includes("=") ? this.#parsed(this.#logfmt, line, labels) : undefined;
    const values = new Map([...(logfmt ?? [])].filter(([name]) => isKey(name, line)));
    return { parser: "logfmt", values };
  }

  #parsed(pipeline: Pipeline, line: string, labels: Labels): Map<string, string> | undefined {
    const survivors = pipeline
      .forStream(this.#streamWith(labels))
      .run(blockOf(line), { first: 0, end: 1 });
    if (survivors.count === 0) return undefined;
    const { parsed } = survivors.labelsOf(0);
    return parsed.some(([name]) => name === ERROR) ? undefined : new Map(parsed);
  }

  /** A line's new fields come one after the other. */
  #pathsIn(line: string): ReturnType<typeof pathsIn> {
    if (this.#paths?.line !== line) this.#paths = { line, paths: pathsIn(line) };
    return this.#paths.paths;
  }

  #streamWith(labels: Labels): StreamId {
    const key = labels.map(([name]) => name).join(",");
    let stream = this.#streams.get(key);
    if (stream === undefined) {
      stream = { labels: labels.map(([name]) => [name, "x"] as const), fingerprint: 0n };
      this.#streams.set(key, stream);
    }
    return stream;
  }
}

function pipelineOf(stage: Stage, { search }: DetectorOptions): Pipeline {
  return compilePipeline(
    { kind: "log", matchers: [], stages: [stage] },
    { search, categorize: true },
  );
}

/** In `/a?b=c` logfmt sees a key `_a_b`, which nobody wrote; in `--quota=5%` somebody wrote `__quota`. */
function isKey(name: string, line: string): boolean {
  return !name.startsWith("_") || new RegExp(`${name.replaceAll("_", "[-._]")}=`).test(line);
}

function blockOf(line: string): Block {
  const text = utf8(line);
  return {
    rows: 1,
    times: new BigInt64Array(1),
    text,
    starts: new Uint32Array(1),
    ends: Uint32Array.of(text.length),
  };
}
