/** Opens the database of delete requests, and says what SQLite throws in our words. */
import { getTableColumns, getTableName } from "drizzle-orm";
import { Corrupt, Unavailable } from "../../core/model/errors.ts";
import { openSqlite, type SqliteFile, type Tables, tablesOf } from "./file.ts";
import { migrate } from "./migrations.ts";
import { cacheGen, parts, requests, shards } from "./tables.ts";

/** A writer that waits for another process's transaction gives up after this long. */
const BUSY_MS = 5000;

/** With our tables at their newest version. A commit is on disk when it returns. */
export function openDatabase(path: string): { file: SqliteFile; db: Tables } {
  return asking(() => {
    const file = openSqlite(path);
    try {
      file.exec(`PRAGMA busy_timeout = ${BUSY_MS}`);
      file.exec("PRAGMA journal_mode = WAL");
      file.exec("PRAGMA synchronous = FULL");
      migrate(file);
      proveTables(file);
      return { file, db: tablesOf(file) };
    } catch (error) {
      file.close();
      throw error;
    }
  });
}

/** SQLite takes the name of a column that is not there for a text, so the tables are held against ours. */
function proveTables(file: SqliteFile): void {
  for (const table of [requests, shards, cacheGen, parts]) {
    const rows = file.query("SELECT name FROM pragma_table_info(?)").all(getTableName(table));
    const there = new Set((rows as { name: string }[]).map(({ name }) => name));
    const lacking = Object.values(getTableColumns(table)).find(({ name }) => !there.has(name));
    if (lacking === undefined) continue;
    const what = `${getTableName(table)} has no ${lacking.name}`;
    throw new Corrupt(`the database of delete requests: ${what}`);
  }
}

/** Codes of a file that is no database, or a damaged one. */
const DAMAGE = new Set(["SQLITE_NOTADB", "SQLITE_CORRUPT"]);

/** What SQLite throws is the disk's or the world's failure, not ours and not the user's. */
export function asking<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Error) || error.name !== "SQLiteError") throw error;
    const message = `the database of delete requests: ${error.message}`;
    const isDamaged = "code" in error && DAMAGE.has(String(error.code));
    throw new (isDamaged ? Corrupt : Unavailable)(message, { cause: error });
  }
}
