/**
 * Remembers the passes into which large scans were divided. A refusal comes from one source while
 * the others list all their streams in vain, so a repeated scan starts with its earlier passes. Any
 * division gives the same result.
 */

import { LRUCache } from "lru-cache";
import { printMatchers } from "../../../lib/labels/matcher.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { printExpr } from "../../../logql/syntax/print.ts";
import { nsToMs } from "../../../model/time.ts";
import type { Select } from "../../../ports/log-source.ts";

export interface PlannedPass {
  readonly index: number;
  readonly count: number;
  readonly permits: number;
}

/** What decides how many streams a scan lists. */
export interface ScanKey extends Pick<Select, "matchers" | "from" | "through"> {
  readonly kind: "aggregate" | "ordered" | "unordered" | "digest";
  /** Its filters may rule out streams before they are listed. */
  readonly consumer?: { readonly log: LogExpr } | undefined;
}

export interface PassPlans {
  get(scan: ScanKey): readonly PlannedPass[] | undefined;
  set(scan: ScanKey, passes: readonly PlannedPass[]): void;
}

const MAX_PLANS = 256;
const MAX_KEY_CHARS = 2000;
/** A longer plan is found again, which costs little beside its passes. */
const MAX_PLANNED_PASSES = 64;

export class PassPlanCache {
  readonly #plans = new LRUCache<string, readonly PlannedPass[]>({ max: MAX_PLANS });

  /** `scope` names the tenants, shards and label policy. */
  forScope(scope: string): PassPlans {
    const plans = this.#plans;
    return {
      get: (scan) => (plans.size === 0 ? undefined : plans.get(printKey(scope, scan))),
      set(scan, passes) {
        if (passes.length <= MAX_PLANNED_PASSES) plans.set(printKey(scope, scan), passes);
      },
    };
  }
}

/** A sliding range keeps its key for about its own length, and other ranges have other keys. */
function printKey(scope: string, { kind, matchers, from, through, consumer }: ScanKey): string {
  const periodMs = 2 ** Math.ceil(Math.log2(1 + nsToMs(through - from)));
  const period = Math.floor(nsToMs(through) / periodMs);
  const query = consumer ? printExpr(consumer.log) : printMatchers(matchers);
  return `${kind} ${periodMs} ${period} ${scope} ${query}`.slice(0, MAX_KEY_CHARS);
}
