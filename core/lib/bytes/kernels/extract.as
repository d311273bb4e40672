// The module of kernels that parse lines into dictionary columns. core/lib/bytes/extract-kernel.ts
// calls them, and describes how they work together.
export { readRegexp } from "./backtrack";
export { readJson, readLogfmt, readPattern } from "./parsers";
export { decolorize, deriveLines, internRanges, selectValues, useDerivedLines } from "./values";
export { ARGUMENT, CODES, DISTINCT, ENDS, MAX_ROWS, SHAPES } from "./window";
export { SLOTS, STARTS, TEXT, TEXT_BYTES, startWindow } from "./window";
