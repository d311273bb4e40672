/**
 * Gives `node:sqlite`, which every runtime has, the interface of Bun's `Database` that Drizzle
 * expects. The module is loaded when a file is opened, because most commands open none.
 */
import type { DatabaseSync, SQLInputValue, StatementSync } from "node:sqlite";
import { SQLiteBunSession } from "drizzle-orm/bun-sqlite/session";
import { BaseSQLiteDatabase, SQLiteSyncDialect } from "drizzle-orm/sqlite-core";

type Value = SQLInputValue;

export interface Statement {
  all(...params: Value[]): unknown[];
  get(...params: Value[]): unknown;
  run(...params: Value[]): unknown;
  /** Returns rows as arrays. */
  values(...params: Value[]): unknown[][];
}

/**
 * Runs a function in a transaction. A plain call locks on the first write; `immediate` locks at the
 * start.
 */
export type Transaction = (() => void) & Record<"deferred" | "immediate" | "exclusive", () => void>;

export type DrizzleDatabase = BaseSQLiteDatabase<"sync", void>;

/** Opens or creates the file; its directory must exist. */
export function openSqlite(path: string): SqliteFile {
  const { DatabaseSync } = process.getBuiltinModule("node:sqlite");
  return new SqliteFile(withBunErrors(() => new DatabaseSync(path)));
}

/** Builds the Drizzle instance by hand, because Drizzle's factory imports `bun:sqlite`. */
export function createDrizzle(file: SqliteFile): DrizzleDatabase {
  const dialect = new SQLiteSyncDialect();
  // Both `undefined` arguments omit Drizzle's optional relational schema.
  const session = new SQLiteBunSession(file as never, dialect, undefined);
  return new BaseSQLiteDatabase("sync", dialect, session as never, undefined) as DrizzleDatabase;
}

/** Failures throw an error named SQLiteError with SQLite's error code. */
export class SqliteFile {
  readonly #file: DatabaseSync;

  constructor(file: DatabaseSync) {
    this.#file = file;
  }

  exec(sql: string): void {
    withBunErrors(() => this.#file.exec(sql));
  }

  query(sql: string): Statement {
    const statement = withBunErrors(() => this.#file.prepare(sql));
    let arrayStatement: StatementSync | undefined;
    const getArrayStatement = () => {
      arrayStatement ??= this.#file.prepare(sql);
      arrayStatement.setReturnArrays(true);
      return arrayStatement;
    };
    // Match Bun's results: Node's rows have no prototype and are copied, and a missing row is null.
    return {
      all: (...params) => withBunErrors(() => statement.all(...params)).map((row) => ({ ...row })),
      get: (...params) => {
        const row = withBunErrors(() => statement.get(...params));
        return row === undefined ? null : { ...row };
      },
      run: (...params) => withBunErrors(() => statement.run(...params)),
      values: (...params) =>
        withBunErrors(() => getArrayStatement().all(...params)) as unknown as unknown[][],
    };
  }

  prepare(sql: string): Statement {
    return this.query(sql);
  }

  transaction(work: () => void): Transaction {
    const withMode = (mode: string) => () => {
      this.exec(`BEGIN ${mode}`);
      try {
        work();
        this.exec("COMMIT");
      } catch (error) {
        // Some errors roll back by themselves.
        if (this.#file.isTransaction) this.exec("ROLLBACK");
        throw error;
      }
    };
    const deferred = withMode("DEFERRED");
    const others = { immediate: withMode("IMMEDIATE"), exclusive: withMode("EXCLUSIVE") };
    return Object.assign(() => deferred(), { deferred, ...others });
  }

  /** Releases the file immediately and invalidates its statements. */
  close(): void {
    if (this.#file.isOpen) this.#file.close();
  }
}

/** Deno reports only the message, so the code is derived from it. */
const CODES: readonly (readonly [words: string, code: string])[] = [
  ["database is locked", "SQLITE_BUSY"],
  ["file is not a database", "SQLITE_NOTADB"],
  ["database disk image is malformed", "SQLITE_CORRUPT"],
];

/** Converts `node:sqlite` errors to the form that Bun throws. */
function withBunErrors<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const code = CODES.find(([message]) => error.message.includes(message))?.[1] ?? "SQLITE_ERROR";
    throw Object.assign(new Error(error.message, { cause: error }), { name: "SQLiteError", code });
  }
}
