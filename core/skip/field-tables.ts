/** The parts of a skip file that have what lines say, in columns: by names where they are JSON or logfmt, by position in a layout. */
import { ByteCursor } from "../bytes/cursor.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import { slotsCaptured } from "../logql/stages/pattern-slots.ts";
import type { FieldParser, Fields, PatternParser } from "../model/fields.ts";
import { slotName } from "../model/layout.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { Codecs } from "../ports/codecs.ts";
import type { FieldColumn } from "./field-column.ts";
import type { FieldsHead } from "./fields.ts";
import { isAnyOf, mayClash } from "./needed-names.ts";
import { type Packed, writePacked } from "./packed.ts";
import type { Slots } from "./slots.ts";
import { counted, memoryOfColumn, readColumn } from "./value-column.ts";

type Names = ReadonlySet<string> | "all";

/** What is known of all columns, and each by its name. */
export interface FieldTable<Head> {
  readonly head: Packed<Head>;
  readonly columns: ReadonlyMap<string, Packed<ValueColumn>>;
}

export async function writeFieldTable(
  out: ByteWriter,
  table: { head: Uint8Array; columns: readonly FieldColumn[] } | undefined,
  codecs: Codecs,
): Promise<void> {
  await writePacked(out, table?.head, codecs);
  out.uvarint(table?.columns.length ?? 0);
  for (const column of table?.columns ?? []) {
    out.string(column.name);
    await writePacked(out, column.encode(), codecs);
  }
}

export interface TableReading<Head> {
  readonly rows: number;
  decodeHead(bytes: Uint8Array, rows: number): Head;
  /** Takes the section that is next; `memoryOf` tells what it takes when it is unpacked. */
  section<T>(decode: (bytes: Uint8Array) => T, memoryOf?: (size: number) => number): Packed<T>;
}

/** Throws Corrupt. Undefined for one that is not there. */
export function readFieldTable<Head>(
  cursor: ByteCursor,
  { rows, decodeHead, section }: TableReading<Head>,
): FieldTable<Head> | undefined {
  const head = section((bytes) => decodeHead(bytes, rows));
  const columns = new Map<string, Packed<ValueColumn>>();
  const memoryOf = (size: number) => memoryOfColumn(size, rows);
  for (let left = counted(cursor); left > 0; left--) {
    const name = cursor.string();
    const decode = (bytes: Uint8Array) => readColumn(new ByteCursor(bytes), name, rows);
    columns.set(name, section(decode, memoryOf));
  }
  return head.size === 0 ? undefined : { head, columns };
}

/** About how many bytes of these columns are yet to be decoded. */
export function unreadOf(table: FieldTable<unknown> | undefined, names: Names): number {
  let bytes = 0;
  for (const name of names === "all" ? (table?.columns.keys() ?? []) : names)
    bytes += table?.columns.get(name)?.unread ?? 0;
  return bytes;
}

/** Undefined when the columns cannot stand for the labels of these names. */
export async function namedFields(
  table: FieldTable<FieldsHead>,
  { parser, names }: { parser: FieldParser; names: Names },
  codecs: Codecs,
): Promise<Fields | undefined> {
  const { missing, odd, parser: own } = await table.head.value(codecs);
  if (own !== parser || isAnyOf(missing, names)) return undefined;
  if (mayClash(new Set([...table.columns.keys(), ...missing]), names)) return undefined;
  const columns: ValueColumn[] = [];
  for (const [name, column] of table.columns) {
    if (names === "all" || names.has(name)) columns.push(await column.value(codecs));
  }
  return { form: parser, columns, odd };
}

/** The same for the captures of a pattern. */
export async function capturedFields(
  table: FieldTable<Slots>,
  { parser, names }: { parser: PatternParser; names: Names },
  codecs: Codecs,
): Promise<Fields | undefined> {
  const { layout, odd } = await table.head.value(codecs);
  const wanted = slotsCaptured(parser.pattern, layout, names)?.map(slotName);
  if (!wanted?.every((name) => table.columns.has(name))) return undefined;
  const columns: ValueColumn[] = [];
  for (const name of wanted) columns.push(await table.columns.get(name)!.value(codecs));
  return { form: layout, columns, odd };
}
