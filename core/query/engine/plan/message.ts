/**
 * Encodes and validates the messages with which a querier has an ingester compute part of a metric
 * query (aggregation pushdown). The querier sends a fragment of its plan, and the ingester returns
 * a partial result. Each message carries a version, since the two may run different releases.
 */

import { decodePlain, encodePlain } from "../../../lib/bytes/plain-data.ts";
import { BadRequest } from "../../../model/errors.ts";
import { NS_PER_MS } from "../../../model/time.ts";
import { MAX_STEPS } from "./params.ts";
import type { MetricFragment } from "./physical.ts";
import { MIN_GRID_PANES } from "./reusable-panes.ts";

/**
 * Change this whenever the structure or meaning of the syntax tree, `MetricFragment` or
 * `PartialResult` changes. Cluster members compare versions before they exchange a plan, and fall
 * back to Loki's RPCs on a mismatch.
 */
export const PLAN_VERSION = "plan/5";

/**
 * Size limits for a result, which must fit in one message, and for a plan. The querier runs
 * anything larger itself.
 */
export const MAX_PARTIAL_RESULT_BYTES = 64 << 20;
const MAX_FRAGMENT_BYTES = 4 << 20;
const MAX_LEAVES = 1024;
/**
 * Limits leaves (range aggregations) times steps. Each pair takes about 34 bytes before any line is
 * read.
 */
const MAX_LEAF_STEPS = 1 << 20;
/**
 * A range that is `MAX_STEPS` steps long has one more evaluation time than that. Aligning its start
 * and end to the step adds up to two more.
 */
const MAX_STEP_COUNT = MAX_STEPS + 3;

export function encodeMessage(body: object): Uint8Array {
  return encodePlain({ version: PLAN_VERSION, body });
}

export function decodeMessage<Body>(bytes: Uint8Array): Body {
  const { version, body } = (decodePlain(bytes) ?? {}) as { version?: unknown; body: Body };
  if (version !== PLAN_VERSION)
    throw new BadRequest(`the message has version ${version}, want ${PLAN_VERSION}`);
  return body;
}

/**
 * Decodes a plan fragment: its evaluation times (`steps`), its range aggregations (`leaves`) and
 * the pipelines that feed them (`scan.reads`). Throws BadRequest unless every number that sizes an
 * allocation or indexes an array is in range.
 */
export function decodeFragment(bytes: Uint8Array): MetricFragment {
  checkInteger("the size in bytes", bytes.length, 1, MAX_FRAGMENT_BYTES);
  const fragment = decodeMessage<MetricFragment | undefined>(bytes);
  if (!fragment?.steps || !isList(fragment.leaves) || !isList(fragment.scan?.reads))
    throw invalidPlan("it lacks steps, leaves or reads");
  const { scan, leaves, steps } = fragment;
  checkInteger("steps.count", steps.count, 1, MAX_STEP_COUNT);
  checkInteger("the number of leaves", leaves.length, 1, MAX_LEAVES);
  checkInteger("the number of steps of all leaves", leaves.length * steps.count, 1, MAX_LEAF_STEPS);
  checkInteger("the number of reads", scan.reads.length, 1, leaves.length);
  checkNanoseconds("steps.first", steps.first);
  checkNanoseconds("steps.step", steps.step, NS_PER_MS);
  for (const leaf of leaves) {
    checkNanoseconds("the range of a leaf", leaf?.range, 0n);
    checkNanoseconds("the offset of a leaf", leaf.offset);
    if (leaf.paneLength === undefined) continue;
    const minLength = 1n + leaf.range / (2n * MIN_GRID_PANES);
    checkNanoseconds("the pane length of a leaf", leaf.paneLength, minLength);
  }
  // A leaf may be used only once, because each use adds a copy of its series to the result.
  const unused = new Set(leaves.keys());
  for (const read of scan.reads) {
    if (!isList(read?.leaves) || !read.leaves.every((leaf) => unused.delete(leaf)))
      throw invalidPlan("a read has an unknown or repeated leaf");
  }
  return fragment;
}

/** Unlike `Array.isArray`, this does not narrow its argument's type to `any[]`. */
function isList(value: unknown): boolean {
  return Array.isArray(value);
}

function checkInteger(name: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw invalidPlan(`${name} is ${value}, want an integer from ${min} to ${max}`);
}

function checkNanoseconds(name: string, value: unknown, min = -(2n ** 63n)): void {
  if (typeof value === "bigint" && value >= min && value < 2n ** 63n) return;
  throw invalidPlan(`${name} is ${value}, want a 64-bit integer of at least ${min}`);
}

function invalidPlan(reason: string): BadRequest {
  return new BadRequest(`invalid plan message: ${reason}`);
}
