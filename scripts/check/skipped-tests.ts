/**
 * Finds tests that were skipped unexpectedly. Without this check, CI would still pass when a tool
 * that tests need is missing.
 */

/**
 * Title prefixes of the tests that may be skipped. Do not add a test whose requirements `.ci/run`
 * could install.
 */
export const ALLOWED_SKIPS = [
  // This test is skipped on Bun but runs on Node.
  "R2: it runs on Node",
  // These tests mount a file system, which a container may forbid.
  "a put on a full disk fails, keeps the old object and leaves no partial file",
  "objects can be read and removed on a full disk",
  "a full WAL disk rejects pushes and loses no acknowledged line",
  "a full disk under the bucket keeps lines in memory until they can be stored",
  "on a full disk, lines are sent from memory",
  "in pods: ",
  "on a private host: ",
  // This test needs a non-loopback address.
  "from another address the routes of operators are closed",
];

/** Matches a skipped test in the output of Bun, Node or Deno. */
const SKIPPED = /^\(skip\) (.*?)(?: \[[\d.]+m?s\])?$|^\s*﹣ (.*)$|^\s*(.*) \.\.\. ignored\b/gm;

/**
 * Returns the skipped tests that are not allowed. `count` is the runner's total of skips, which
 * reveals any whose names were not found in the output.
 */
export function unexpectedSkips(output: string, count: number): string[] {
  const names = new Set(
    Array.from(output.matchAll(SKIPPED), ([, bun, node, deno]) => (bun ?? node ?? deno)!),
  );
  const unexpected = [...names].filter(
    (name) => !ALLOWED_SKIPS.some((start) => name.startsWith(start)),
  );
  return count > names.size ? [...unexpected, `${count - names.size} more`] : unexpected;
}
