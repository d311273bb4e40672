/**
 * The loads of shapes.test.ts. Each "shape" is one
 * JSON push that is extreme in one respect, such as many streams, long lines or equal timestamps.
 * Doubling `size` roughly doubles the bytes of the push.
 */

type StringMap = Readonly<Record<string, string>>;

export interface LineOverrides {
  /** The line's timestamp, in nanoseconds after the workload's start time. */
  readonly offsetNs?: number;
  /** Labels in addition to `app`. */
  readonly labels?: StringMap;
  readonly line?: string;
  readonly metadata?: StringMap;
}

export interface Shape {
  /** Lines per unit of `size`, or a fixed count if the lines themselves grow. */
  readonly lines: number | { readonly fixed: number };
  /** If true, the push repeats the stream's labels for every line instead of grouping the lines. */
  readonly repeatsLabels?: boolean;
  /** Returns the ways in which line number `index` differs from the default logfmt line. */
  line(index: number, size: number): LineOverrides;
}

const LINES = 5000;
const INTERVAL_NS = 1_000_000;

/** Returns a unique, random-looking hex string. */
const hexId = (index: number) => (Math.imul(index + 1, 0x9e3779b1) >>> 0).toString(16);
/** Like `hexId`, but with letters only. */
const uniqueWord = (index: number) =>
  hexId(index).replace(/\d/g, (digit) => "ghijklmnop"[Number(digit)]!);
const generateList = <T>(count: number, createItem: (index: number) => T) =>
  Array.from({ length: count }, (_, index) => createItem(index));
const generateFields = (count: number, from = 0): StringMap =>
  Object.fromEntries(generateList(count, (key) => [`k${from + key}`, hexId(key)]));
const logfmt = (fields: StringMap) =>
  Object.entries(fields)
    .map((pair) => pair.join("="))
    .join(" ");
const traceMetadata = (index: number) => ({ trace_id: hexId(index) });
const podLabels = (index: number) => ({ pod: hexId(index) });

export const SHAPES: Readonly<Record<string, Shape>> = {
  plain: { lines: LINES, line: () => ({}) },
  traces: { lines: LINES, line: (index) => ({ metadata: traceMetadata(index) }) },
  streams: { lines: LINES / 10, line: (index) => ({ labels: podLabels(index) }) },
  "streams-with-traces": {
    lines: LINES,
    line: (index, size) => ({
      labels: podLabels(index % (250 * size)),
      metadata: traceMetadata(index),
    }),
  },
  "label-names": { lines: LINES / 10, line: (index) => ({ labels: generateFields(1, index) }) },
  "metadata-names": { lines: LINES, line: (index) => ({ metadata: generateFields(1, index) }) },
  "wide-metadata": {
    lines: { fixed: 500 },
    line: (_, size) => ({ metadata: generateFields(12 * size) }),
  },
  "json-keys": {
    lines: LINES,
    line: (index) => ({ line: JSON.stringify(generateFields(2, 2 * index)) }),
  },
  "logfmt-keys": {
    lines: LINES,
    line: (index) => ({ line: logfmt(generateFields(2, 2 * index)) }),
  },
  "wide-json": {
    lines: { fixed: 20 },
    line: (_, size) => ({ line: JSON.stringify(generateFields(1000 * size)) }),
  },
  "wide-logfmt": {
    lines: { fixed: 20 },
    line: (_, size) => ({ line: logfmt(generateFields(1000 * size)) }),
  },
  "deep-json": {
    lines: { fixed: 20 },
    line: (_, size) => ({ line: `${'{"a":'.repeat(500 * size)}1${"}".repeat(500 * size)}` }),
  },
  "long-lines": {
    lines: { fixed: 20 },
    line: (index, size) => ({
      line: generateList(2500 * size, (position) => uniqueWord(index + position)).join(" "),
    }),
  },
  "dissimilar-lines": {
    lines: LINES,
    line: (index) => ({
      line: generateList(6, (position) => uniqueWord(6 * index + position)).join(" "),
    }),
  },
  "empty-lines": { lines: 4 * LINES, line: () => ({ line: "" }) },
  "one-timestamp": { lines: LINES, line: () => ({ offsetNs: 0 }) },
  "one-timestamp-traces": {
    lines: LINES,
    line: (index) => ({ offsetNs: 0, line: "same", metadata: traceMetadata(index) }),
  },
  "one-timestamp-streams": {
    lines: LINES / 10,
    line: (index) => ({ offsetNs: 0, labels: podLabels(index) }),
  },
  repeats: { lines: LINES, line: (index) => ({ offsetNs: index % 2, line: "same" }) },
  backward: {
    lines: LINES,
    line: (index, size) => ({ offsetNs: (LINES * size - index) * INTERVAL_NS }),
  },
  shuffled: {
    lines: LINES,
    line: (index, size) => ({
      // Multiplying by the prime 7919 visits every position once, in a scrambled order.
      offsetNs: ((index * 7919) % (LINES * size)) * INTERVAL_NS,
      metadata: traceMetadata(index),
    }),
  },
  scattered: {
    lines: LINES,
    repeatsLabels: true,
    line: (index) => ({ metadata: traceMetadata(index) }),
  },
};

/** The body of one push, with its first line at `fromMs`. */
export function buildPushBody(shape: Shape, size: number, fromMs: number): string {
  const count = typeof shape.lines === "number" ? size * shape.lines : shape.lines.fixed;
  const streams = new Map<string, { stream: StringMap; values: unknown[] }>();
  for (let index = 0; index < count; index++) {
    const defaultLine = `level=info msg="order shipped" took=${index % 977}ms user=${hexId(index)}`;
    const {
      offsetNs = index * INTERVAL_NS,
      labels,
      line = defaultLine,
      metadata,
    } = shape.line(index, size);
    const key = shape.repeatsLabels ? `${index}` : JSON.stringify(labels ?? {});
    if (!streams.has(key)) streams.set(key, { stream: { app: "a", ...labels }, values: [] });
    const time = `${BigInt(fromMs) * 1_000_000n + BigInt(offsetNs)}`;
    streams.get(key)!.values.push(metadata === undefined ? [time, line] : [time, line, metadata]);
  }
  return JSON.stringify({ streams: [...streams.values()] });
}
