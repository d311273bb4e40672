/** One test for alternatives: where many of them are plain texts, those are looked for together. */
import { AnyTest, ContainsTest, FoldedTest, type LineTest } from "./line-test.ts";
import { SeveralTest } from "./several-test.ts";

/** The runtime finds one text in a block some twenty times as fast as a loop of ours goes through it; it knows no case. */
const [EXACT_MIN, FOLDED_MIN] = [16, 2];

export function anyOf(tests: readonly LineTest[]): LineTest {
  const exact = tests.filter((test) => test instanceof ContainsTest);
  const folded = tests.filter((test) => test instanceof FoldedTest);
  const all = [
    ...(exact.length < EXACT_MIN ? exact : [new SeveralTest(exact)]),
    ...(folded.length < FOLDED_MIN ? folded : [new SeveralTest(folded)]),
    ...tests.filter((test) => !(test instanceof ContainsTest || test instanceof FoldedTest)),
  ];
  return all.length === 1 ? all[0]! : new AnyTest(all);
}
