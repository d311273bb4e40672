/**
 * Schema migrations of the delete request database, tracked in `user_version`. Files from Loki and
 * from the first release have version 0.
 *
 * A migration must keep the file usable by earlier releases, to allow rollback. `core/FORMATS.md`
 * lists any exception.
 */
import { UnknownVersion } from "../../core/lib/bytes/versioned-json.ts";
import type { SqliteFile } from "./driver.ts";
import { SCHEMA } from "./tables.ts";

/** Entry n migrates version n to version n + 1. */
const MIGRATIONS: readonly (readonly string[])[] = [SCHEMA];

/**
 * Runs all migrations in one transaction, so a crash leaves the old or the new version. Throws
 * UnknownVersion.
 */
export function migrate(file: SqliteFile): void {
  const work = file.transaction(() => {
    const version = readVersion(file);
    for (const step of MIGRATIONS.slice(version))
      for (const statement of step) file.exec(statement);
    file.exec(`PRAGMA user_version = ${MIGRATIONS.length}`);
  });
  // An up-to-date file is not written to, so it opens on a full disk.
  if (readVersion(file) !== MIGRATIONS.length) work.immediate();
}

function readVersion(file: SqliteFile): number {
  const { user_version: version } = file.query("PRAGMA user_version").get() as {
    user_version: number;
  };
  if (version <= MIGRATIONS.length) return version;
  throw new UnknownVersion(`it is of version ${version}, this release knows ${MIGRATIONS.length}`);
}
