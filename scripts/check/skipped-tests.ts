/** Finds the skipped tests that CI does not accept. Without this, a missing server would only make a green run shorter. */

/** The beginnings of test names. Nothing that `.ci/run` can install is a reason to be here. */
export const ALLOWED = [
  // It runs in the pass on Node.
  "R2: it runs on Node",
  // They mount a file system, which a container may forbid.
  "a put on a full disk fails, keeps the old object and leaves no partial file",
  "objects can be read and removed on a full disk",
  "a full WAL disk rejects pushes and loses no acknowledged line",
  "a full disk under the bucket keeps lines in memory until they can be stored",
  "on a full disk, lines are sent from memory",
  // It needs an address other than loopback.
  "from another address the routes of operators are closed",
];

/** As Bun, Node and Deno print a skipped test. */
const SKIPPED = /^\(skip\) (.*?)(?: \[[\d.]+m?s\])?$|^\s*﹣ (.*)$|^\s*(.*) \.\.\. ignored\b/gm;

/** `count` is the runner's own total, so that a skip whose name is not found in its output is reported too. */
export function unexpectedSkips(output: string, count: number): string[] {
  const names = new Set(
    Array.from(output.matchAll(SKIPPED), ([, bun, node, deno]) => (bun ?? node ?? deno)!),
  );
  const unexpected = [...names].filter((name) => !ALLOWED.some((start) => name.startsWith(start)));
  return count > names.size ? [...unexpected, `${count - names.size} more`] : unexpected;
}
