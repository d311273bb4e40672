/** Combines alternative line tests, searching for many literals in one pass. */
import { AnyTest, ContainsTest, FoldedTest, type LineTest } from "./line-predicates.ts";
import { MultiLiteralTest } from "./multi-literal.ts";

/**
 * The runtime's search for one string is about twenty times faster than our loop, but is
 * case-sensitive only.
 */
const EXACT_MIN = 16;
const FOLDED_MIN = 2;

export function anyOf(tests: readonly LineTest[]): LineTest {
  const exact = tests.filter((test) => test instanceof ContainsTest);
  const folded = tests.filter((test) => test instanceof FoldedTest);
  const all = [
    ...(exact.length < EXACT_MIN ? exact : [new MultiLiteralTest(exact)]),
    ...(folded.length < FOLDED_MIN ? folded : [new MultiLiteralTest(folded)]),
    ...tests.filter((test) => !(test instanceof ContainsTest || test instanceof FoldedTest)),
  ];
  return all.length === 1 ? all[0]! : new AnyTest(all);
}
