/** Compares queries in turn: fills in their variables, and decides which are not sent. */
import { type CompareOptions, type Comparison, compareQuery } from "./compare-query.ts";
import type { ComparedQuery } from "./compared-query.ts";
import { findValues } from "./find-values.ts";
import { DashboardVariables, MissingValue, type VariableSources } from "./variables.ts";

/** The comparison stops after this many failures in a row, because a server is down or overloaded. */
const MAX_CONSECUTIVE_FAILURES = 5;

export interface Outcome {
  readonly query: ComparedQuery;
  readonly comparison: Comparison;
  /** The comparison of the earlier query that this one repeats. */
  readonly original?: Comparison;
}

type RunOptions = CompareOptions & VariableSources & { readonly maxQueries: number };

export class ComparisonRun {
  readonly #options: RunOptions;
  readonly #sent = new Map<string, Comparison>();
  #queryCount = 0;
  #failures = 0;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  /** Never throws, so that a bad response or an odd dashboard fails one query. */
  async compare(query: ComparedQuery): Promise<Outcome> {
    if (query.failure !== undefined) return withoutResult(query, "failed", query.failure);
    const skipReason = query.skipReason ?? this.#getStopReason();
    if (skipReason !== undefined) return withoutResult(query, "skipped", skipReason);
    const sentBefore = this.#sent.size;
    const outcome = await this.#fillAndSend(query).catch((error: Error) =>
      withoutResult(query, "failed", error.message),
    );
    if (this.#sent.size > sentBefore) this.#queryCount++;
    const { status } = outcome.comparison;
    if (status !== "skipped") this.#failures = status === "failed" ? this.#failures + 1 : 0;
    return outcome;
  }

  #getStopReason(): string | undefined {
    const { maxQueries } = this.#options;
    if (this.#failures >= MAX_CONSECUTIVE_FAILURES)
      return `${this.#failures} queries in a row failed`;
    return this.#queryCount >= maxQueries ? `--max-queries is ${maxQueries}` : undefined;
  }

  /** Tries the values that Grafana would show first, and then those of a stream that has lines. */
  async #fillAndSend(query: ComparedQuery): Promise<Outcome> {
    if (query.variables === undefined) return await this.#send(query, query.text);
    const variables = new DashboardVariables(query.variables, this.#options);
    let first: Outcome;
    try {
      first = await this.#send(query, await variables.expand(query.text));
    } catch (error) {
      if (!(error instanceof MissingValue)) throw error;
      first = withoutResult(query, "skipped", error.message);
    }
    if (isConclusive(first)) return first;
    try {
      const values = await findValues(query.text, variables, this.#options.lookup);
      if (values.size === 0) return first;
      const second = await this.#send(query, await variables.withValues(values).expand(query.text));
      if (second.original === first.comparison) return first;
      const comparison = { ...second.comparison, variables: Object.fromEntries(values) };
      return { ...second, comparison };
    } catch (error) {
      if (error instanceof MissingValue) return first;
      throw error;
    }
  }

  async #send(query: ComparedQuery, text: string): Promise<Outcome> {
    const { isInstant, stepMs, limit, tenant, owner } = query;
    const key = JSON.stringify([text, isInstant, stepMs, limit, tenant, owner?.kind]);
    const original = this.#sent.get(key);
    if (original !== undefined) {
      const reason = `it repeats ${original.source}`;
      return { ...withoutResult({ ...query, text }, "skipped", reason), original };
    }
    const comparison = await compareQuery({ ...query, text }, this.#options);
    this.#sent.set(key, comparison);
    return { query, comparison };
  }
}

function isConclusive({ comparison, original = comparison }: Outcome): boolean {
  return original.status === "equal" ? original.entries !== 0 : original.status !== "skipped";
}

function withoutResult(
  query: ComparedQuery,
  status: "failed" | "skipped",
  reason: string,
): Outcome {
  return { query, comparison: { status, source: query.source, query: query.text, reason } };
}
