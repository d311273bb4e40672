/** Takes YAML apart as Go's library fills its structures, and notes what does not fit, in that library's words. */
import { nearest } from "../../config/nearest.ts";
import {
  readYaml,
  repeated,
  type YamlEntry,
  type YamlLimits,
  type YamlNode,
} from "../../config/yaml.ts";
import { parsePromDuration } from "../../golang/duration.ts";
import { quote } from "../../golang/quote.ts";
import { byName } from "../../labels/labels.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import type { Place } from "../../model/place.ts";
import { msOf } from "../../model/time.ts";
import type { RuleProblem } from "./group.ts";

type Given = YamlNode | undefined;

/** Selectors and templates begin as YAML's own blocks do. */
const UNQUOTED = /: +\{\{|expr: +(\{|[^'"].*: )/;
const QUOTE_IT = `a text that begins with { or has ": " in it needs single quotes`;

export class YamlFields {
  readonly problems: RuleProblem[];
  readonly root: Given;
  /** Where a second document begins. */
  readonly rest: Place | undefined;
  readonly #isStrict: boolean;

  /** Strict reading refuses fields that it does not know. */
  constructor(text: string, { isStrict, limits }: { isStrict: boolean; limits?: YamlLimits }) {
    const { root, problems, rest } = readYaml(text, limits);
    const lines = problems.length === 0 ? [] : text.split("\n");
    this.problems = problems.map((problem) => ({
      ...problem,
      kind: "syntax",
      ...(UNQUOTED.test(lines[problem.line - 1] ?? "") && { advice: QUOTE_IT }),
    }));
    this.root = root;
    this.rest = rest;
    this.#isStrict = isStrict;
  }

  fields<const N extends string>(
    node: Given,
    type: string,
    names: readonly N[],
  ): Partial<Record<N, YamlNode>> {
    const found: Partial<Record<N, YamlNode>> = {};
    for (const { key, place, value } of this.entries(node, type)) {
      if (names.includes(key as N)) found[key as N] = value;
      else if (this.#isStrict) {
        const meant = nearest(key, names);
        const advice =
          meant === undefined ? `known are ${names.join(", ")}` : `did you mean ${meant}?`;
        this.problems.push({
          ...place,
          kind: "shape",
          text: `field ${key} not found in type ${type}`,
          advice,
        });
      }
    }
    return found;
  }

  entries(node: Given, type: string): readonly YamlEntry[] {
    if (node?.kind !== "map") return this.#other(node, type, []);
    for (const { key, place } of repeated(node)) {
      const { line } = node.entries.find((entry) => entry.key === key)!.place;
      this.note(place, `mapping key ${quote(key)} already defined at line ${line}`, "shape");
    }
    return node.entries;
  }

  list(node: Given, type: string): readonly YamlNode[] {
    return node?.kind === "list" ? node.items : this.#other(node, type, []);
  }

  text(node: Given): string {
    return node?.kind === "scalar" && node.tag !== "null"
      ? node.text
      : this.#other(node, "string", "");
  }

  integer(node: Given): number {
    const isNumber = node?.kind === "scalar" && (node.tag === "int" || node.tag === "float");
    const value = isNumber ? Math.trunc(Number(node.text.replaceAll("_", ""))) : Number.NaN;
    return Number.isSafeInteger(value) ? value : this.#other(node, "int", 0);
  }

  durationMs(node: Given): number {
    return this.parsed(node, (text) => msOf(parsePromDuration(text))) ?? 0;
  }

  /** Undefined when nothing stands there, or nothing that parses. */
  parsed<T>(node: Given, parse: (text: string) => T): T | undefined {
    if (node?.kind !== "scalar" || node.tag === "null")
      return this.#other(node, "string", undefined);
    try {
      return parse(node.text);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      this.note(node, error.message);
      return undefined;
    }
  }

  labels(node: Given): Labels {
    return this.entries(node, "map[string]string")
      .map(({ key, value }): Label => [key, this.text(value)])
      .sort(byName);
  }

  note({ line, column }: Place, text: string, kind: RuleProblem["kind"] = "value"): void {
    this.problems.push({ line, column, kind, text });
  }

  /** Nothing at all is the zero of every type. */
  #other<T>(node: Given, type: string, zero: T): T {
    if (node === undefined || (node.kind === "scalar" && node.tag === "null")) return zero;
    this.note(node, `cannot unmarshal ${described(node)} into ${type}`, "shape");
    return zero;
  }
}

function described(node: YamlNode): string {
  if (node.kind !== "scalar") return node.kind === "map" ? "!!map" : "!!seq";
  return `!!${node.tag} \`${node.text.length > 10 ? `${node.text.slice(0, 7)}...` : node.text}\``;
}
