/**
 * Runs a fuzzer input through the parser, printer and engine. Any error other than BadRequest is a
 * crash, and so is a query that does not round-trip through the printer.
 */
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../../lib/labels/matcher.ts";
import { blockOf, streamOf } from "../../../logql/stages/testing/blocks.ts";
import type { Expr } from "../../../logql/syntax/ast.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { prettyExpr } from "../../../logql/syntax/pretty.ts";
import { printExpr } from "../../../logql/syntax/print.ts";
import type { StreamBlock } from "../../../model/block.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { BadRequest } from "../../../model/errors.ts";
import { newScanStats } from "../../../model/stats.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { Random } from "../../../sim/random.ts";
import { toBlockHandle } from "../../../storage/store/open-span.ts";
import type { QueryParams } from "../plan/params.ts";
import { SourceScanner } from "../scan/scanner.ts";
import { createStoppedClock, evaluate } from "./evaluate.ts";
import { generateFuzzText } from "./fuzz-text.ts";

export interface FuzzOutcome {
  readonly text: string;
  readonly kind: "answered" | "rejected by the parser" | "rejected at run time" | "crashed";
  readonly error?: unknown;
}

/** Generates and runs the input identified by `seed` and `index`. */
export async function runFuzzCase(seed: number, index: number): Promise<FuzzOutcome> {
  const text = generateFuzzText(seed, index);
  let parsed = false;
  try {
    const expr = parseQuery(text, { approxTopk: true });
    parsed = true;
    checkPrinting(expr);
    await evaluate(expr, generateParams(new Random(seed + index)), {
      scanner: SCANNER,
      clock: CLOCK,
      stats: newScanStats(),
      memory: unlimitedMemory(),
    });
    return { text, kind: "answered" };
  } catch (error) {
    if (!(error instanceof BadRequest)) return { text, kind: "crashed", error };
    return { text, kind: parsed ? "rejected at run time" : "rejected by the parser" };
  }
}

/** Checks that the expression round-trips through both the plain printer and the pretty printer. */
function checkPrinting(expr: Expr): void {
  const printed = printExpr(expr);
  for (const text of [printed, prettyExpr(expr)]) {
    let reprinted: string;
    try {
      reprinted = printExpr(parseQuery(text, { approxTopk: true }));
    } catch (cause) {
      throw new Error(`printed as ${text}, which is rejected`, { cause });
    }
    if (reprinted !== printed) throw new Error(`printed as ${printed}, then as ${reprinted}`);
  }
}

const EPOCH = 1_700_002_800_000_000_000n;
const CLOCK = createStoppedClock(EPOCH);
const LIMITS = {
  ...DEFAULT_LIMITS,
  maxQuerySeries: 100,
  maxQueryMemoryBytes: 1 << 20,
  enableMultiVariantQueries: true,
};

function generateParams(random: Random): QueryParams {
  const second = 1_000_000_000n;
  const start = EPOCH + BigInt(random.int(-5, 30)) * second;
  // 11,000 is the maximum number of steps that a query may have.
  const steps = random.chance(0.02) ? 11_000 : random.int(0, 12);
  const step = random.pick([1_000_000n, second, 7n * second, 3600n * second]);
  const instant = random.chance(0.4);
  return {
    start,
    end: instant ? start : start + BigInt(steps) * step,
    step,
    interval: random.pick([0n, 0n, second]),
    limit: random.pick([1, 3, 100]),
    direction: random.pick(["forward", "backward"]),
    instant,
    limits: LIMITS,
  };
}

/** Well-formed and malformed lines for every parser. */
const LINES: readonly (string | Uint8Array)[] = [
  'a=1 b="x y" level=error msg="it broke" dur=1.5s size=2KB ip=10.1.2.3 n=7',
  'a=2 b= level=info dur=oops size=-1 n=0x1F =x "q',
  '{"a":{"b":[1,{"b":2}],"c":null},"level":"warn","msg":"\\ud83d","n":1e400,"dur":"90ms"}',
  '{"_entry":"n=1 a=\\"2\\"","app":"z","trace":"9"}',
  '{"a":"Inf","n":"NaN","size":"1,5 MiB"} rest',
  '{"a":1',
  "",
  " \t",
  "\u001b[31merror\u001b[0m 10.1.2.3 ::1 fe80::1",
  "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!",
  "é😀 \u2028 \0 x",
  Uint8Array.of(0xff, 0xfe, 0x61, 0x3d, 0x31, 0x20, 0xc3, 0x28),
  "[1,2,[3]]",
  "x".repeat(3000),
  "k=v n=1 ".repeat(300),
];

/**
 * Two streams with two consecutive blocks each. Every block has all of `LINES`, one per second, and
 * the second stream is half a second behind the first.
 */
const BLOCKS: readonly StreamBlock[] = ["x", "y"].flatMap((app, stream) =>
  [0, 1].map((part) => ({
    stream: streamOf({ app, n: `${stream}`, level: "stream" }),
    block: blockOf(
      LINES.map((line, index) => ({
        line,
        time: EPOCH + BigInt(part * 2 * LINES.length + index * 2 + stream) * 500_000_000n,
        metadata: index % 4 === 0 ? createLabels({ trace: `t${index}`, a: "9" }) : [],
      })),
    ),
  })),
);

const SCANNER = new SourceScanner(SINGLE_TENANT, [
  {
    async streams({ matchers }) {
      const compiled = matchers.map(compileMatcher);
      return BLOCKS.filter(({ stream }) => matchesAll(compiled, stream.labels)).map(
        ({ stream, block }) => {
          const handle = toBlockHandle(block);
          return {
            stream,
            spans: [{ kind: "memory" as const, ...handle, open: async () => [handle] }],
          };
        },
      );
    },
  },
]);
