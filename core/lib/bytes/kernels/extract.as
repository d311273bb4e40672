// The module of kernels that parse lines into dictionary columns. core/lib/bytes/extract-kernel.ts
// calls them, and describes how they work together.
export { readRegexp } from "./backtrack";
export { readFields, readPattern } from "./parsers";
export { decolorize, deriveLines, internCells, markPresence, useDerivedLines } from "./values";
export { ARGUMENT, CODES, DISTINCT, ENDS, MAX_ROWS, OUTCOMES } from "./window";
export { STARTS, TEXT, TEXT_BYTES, clearColumn, startWindow } from "./window";
