/** Expands the Go templates in alert labels and annotations. */
import { GoError } from "../../lib/go/go-error.ts";
import { isShortCircuit } from "../../lib/template/function-table.ts";
import { define, type FunctionTable } from "../../lib/template/functions.ts";
import { TemplateBudget } from "../../lib/template/limits.ts";
import { parseTemplate } from "../../lib/template/parse.ts";
import { runTemplate, type Source } from "../../lib/template/run.ts";
import { createRegexCache } from "../../lib/template/template.ts";
import type { Value } from "../../lib/template/values.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import { msToNs } from "../../model/time.ts";
import { publicErrorMessage } from "../error-message.ts";
import type { Sample } from "../evaluation/queries.ts";
import { FUNCTIONS, labelMap, sampleValue } from "./functions.ts";

export interface ExpanderDeps {
  readonly alert: string;
  readonly timeMs: number;
  readonly externalLabels: Labels;
  readonly externalUrl: string;
  /** Called with the size of each result; may throw. */
  readonly charge?: ((size: number) => void) | undefined;
  query(text: string): Promise<readonly Sample[]>;
}

/** Template fields that Loki does not have. */
export type Extras = { readonly [name in "Lines" | "PageURL" | "GrafanaURL"]: string };

const NO_EXTRAS: Extras = { Lines: "", PageURL: "", GrafanaURL: "" };

const VARIABLE_PREAMBLE =
  "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}{{$externalURL := .ExternalURL}}{{$value := .Value}}";

/** Limits per rule evaluation on distinct queries and on output characters. */
const MAX_QUERIES = 200;
const MAX_OUTPUT_CHARS = 16_000_000;

const regex = createRegexCache();

/**
 * Checks a template's syntax and throws TemplateError if it is invalid. `$externalURL` is rejected
 * because Loki rejects it, and stored rules must stay readable by Loki.
 */
export function checkTemplate(alert: string, text: string): void {
  if (text.includes("{{"))
    parseSource(alert, VARIABLE_PREAMBLE.replace("$externalURL := ", "") + text);
}

function parseSource(alert: string, text: string): Source {
  const name = `__alert_${alert}`;
  const isFunctionDefined = (word: string) =>
    isShortCircuit(word) ||
    Object.hasOwn(FUNCTIONS, word) ||
    ["query", "externalURL", "pathPrefix"].includes(word);
  return { name, text, trees: parseTemplate(name, text, isFunctionDefined) };
}

/** Aborts a template to run a query. The message is the query text. */
class QueryNeeded extends Error {}

/**
 * Expands the templates of one rule evaluation. The template engine is synchronous and cannot wait
 * for a `query` call. Such a call aborts the template, which runs again once the result is cached.
 */
export class Expander {
  readonly #deps: ExpanderDeps;
  readonly #sources = new Map<string, Source>();
  readonly #queryResults = new Map<string, readonly Value[] | GoError>();
  readonly #functions: FunctionTable;
  #outputChars = 0;

  constructor(deps: ExpanderDeps) {
    this.#deps = deps;
    this.#functions = {
      query: define(["string"], ([text]) => this.#getQueryResult(text)),
      externalURL: define([], () => deps.externalUrl),
      // The regex removes the scheme, host, query and fragment, leaving the path.
      pathPrefix: define([], () => deps.externalUrl.replace(/^\w+:\/\/[^/]*|[?#].*/g, "")),
    };
  }

  /** A failed template yields its error text, so that the alert is still sent. */
  async expand(templates: Labels, sample: Sample, extras = NO_EXTRAS): Promise<Labels> {
    const { externalLabels, externalUrl } = this.#deps;
    const data = {
      ...sampleValue(sample),
      ...extras,
      ExternalLabels: labelMap(externalLabels),
      ExternalURL: externalUrl,
    };
    const expanded: Label[] = [];
    for (const [name, text] of templates) {
      const value = text.includes("{{") ? await this.#expandText(text, data) : text;
      this.#deps.charge?.(name.length + value.length);
      expanded.push([name, value]);
    }
    return expanded;
  }

  async #expandText(text: string, data: Value): Promise<string> {
    for (;;) {
      try {
        return this.#run(text, data);
      } catch (error) {
        if (error instanceof BadRequest) {
          return `<error expanding template: error executing template __alert_${this.#deps.alert}: ${error.message}>`;
        }
        if (!(error instanceof QueryNeeded)) throw error;
        const result = await this.#deps.query(error.message).then(
          (samples) => samples.map(sampleValue),
          (failure) => new GoError(publicErrorMessage(failure)),
        );
        this.#queryResults.set(error.message, result);
      }
    }
  }

  #run(text: string, data: Value): string {
    if (this.#outputChars > MAX_OUTPUT_CHARS)
      throw new GoError(
        `the templates of one rule may produce at most ${MAX_OUTPUT_CHARS} characters`,
      );
    const source =
      this.#sources.get(text) ?? parseSource(this.#deps.alert, VARIABLE_PREAMBLE + text);
    this.#sources.set(text, source);
    const timeNs = msToNs(this.#deps.timeMs);
    const find = (name: string) => this.#functions[name] ?? FUNCTIONS[name];
    const output = runTemplate(source, data, {
      // The engine is shared with `line_format` and expects a log line, which an alert does not
      // have.
      row: { line: "", timeNs },
      now: () => timeNs,
      regex,
      budget: new TemplateBudget(),
      find,
    });
    this.#outputChars += output.length;
    return output;
  }

  #getQueryResult(query: string): Value {
    const result = this.#queryResults.get(query);
    if (result instanceof GoError) throw result;
    if (result !== undefined) return result;
    if (this.#queryResults.size < MAX_QUERIES) throw new QueryNeeded(query);
    throw new GoError(`the templates of one rule may run at most ${MAX_QUERIES} different queries`);
  }
}
