/**
 * Combines rules that read the same streams at the same timestamp into one query, so that the lines
 * are scanned once. A rule's "operand" is its expression without a trailing threshold: `A` in `A >
 * 5`. Each distinct operand is tagged with a label:
 *
 * label_replace(A, "__rule__", "0", "", "") or label_replace(B, "__rule__", "1", "", "")
 *
 * The result is split by that label, and each rule's threshold is applied afterwards. If the
 * combined query is rejected, the rules run separately, so that each gets its own limits and
 * errors.
 */

import { Semaphore } from "../../lib/concurrency/semaphore.ts";
import { labelValue } from "../../lib/labels/labels.ts";
import type { CompareOp } from "../../logql/syntax/ast-stages.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Expression } from "../rules/expression.ts";
import {
  createDirectEvaluator,
  type EvaluateExpression,
  instantQuery,
  type RunQuery,
  type Sample,
  toSamples,
} from "./queries.ts";

const RULE_LABEL = "__rule__";
/** How long to wait for other rules that are due at the same timestamp before running the query. */
const GATHER_MS = 10;
const MAX_OPERANDS_PER_QUERY = 16;
/** How long a rule runs separately after its operand was rejected. */
const ISOLATION_MS = 600_000;
/** A per-tenant limit, so that one tenant cannot fill the shared query queue. */
const SCAN_CONCURRENCY = 4;

const COMPARISONS: Readonly<Record<CompareOp, (value: number, bound: number) => boolean>> = {
  ">": (value, bound) => value > bound,
  ">=": (value, bound) => value >= bound,
  "<": (value, bound) => value < bound,
  "<=": (value, bound) => value <= bound,
  "==": (value, bound) => value === bound,
  "!=": (value, bound) => value !== bound,
};

interface Waiter {
  readonly expression: Expression;
  readonly resolve: (samples: readonly Sample[] | Promise<readonly Sample[]>) => void;
}

/** The waiting rules, keyed by the text of their operand. */
type Scan = Map<string, Waiter[]>;

export class SharedScans {
  readonly #runQuery: RunQuery;
  readonly #evaluateDirectly: EvaluateExpression;
  readonly #clock: Clock;
  readonly #scans = new Map<string, Scan>();
  readonly #semaphores = new Map<Tenant, Semaphore>();
  /**
   * A rule whose operand was rejected runs separately until this time, or it would fail the
   * combined query again.
   */
  readonly #isolatedUntilMs = new WeakMap<Expression, number>();

  constructor(runQuery: RunQuery, clock: Clock) {
    this.#runQuery = runQuery;
    this.#evaluateDirectly = createDirectEvaluator(runQuery);
    this.#clock = clock;
  }

  evaluate(tenant: Tenant, expression: Expression, timeMs: number): Promise<readonly Sample[]> {
    const isIsolated = timeMs < (this.#isolatedUntilMs.get(expression) ?? 0);
    // An empty scan key means that the expression has no range selector, so there is no scan to
    // share.
    if (expression.scanKey === "" || expression.kind === "variants" || isIsolated) {
      return this.evaluateSeparately(tenant, expression, timeMs);
    }
    const key = `${tenant} ${timeMs} ${expression.scanKey}`;
    const scan: Scan = this.#scans.get(key) ?? new Map();
    // The first rule to arrive schedules the scan.
    if (scan.size === 0) {
      this.#scans.set(key, scan);
      void this.#run(key, tenant, timeMs);
    }
    const operand = expression.threshold?.operand ?? expression.text;
    const waiting = scan.getOrInsertComputed(operand, () => []);
    return new Promise((resolve) => waiting.push({ expression, resolve }));
  }

  /** Runs the rule's original text as its own query. */
  evaluateSeparately(
    tenant: Tenant,
    expression: Expression,
    timeMs: number,
  ): Promise<readonly Sample[]> {
    return this.#withTenantLimit(tenant, () => this.#evaluateDirectly(tenant, expression, timeMs));
  }

  async #run(key: string, tenant: Tenant, timeMs: number): Promise<void> {
    await this.#clock.sleep(GATHER_MS);
    const operands = [...this.#scans.get(key)!];
    this.#scans.delete(key);
    const [first, second] = operands.flatMap(([, waiting]) => waiting);
    // A single rule has nothing to share.
    if (second === undefined)
      return first!.resolve(this.evaluateSeparately(tenant, first!.expression, timeMs));
    for (let start = 0; start < operands.length; start += MAX_OPERANDS_PER_QUERY) {
      void this.#runCombined(tenant, operands.slice(start, start + MAX_OPERANDS_PER_QUERY), timeMs);
    }
  }

  async #runCombined(
    tenant: Tenant,
    operands: readonly [string, Waiter[]][],
    timeMs: number,
  ): Promise<void> {
    const allWaiters = operands.flatMap(([, waiting]) => waiting);
    // The newline is needed because an operand may end in a comment.
    const query = operands
      .map(([text], index) => `label_replace(${text}\n, "${RULE_LABEL}", "${index}", "", "")`)
      .join(" or ");
    try {
      const request = instantQuery(query, timeMs);
      const result = await this.#withTenantLimit(tenant, () => this.#runQuery(tenant, request));
      distributeResults(toSamples(result), operands);
    } catch (error) {
      // Separate queries would not help if the store is unavailable.
      if (error instanceof Unavailable)
        for (const { resolve } of allWaiters) resolve(Promise.reject(error));
      else if (operands.length > 1)
        for (const operand of operands) void this.#runCombined(tenant, [operand], timeMs);
      else {
        for (const { expression, resolve } of allWaiters) {
          this.#isolatedUntilMs.set(expression, timeMs + ISOLATION_MS);
          resolve(this.evaluateSeparately(tenant, expression, timeMs));
        }
      }
    }
  }

  #withTenantLimit<T>(tenant: Tenant, work: () => Promise<T>): Promise<T> {
    const semaphore = this.#semaphores.getOrInsertComputed(
      tenant,
      () => new Semaphore(SCAN_CONCURRENCY),
    );
    return semaphore.run(work);
  }
}

function distributeResults(
  samples: readonly Sample[],
  operands: readonly [string, Waiter[]][],
): void {
  const results = operands.map((): Sample[] => []);
  for (const { labels, value } of samples) {
    results[Number(labelValue(labels, RULE_LABEL))]!.push({
      labels: labels.filter(([name]) => name !== RULE_LABEL),
      value,
    });
  }
  operands.forEach(([, waiting], index) => {
    for (const { expression, resolve } of waiting) {
      resolve(results[index]!.filter(({ value }) => passesThreshold(value, expression)));
    }
  });
}

function passesThreshold(value: number, { threshold }: Expression): boolean {
  return threshold === undefined || COMPARISONS[threshold.op](value, threshold.value);
}
