/** The WAL record of a push: its accepted rows as runs, and the streams of chunks that are new. */

import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { ByteWriter } from "../../lib/bytes/writer.ts";
import { RECORD } from "./layout.ts";
import { RunCursor } from "./runs.ts";

/** Says which stream the runs with a key belong to. */
export interface Declaration {
  readonly key: number;
  readonly stream: { readonly fingerprint: bigint; readonly labelText: string };
}

export interface RowsRecord {
  readonly kind: "rows";
  readonly tenant: string;
  readonly runs: Uint8Array;
  readonly declarations: readonly Declaration[];
}

/** Begins a record, whose runs the caller then appends. Returns the offset for `endRowsRecord`. */
export function beginRowsRecord(out: ByteWriter, tenant: string): number {
  out.u8(RECORD.rows);
  out.string(tenant);
  out.u32(0);
  return out.size;
}

export function endRowsRecord(
  out: ByteWriter,
  runsStart: number,
  declarations: Iterable<Declaration>,
): void {
  out.patch32(runsStart - 4, out.size - runsStart);
  for (const declaration of declarations) writeDeclaration(out, declaration);
}

/** The cursor is behind the type. Throws Corrupt. */
export function readRowsRecord(cursor: ByteCursor): RowsRecord {
  const tenant = cursor.string();
  const runs = cursor.take(cursor.u32());
  for (const run = new RunCursor(runs); run.next();)
    for (let row = 0; row < run.rows; row++) run.skipRow();
  return { kind: "rows", tenant, runs, declarations: readDeclarations(cursor) };
}

export function writeDeclaration(out: ByteWriter, { key, stream }: Declaration): void {
  out.size64(key);
  out.u64(stream.fingerprint);
  out.string(stream.labelText);
}

export function readDeclarations(cursor: ByteCursor): Declaration[] {
  const declarations: Declaration[] = [];
  while (cursor.remaining > 0) {
    const key = cursor.size64();
    declarations.push({ key, stream: { fingerprint: cursor.u64(), labelText: cursor.string() } });
  }
  return declarations;
}
