// The module of SIMD kernels over text and columns. core/lib/bytes/scan-kernel.ts calls them.
export { equalCodes } from "./columns";
export { jsonLevel, jsonTime, leadingTime } from "./fields";
export { keywordLevel } from "./levels";
export { ARGUMENT, ENDS, RESULTS, ROWS_MAX, STARTS, TEXT, TEXT_MAX } from "./lines";
export { READ_BUFFER, READ_BUFFER_BYTES, splitLines } from "./lines";
export { searchLines, searchRows } from "./search";
