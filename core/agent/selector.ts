/** The selector of `match`: a log query of LogQL, asked line by line. */

import { rawBytes } from "../bytes/raw-text.ts";
import { labelsOf } from "../labels/labels.ts";
import { type CompiledMatcher, compileMatcher } from "../labels/matcher.ts";
import { compileLineFilter, type LineFilter } from "../logql/stages/line-filter.ts";
import { compilePipeline } from "../logql/stages/pipeline.ts";
import type { LogExpr } from "../logql/syntax/ast.ts";
import type { LineFilterStage } from "../logql/syntax/ast-stages.ts";
import { parseLineTest } from "../logql/syntax/parse.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Entry } from "./entry.ts";
import type { LabelSet } from "./label-set.ts";

export type Selects = (entry: Entry) => boolean;

/** Throws BadRequest when the text is no log query. */
export function compileSelector(text: string, search: ByteSearch): Selects {
  const query = parseLineTest(text);
  const matchers = query.matchers.map(compileMatcher);
  const isOne = labelTest(matchers);
  const filters = query.stages.filter((stage) => stage.kind === "line-filter");
  if (filters.length < query.stages.length) {
    const passes = pipelineTest(query, search);
    return (entry) => isOne(entry.labels) && passes(entry);
  }
  if (filters.length === 0) return (entry) => isOne(entry.labels);
  const tests = (filters as LineFilterStage[]).map((stage) => compileLineFilter(stage, search));
  return (entry) => isOne(entry.labels) && passesAll(tests, rawBytes(entry.line));
}

function passesAll(filters: readonly LineFilter[], text: Uint8Array): boolean {
  return filters.every(({ test, wanted }) => test.test(text, 0, text.length) === wanted);
}

/** Sets are few and lines many, so the answer for a set is kept. */
function labelTest(matchers: readonly CompiledMatcher[]): (labels: LabelSet) => boolean {
  const known = new WeakMap<LabelSet, boolean>();
  return (labels) => {
    let answer = known.get(labels);
    if (answer === undefined) {
      answer = matchers.every(({ name, test }) => test(labels.get(name) ?? ""));
      known.set(labels, answer);
    }
    return answer;
  };
}

/** For queries with parsers and filters of labels. */
function pipelineTest(query: LogExpr, search: ByteSearch): Selects {
  const pipeline = compilePipeline(query, { search });
  const streams = new WeakMap<LabelSet, ReturnType<typeof pipeline.forStream>>();
  return ({ labels, line, time }) => {
    let stream = streams.get(labels);
    if (stream === undefined) {
      stream = pipeline.forStream({ labels: labelsOf(labels.labels), fingerprint: 0n });
      streams.set(labels, stream);
    }
    const text = rawBytes(line);
    const [starts, ends] = [Uint32Array.of(0), Uint32Array.of(text.length)];
    const block = { rows: 1, times: BigInt64Array.of(time), text, starts, ends };
    return stream.run(block, { first: 0, end: 1 }).rows.length > 0;
  };
}
