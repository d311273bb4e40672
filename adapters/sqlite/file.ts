/**
 * One SQLite file, by the module that the runtime has: Bun's own, which is quicker, or the one that Node and Deno share.
 * Both are asked for by name when a file is opened, since neither can be imported everywhere.
 */
import type { SQLInputValue, StatementSync } from "node:sqlite";
import { SQLiteBunSession } from "drizzle-orm/bun-sqlite/session";
import { BaseSQLiteDatabase, SQLiteSyncDialect } from "drizzle-orm/sqlite-core";

type Value = SQLInputValue;

export interface Statement {
  all(...params: Value[]): unknown[];
  get(...params: Value[]): unknown;
  run(...params: Value[]): unknown;
  /** Rows without names. */
  values(...params: Value[]): unknown[][];
}

/** A piece of work as one transaction: calling it begins one that locks once it writes, `immediate` one that locks at once. */
export type Transaction = (() => void) & Record<"deferred" | "immediate" | "exclusive", () => void>;

/** What Bun's `Database` is to us. What fails is an error with the name SQLiteError and SQLite's own code. */
export interface SqliteFile {
  exec(sql: string): void;
  query(sql: string): Statement;
  prepare(sql: string): Statement;
  transaction(work: () => void): Transaction;
  /** Lets go of the file at once. Its statements are void. */
  close(): void;
}

export type Tables = BaseSQLiteDatabase<"sync", void>;

/** Opens the file or makes it; its folder must be there. */
export function openSqlite(path: string): SqliteFile {
  const own = builtin("bun:sqlite");
  if (own !== undefined) {
    const file = new own.Database(path, { create: true });
    const close = file.close.bind(file, true);
    // Without `true` Bun keeps the file open until the last of drizzle's statements is collected as garbage.
    return Object.assign(file, { close }) as unknown as SqliteFile;
  }
  const shared = builtin("node:sqlite");
  if (shared === undefined)
    throw new Error("this runtime has no SQLite: it takes Bun, Deno or Node 22.15");
  return new SharedFile(told(() => new shared.DatabaseSync(path)));
}

/** Drizzle over a file. Its own way to one imports `bun:sqlite`. */
export function tablesOf(file: SqliteFile): Tables {
  const dialect = new SQLiteSyncDialect();
  const session = new SQLiteBunSession(file as never, dialect, undefined);
  return new BaseSQLiteDatabase("sync", dialect, session as never, undefined) as Tables;
}

interface Builtins {
  "bun:sqlite": typeof import("bun:sqlite");
  "node:sqlite": typeof import("node:sqlite");
}

function builtin<Name extends keyof Builtins>(name: Name): Builtins[Name] | undefined {
  return process.getBuiltinModule?.(name) as Builtins[Name] | undefined;
}

class SharedFile implements SqliteFile {
  readonly #file: InstanceType<Builtins["node:sqlite"]["DatabaseSync"]>;

  constructor(file: InstanceType<Builtins["node:sqlite"]["DatabaseSync"]>) {
    this.#file = file;
  }

  exec(sql: string): void {
    told(() => this.#file.exec(sql));
  }

  query(sql: string): Statement {
    const named = told(() => this.#file.prepare(sql));
    let plain: StatementSync | undefined;
    const withoutNames = () => {
      plain ??= this.#file.prepare(sql);
      plain.setReturnArrays(true);
      return plain;
    };
    return {
      all: (...params) => told(() => named.all(...params)).map((row) => ({ ...row })),
      get: (...params) => {
        const row = told(() => named.get(...params));
        return row === undefined ? null : { ...row };
      },
      run: (...params) => told(() => named.run(...params)),
      values: (...params) => told(() => withoutNames().all(...params)) as unknown as unknown[][],
    };
  }

  prepare(sql: string): Statement {
    return this.query(sql);
  }

  transaction(work: () => void): Transaction {
    const begun = (how: string) => () => {
      this.exec(`BEGIN ${how}`);
      try {
        work();
        this.exec("COMMIT");
      } catch (error) {
        if (this.#file.isTransaction !== false) this.exec("ROLLBACK");
        throw error;
      }
    };
    const deferred = begun("DEFERRED");
    const others = { immediate: begun("IMMEDIATE"), exclusive: begun("EXCLUSIVE") };
    return Object.assign(() => deferred(), { deferred, ...others });
  }

  close(): void {
    this.#file.close();
  }
}

/** Deno tells only the words. */
const CODES: readonly (readonly [words: string, code: string])[] = [
  ["database is locked", "SQLITE_BUSY"],
  ["file is not a database", "SQLITE_NOTADB"],
  ["database disk image is malformed", "SQLITE_CORRUPT"],
];

/** Makes of what `node:sqlite` throws the error that Bun's throws. */
function told<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const code = CODES.find(([words]) => error.message.includes(words))?.[1] ?? "SQLITE_ERROR";
    throw Object.assign(new Error(error.message, { cause: error }), { name: "SQLiteError", code });
  }
}
