/**
 * Versions of the file of delete requests, as SQLite's `user_version`, and the way from each to the next.
 * A file that Loki made, and one of the first release, have none: 0.
 *
 * A step changes only what an earlier release does not miss, so that one can be gone back; where that
 * cannot be, `core/FORMATS.md` says so.
 */
import { UnknownVersion } from "../../core/lib/bytes/versioned-json.ts";
import type { SqliteFile } from "./file.ts";
import { SCHEMA } from "./tables.ts";

/** The statements that make version n + 1 of version n. */
const STEPS: readonly (readonly string[])[] = [SCHEMA];

/** The whole way in one transaction: a kill leaves the old version or the new one. Throws UnknownVersion. */
export function migrate(file: SqliteFile): void {
  const work = file.transaction(() => {
    const version = versionOf(file);
    for (const step of STEPS.slice(version)) for (const statement of step) file.exec(statement);
    file.exec(`PRAGMA user_version = ${STEPS.length}`);
  });
  // Fast path: nothing is written, so that a full disk is no matter.
  if (versionOf(file) !== STEPS.length) work.immediate();
}

function versionOf(file: SqliteFile): number {
  const { user_version: version } = file.query("PRAGMA user_version").get() as {
    user_version: number;
  };
  if (version <= STEPS.length) return version;
  throw new UnknownVersion(`it is of version ${version}, this release knows ${STEPS.length}`);
}
