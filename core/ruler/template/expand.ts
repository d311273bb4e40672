/**
 * Labels and annotations of alerts are Go templates. The engine does not wait, so a template that calls `query` is left
 * at that call, and run again once the answer is there.
 */
import { GoError } from "../../golang/go-error.ts";
import { isShortCircuit } from "../../golang/template/funcs.ts";
import { define, type FunctionTable } from "../../golang/template/functions.ts";
import { TemplateEffort } from "../../golang/template/limits.ts";
import { parseTemplate } from "../../golang/template/parse.ts";
import { runTemplate, type Source } from "../../golang/template/run.ts";
import { regexCache } from "../../golang/template/template.ts";
import type { Value } from "../../golang/template/values.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { nsOf } from "../../model/time.ts";
import type { Sample } from "../evaluation/queries.ts";
import { reasonOf } from "../reason.ts";
import { FUNCTIONS, labelMap, sampleValue } from "./functions.ts";

export interface ExpanderParts {
  readonly alert: string;
  readonly timeMs: number;
  readonly externalLabels: Labels;
  readonly externalUrl: string;
  /** Told the size of each result; may throw. */
  readonly charge?: ((size: number) => void) | undefined;
  query(text: string): Promise<readonly Sample[]>;
}

/** What templates know here and not in Loki. */
export type Extras = { readonly [name in "Lines" | "PageURL" | "GrafanaURL"]: string };

const NO_EXTRAS: Extras = { Lines: "", PageURL: "", GrafanaURL: "" };

const VARIABLES =
  "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}";

/** Of one evaluation of a rule: different queries, and characters that its templates make. */
const QUERIES_MAX = 200;
const TEXT_MAX = 16_000_000;

const regex = regexCache();

/** Throws TemplateError. Loki refuses the variable `$externalURL`, and a rule that is stored here may be read by Loki. */
export function checkTemplate(alert: string, text: string): void {
  if (text.includes("{{")) sourceOf(alert, VARIABLES.replace("$externalURL := ", "") + text);
}

function sourceOf(alert: string, text: string): Source {
  const name = `__alert_${alert}`;
  const has = (word: string) =>
    isShortCircuit(word) ||
    Object.hasOwn(FUNCTIONS, word) ||
    ["query", "externalURL", "pathPrefix"].includes(word);
  return { name, text, trees: parseTemplate(name, text, has) };
}

/** Its message is the query. */
class AnswerWanted extends Error {}

/** The templates of one rule at one moment. */
export class Expander {
  readonly #parts: ExpanderParts;
  readonly #sources = new Map<string, Source>();
  readonly #answers = new Map<string, readonly Value[] | GoError>();
  readonly #own: FunctionTable;
  #made = 0;

  constructor(parts: ExpanderParts) {
    this.#parts = parts;
    this.#own = {
      query: define(["string"], ([text]) => this.#answer(text)),
      externalURL: define([], () => parts.externalUrl),
      pathPrefix: define([], () => parts.externalUrl.replace(/^\w+:\/\/[^/]*|[?#].*/g, "")),
    };
  }

  /** A template that fails gives the text of its error: the alert goes out all the same. */
  async expand(templates: Labels, sample: Sample, extras = NO_EXTRAS): Promise<Labels> {
    const { externalLabels, externalUrl } = this.#parts;
    const data = {
      ...sampleValue(sample),
      ...extras,
      ExternalLabels: labelMap(externalLabels),
      ExternalURL: externalUrl,
    };
    const expanded: Label[] = [];
    for (const [name, text] of templates) {
      const value = text.includes("{{") ? await this.#text(text, data) : text;
      this.#parts.charge?.(name.length + value.length);
      expanded.push([name, value]);
    }
    return expanded;
  }

  async #text(text: string, data: Value): Promise<string> {
    for (;;) {
      try {
        return this.#run(text, data);
      } catch (error) {
        if (error instanceof BadRequest) {
          return `<error expanding template: error executing template __alert_${this.#parts.alert}: ${error.message}>`;
        }
        if (!(error instanceof AnswerWanted)) throw error;
        const answer = await this.#parts.query(error.message).then(
          (samples) => samples.map(sampleValue),
          (failure) => new GoError(reasonOf(failure)),
        );
        this.#answers.set(error.message, answer);
      }
    }
  }

  #run(text: string, data: Value): string {
    if (this.#made > TEXT_MAX)
      throw new GoError(`the templates of one rule may make ${TEXT_MAX} characters`);
    const source = this.#sources.get(text) ?? sourceOf(this.#parts.alert, VARIABLES + text);
    this.#sources.set(text, source);
    const timeNs = nsOf(this.#parts.timeMs);
    const find = (name: string) => this.#own[name] ?? FUNCTIONS[name];
    const made = runTemplate(source, data, {
      row: { line: "", timeNs },
      now: () => timeNs,
      regex,
      effort: new TemplateEffort(),
      find,
    });
    this.#made += made.length;
    return made;
  }

  #answer(query: string): Value {
    const answer = this.#answers.get(query);
    if (answer instanceof GoError) throw answer;
    if (answer !== undefined) return answer;
    if (this.#answers.size < QUERIES_MAX) throw new AnswerWanted(query);
    throw new GoError(`the templates of one rule may ask ${QUERIES_MAX} different queries`);
  }
}
