/** Opens and migrates the SQLite database of delete requests, and translates SQLite errors. */
import { getTableColumns, getTableName } from "drizzle-orm";
import { UnknownVersion } from "../../core/lib/bytes/versioned-json.ts";
import { Corrupt, Unavailable } from "../../core/model/errors.ts";
import { createDrizzle, type DrizzleDatabase, openSqlite, type SqliteFile } from "./driver.ts";
import { cacheGen, parts, requests, SCHEMA, shards } from "./tables.ts";

/** How long a writer waits for another process's transaction. */
const BUSY_TIMEOUT_MS = 5000;

/** Opens and migrates the database. Commits are synced to disk before they return. */
export function openDatabase(path: string): { file: SqliteFile; db: DrizzleDatabase } {
  return translateErrors(() => {
    const file = openSqlite(path);
    try {
      file.exec(`PRAGMA busy_timeout = ${BUSY_TIMEOUT_MS}`);
      file.exec("PRAGMA journal_mode = WAL");
      file.exec("PRAGMA synchronous = FULL");
      migrate(file);
      verifyColumns(file);
      return { file, db: createDrizzle(file) };
    } catch (error) {
      file.close();
      throw error;
    }
  });
}

/**
 * Checks that every column exists, because SQLite treats an unknown quoted column name as a string
 * literal.
 */
function verifyColumns(file: SqliteFile): void {
  for (const table of [requests, shards, cacheGen, parts]) {
    const rows = file.query("SELECT name FROM pragma_table_info(?)").all(getTableName(table));
    const existing = new Set((rows as { name: string }[]).map(({ name }) => name));
    const missing = Object.values(getTableColumns(table)).find(({ name }) => !existing.has(name));
    if (missing === undefined) continue;
    const reason = `${getTableName(table)} has no ${missing.name}`;
    throw new Corrupt(`the database of delete requests: ${reason}`);
  }
}

const CORRUPTION_CODES = new Set(["SQLITE_NOTADB", "SQLITE_CORRUPT"]);

/** Rethrows SQLite errors as Corrupt or Unavailable: they are neither bugs nor user errors. */
export function translateErrors<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "SQLiteError") throw error;
    const message = `the database of delete requests: ${error.message}`;
    const isDamaged = "code" in error && CORRUPTION_CODES.has(String(error.code));
    throw new (isDamaged ? Corrupt : Unavailable)(message, { cause: error });
  }
}

// Schema migrations of the delete request database, tracked in `user_version`. A file without a
// version, such as Loki's, has version 0.
//
// The release before must be able to go on with the file, or `core/FORMATS.md` says how to go back.

/** Entry n migrates version n to version n + 1. */
const MIGRATIONS: readonly (readonly string[])[] = [SCHEMA];

/**
 * Runs all migrations in one transaction, so a crash leaves the old or the new version. Throws
 * UnknownVersion.
 */
function migrate(file: SqliteFile): void {
  const work = file.transaction(() => {
    // Read the version again under the lock, since another process may have just migrated the file.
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
  throw new UnknownVersion(
    `unsupported format version ${version}, this release supports ${MIGRATIONS.length}`,
  );
}
