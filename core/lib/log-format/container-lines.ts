/** The wrappers in which container runtimes write a program's output to files. */

/** Matches CRI's prefix. The groups are the time, the stream, and `F` or, for a part, `P`. */
export const CRI_LINE =
  /^(\d{4}-\d\d-\d\dT[\d:.]{8,18}(?:Z|[+-]\d\d:\d\d)) (stdout|stderr) ([FP])(?: |$)/;

/**
 * Matches a line of Docker's json-file driver. The groups are what precedes the text, the text with
 * its JSON escapes, and the stream. A quote in the text is escaped, so the text cannot end early.
 */
export const DOCKER_LINE = /^(\{"log":")([^\n]*?)","stream":"(stdout|stderr)",/;

export function isContainerLine(line: string): boolean {
  return CRI_LINE.test(line) || DOCKER_LINE.test(line);
}
