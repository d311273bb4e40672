/**
 * Rules that read the same streams at the same moment are asked together. Those that differ only in their threshold
 * need one number; different numbers become one query, whose plan reads the lines once for all of them:
 *
 *   label_replace(A, "__rule__", "0", "", "") or label_replace(B, "__rule__", "1", "", "")
 *
 * What is refused together is asked one by one, so that limits and errors are each rule's own.
 */

import { Semaphore } from "../../concurrency/semaphore.ts";
import { labelValue } from "../../labels/labels.ts";
import type { CompareOp } from "../../logql/syntax/ast-stages.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Expression } from "../rules/expression.ts";
import {
  type AskQuery,
  instant,
  type Measure,
  measureAlone,
  type Sample,
  samplesOf,
} from "./queries.ts";

const MARK = "__rule__";
/** Groups that are due at one moment wake within this time. */
const GATHER_MS = 10;
const MEASURES_MAX = 16;
const APART_MS = 600_000;
/** Of one tenant, so that its rules do not fill the queue that all wait in. */
const SCANS_AT_ONCE = 4;

const HOLDS: Readonly<Record<CompareOp, (value: number, bound: number) => boolean>> = {
  ">": (value, bound) => value > bound,
  ">=": (value, bound) => value >= bound,
  "<": (value, bound) => value < bound,
  "<=": (value, bound) => value <= bound,
  "==": (value, bound) => value === bound,
  "!=": (value, bound) => value !== bound,
};

interface Waiting {
  readonly expression: Expression;
  readonly answer: (samples: readonly Sample[] | Promise<readonly Sample[]>) => void;
}

/** Who waits, by the text of their measure. */
type Scan = Map<string, Waiting[]>;

export class SharedScans {
  readonly #ask: AskQuery;
  readonly #alone: Measure;
  readonly #clock: Clock;
  readonly #scans = new Map<string, Scan>();
  readonly #turns = new Map<Tenant, Semaphore>();
  /** Until when rules stay out whose measure was refused: they would spoil it for the others again. */
  readonly #apartUntilMs = new WeakMap<Expression, number>();

  constructor(ask: AskQuery, clock: Clock) {
    this.#ask = ask;
    this.#alone = measureAlone(ask);
    this.#clock = clock;
  }

  measure(tenant: Tenant, expression: Expression, timeMs: number): Promise<readonly Sample[]> {
    const isApart = timeMs < (this.#apartUntilMs.get(expression) ?? 0);
    if (expression.scan === "" || expression.kind === "variants" || isApart) {
      return this.alone(tenant, expression, timeMs);
    }
    const key = `${tenant} ${timeMs} ${expression.scan}`;
    const scan: Scan = this.#scans.get(key) ?? new Map();
    if (scan.size === 0) {
      this.#scans.set(key, scan);
      void this.#run(key, tenant, timeMs);
    }
    const measure = expression.threshold?.measure ?? expression.text;
    const waiting = scan.get(measure) ?? [];
    scan.set(measure, waiting);
    return new Promise((answer) => waiting.push({ expression, answer }));
  }

  /** By a query of its own, with the text that the rule has. */
  alone(tenant: Tenant, expression: Expression, timeMs: number): Promise<readonly Sample[]> {
    return this.#inTurn(tenant, () => this.#alone(tenant, expression, timeMs));
  }

  async #run(key: string, tenant: Tenant, timeMs: number): Promise<void> {
    await this.#clock.sleep(GATHER_MS);
    const measures = [...this.#scans.get(key)!];
    this.#scans.delete(key);
    const [only, second] = measures.flatMap(([, waiting]) => waiting);
    if (second === undefined) return only!.answer(this.alone(tenant, only!.expression, timeMs));
    for (let at = 0; at < measures.length; at += MEASURES_MAX) {
      void this.#together(tenant, measures.slice(at, at + MEASURES_MAX), timeMs);
    }
  }

  async #together(
    tenant: Tenant,
    measures: readonly [string, Waiting[]][],
    timeMs: number,
  ): Promise<void> {
    const all = measures.flatMap(([, waiting]) => waiting);
    // A measure may end in a comment.
    const query = measures
      .map(([text], index) => `label_replace(${text}\n, "${MARK}", "${index}", "", "")`)
      .join(" or ");
    try {
      handOut(
        samplesOf(await this.#inTurn(tenant, () => this.#ask(tenant, instant(query, timeMs)))),
        measures,
      );
    } catch (error) {
      // A store that is away is no better for being asked by each.
      if (error instanceof Unavailable) for (const { answer } of all) answer(Promise.reject(error));
      else if (measures.length > 1)
        for (const measure of measures) void this.#together(tenant, [measure], timeMs);
      else {
        for (const { expression, answer } of all) {
          this.#apartUntilMs.set(expression, timeMs + APART_MS);
          answer(this.alone(tenant, expression, timeMs));
        }
      }
    }
  }

  #inTurn<T>(tenant: Tenant, work: () => Promise<T>): Promise<T> {
    const turns = this.#turns.get(tenant) ?? new Semaphore(SCANS_AT_ONCE);
    this.#turns.set(tenant, turns);
    return turns.through(work);
  }
}

function handOut(samples: readonly Sample[], measures: readonly [string, Waiting[]][]): void {
  const found = measures.map((): Sample[] => []);
  for (const { labels, value } of samples) {
    found[Number(labelValue(labels, MARK))]!.push({
      labels: labels.filter(([name]) => name !== MARK),
      value,
    });
  }
  measures.forEach(([, waiting], index) => {
    for (const {
      expression: { threshold },
      answer,
    } of waiting) {
      answer(
        found[index]!.filter(
          ({ value }) => threshold === undefined || HOLDS[threshold.op](value, threshold.value),
        ),
      );
    }
  });
}
