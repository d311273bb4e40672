/**
 * Detects the fields of a query result: structured metadata, labels from the query's own stages,
 * and those that `json` or `logfmt` would extract. It runs the real stages, so a filter on a
 * detected field matches the lines in which it was detected.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { ERROR } from "../../logql/stages/error-labels.ts";
import { compilePipeline, type Pipeline } from "../../logql/stages/pipeline.ts";
import { nestedLabelName } from "../../logql/stages/sanitize.ts";
import type { Stage } from "../../logql/syntax/ast-stages.ts";
import type { StreamId } from "../../model/block.ts";
import { wrapLine } from "../../model/build-block.ts";
import type { Labels } from "../../model/labels.ts";
import type { ResultEntry, ResultStream } from "../../model/result.ts";
import { type FieldType, inferFieldType, mergeFieldTypes } from "./field-type.ts";
import { isProsePair } from "./prose-pairs.ts";

export interface DetectedField {
  readonly label: string;
  type: FieldType | undefined;
  readonly values: Set<string>;
  /** The parsers that extract this field. Undefined for structured metadata, which needs none. */
  readonly parsers: Set<Parser> | undefined;
  /** The path of keys to this field in a JSON line. */
  jsonPath: readonly string[] | undefined;
}

export interface DetectorOptions {
  /** Fields beyond this limit are ignored. */
  readonly maxFields: number;
  /** If set, all other fields are ignored. */
  readonly onlyField?: string | undefined;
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
  /**
   * Placeholder streams to run the parsers with, cached by label names. Values do not matter,
   * because a parser only checks for name collisions.
   */
  readonly #placeholderStreams = new Map<string, StreamId>();
  #lastLinePaths:
    | { readonly line: string; readonly paths: ReturnType<typeof findJsonPaths> }
    | undefined;

  constructor(options: DetectorOptions) {
    this.#options = options;
    this.#json = compileParser({ kind: "json", extractions: [] });
    this.#logfmt = compileParser({
      kind: "logfmt",
      strict: false,
      keepEmpty: false,
      extractions: [],
    });
  }

  async add(streams: readonly ResultStream[]): Promise<void> {
    for (const { labels, entries } of streams) {
      for (const entry of entries) {
        // Offer to yield before every entry, since a single line may have ten thousand fields.
        await this.#options.pacer.step();
        this.#addEntry(labels, entry);
      }
    }
  }

  #addEntry(labels: Labels, { line, metadata = [], parsed = [] }: ResultEntry): void {
    for (const [name, value] of metadata) if (value !== "") this.#record(name, value, undefined);
    const extracted = new Map(parsed);
    const { parser, values } = this.#parse(
      line,
      labels.filter(([name]) => !extracted.has(name)),
    );
    // Labels from the query's own stages are attributed to the parser that fits the line.
    for (const [name, value] of extracted) {
      // Skip the empty label that a stage creates for a field which the line does not have.
      if (value !== "" || values.has(name)) this.#record(name, value, parser, line);
    }
    for (const [name, value] of values)
      if (!extracted.has(name)) this.#record(name, value, parser, line);
  }

  #record(name: string, value: string, parser: Parser | undefined, line = ""): void {
    const { onlyField = name } = this.#options;
    if (name !== onlyField || name.startsWith("__error")) return;
    let field = this.fields.get(name);
    if (field === undefined) {
      if (this.fields.size >= this.#options.maxFields) return;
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
      // The parser adds `_extracted` to a field whose name collides with a stream label.
      field.jsonPath = this.#getJsonPaths(line).get(name.replace(/_extracted$/, ""));
    }
    if (field.values.has(value)) return;
    field.values.add(value);
    if (value !== "") field.type = mergeFieldTypes(field.type, inferFieldType(value));
  }

  /** Parses the line as JSON if it is a complete object, and otherwise as logfmt. */
  #parse(line: string, labels: Labels): ParsedLine {
    const json = /^\s*\{/.test(line) ? this.#runParser(this.#json, line, labels) : undefined;
    if (json !== undefined) return { parser: "json", values: json };
    const logfmt = line.includes("=") ? this.#runParser(this.#logfmt, line, labels) : undefined;
    const values = new Map(
      [...(logfmt ?? [])].filter(([name, value]) => !isProsePair(name, value, line)),
    );
    return { parser: "logfmt", values };
  }

  #runParser(pipeline: Pipeline, line: string, labels: Labels): Map<string, string> | undefined {
    const result = pipeline
      .forStream(this.#getStream(labels))
      .run(wrapLine(utf8(line)), { first: 0, end: 1 });
    if (result.count === 0) return undefined;
    const { parsed } = result.labelsOf(0);
    return parsed.some(([name]) => name === ERROR) ? undefined : new Map(parsed);
  }

  /** Caches the paths of the last line, whose fields are recorded consecutively. */
  #getJsonPaths(line: string): ReturnType<typeof findJsonPaths> {
    if (this.#lastLinePaths?.line !== line)
      this.#lastLinePaths = { line, paths: findJsonPaths(line) };
    return this.#lastLinePaths.paths;
  }

  #getStream(labels: Labels): StreamId {
    const key = labels.map(([name]) => name).join(",");
    return this.#placeholderStreams.getOrInsertComputed(key, () => ({
      labels: labels.map(([name]) => [name, "x"] as const),
      fingerprint: 0n,
    }));
  }
}

function compileParser(stage: Stage): Pipeline {
  return compilePipeline({ kind: "log", matchers: [], stages: [stage] }, { categorize: true });
}

/** The same depth limit as `| json`. */
const MAX_JSON_DEPTH = 128;

/**
 * Maps the flattened field names of a JSON line to their key paths, such as `a_b` to `["a", "b"]`.
 * If two paths give the same name, the first wins. The result is empty for invalid JSON.
 */
function findJsonPaths(line: string): ReadonlyMap<string, readonly string[]> {
  const paths = new Map<string, readonly string[]>();
  let root: unknown;
  try {
    root = JSON.parse(line);
  } catch {
    return paths; // The lenient `json` stage accepts lines that JSON.parse rejects.
  }
  const stack: [name: string, path: readonly string[], value: unknown][] = [["", [], root]];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    const [prefix, path, value] = next;
    if (typeof value !== "object" || value === null || Array.isArray(value)) {
      if (!paths.has(prefix)) paths.set(prefix, path);
    } else if (path.length < MAX_JSON_DEPTH) {
      // Keys are pushed in reverse, so that they are popped in their original order.
      for (const [key, inner] of Object.entries(value).reverse()) {
        stack.push([nestedLabelName(prefix, key), [...path, key], inner]);
      }
    }
  }
  return paths;
}
