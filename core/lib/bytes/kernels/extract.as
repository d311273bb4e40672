// The module of kernels that parse lines into dictionary columns. core/lib/bytes/extract-kernel.ts
// calls them, and describes how they work together.
export { readRegexp } from "./backtrack";
export { readFields, readPattern } from "./parsers";
export { decolorize, deriveLines, internCells, markPresence, translateCodes, useDerivedLines } from "./values";
export { ARGUMENT, CODES, DISTINCT, ENDS, HASH_TABLE, MAX_ROWS, OUTCOMES } from "./window";
export { STARTS, TEXT, clearColumn, placeLines, startWindow } from "./window";
