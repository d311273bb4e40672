/**
 * Where reading goes on after a restart: promtail's positions file, and beside it in the queue's folder what that has no
 * place for, which file an offset is of and how far each client is. The positions file is written first, so that offsets
 * that differ from ours were written by somebody else, and theirs count.
 */
import {
  closeSync,
  existsSync,
  fchmodSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { lockFolder } from "../../../../adapters/sqlite/folder-lock.ts";
import { textOf } from "../../../../core/agent/config/raw.ts";
import type { DeliveredState } from "../../../../core/agent/delivered.ts";
import {
  type Position,
  parsePositions,
  printPositions,
  rotatedFrom,
} from "../../../../core/agent/positions.ts";
import { parseOwn, printOwn, UnknownVersion } from "../../../../core/bytes/own-json.ts";
import { decodeTextFile } from "../../../../core/config/decode-text-file.ts";
import type { Item } from "../../../../core/config/value.ts";
import { type Journal, SILENT } from "../../../../core/ports/journal.ts";
import { reasonOf } from "../sources/source.ts";

interface Saved {
  readonly clients: Readonly<Record<string, number>>;
  /** Offset and mark by source. */
  readonly sources: Readonly<Record<string, readonly [offset: string, mark: string]>>;
  /** Sources that are not in the positions file, since no file has that name now: what had it was renamed. */
  readonly gone: readonly string[];
}

export interface PositionsPlace {
  readonly file: string;
  /** The queue's folder. */
  readonly folder: string;
  readonly ignoresInvalid: boolean;
}

export function placeOf(settings: Item): PositionsPlace {
  const file = textOf(settings["positions.filename"]);
  const folder = textOf(settings["wal.dir"])
    ? join(textOf(settings["wal.dir"]), "lokits")
    : `${file}.queue`;
  return { file, folder, ignoresInvalid: settings["positions.ignore_invalid_yaml"] === true };
}

/** Throws when another agent has them, or they cannot be kept there. What it gives lets go of them. */
export function lockPositions({ folder }: PositionsPlace): () => void {
  try {
    mkdirSync(dirname(folder), { recursive: true });
    // The queue holds lines of logs that not everybody may read.
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC")
      throw new Error(`the queue needs a folder (positions.filename, wal.dir): ${reasonOf(error)}`);
  }
  const lock = lockFolder(folder);
  if (lock === "taken")
    throw new Error(`another agent uses ${folder}: each needs a positions.filename of its own`);
  return lock === "none" ? () => {} : lock.release;
}

const NOTHING: Saved = { clients: {}, sources: {}, gone: [] };

/** Throws when the positions file is there and is none, unless that is to be ignored. */
export function loadPositions(place: PositionsPlace, journal = SILENT): DeliveredState {
  const { clients, sources, gone } = readSaved(join(place.folder, STATE), journal);
  const unlisted = new Set(gone);
  const offsets = readOffsets(place.file, place.ignoresInvalid);
  const positions = new Map<string, Position>();
  for (const [source, offset] of offsets) {
    const own = sources[source];
    positions.set(source, { offset, mark: own?.[0] === offset ? own[1] : "" });
  }
  for (const [source, [offset, mark]] of Object.entries(sources))
    if (rotatedFrom(source) !== undefined || (unlisted.has(source) && !offsets.has(source)))
      positions.set(source, { offset, mark });
  return { clients: new Map(Object.entries(clients)), positions };
}

/** `gone` are sources that promtail would have forgotten. */
export function savePositions(
  place: PositionsPlace,
  { clients, positions }: DeliveredState,
  gone: ReadonlySet<string>,
): void {
  const own = [...positions].filter(
    ([source]) => rotatedFrom(source) === undefined && !gone.has(source),
  );
  const offsets = new Map(own.map(([source, { offset }]) => [source, offset]));
  write(place.file, printPositions(offsets));
  const sources = [...positions].map(([source, { offset, mark }]) => [source, [offset, mark]]);
  const saved: Saved = {
    clients: Object.fromEntries(clients),
    sources: Object.fromEntries(sources) as Saved["sources"],
    gone: [...gone],
  };
  write(join(place.folder, STATE), printOwn({ ...saved }));
}

const STATE = "state.json";

/** Whole or not at all, for its owner alone. */
function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  const fresh = `${path}.new`;
  const out = openSync(fresh, "w", 0o600);
  try {
    fchmodSync(out, 0o600);
    writeFileSync(out, text);
    fsyncSync(out);
  } finally {
    closeSync(out);
  }
  renameSync(fresh, path);
}

function readSaved(path: string, journal: Journal): Saved {
  if (!existsSync(path)) return NOTHING;
  try {
    return { ...NOTHING, ...(parseOwn(readFileSync(path, "utf8")) as Partial<Saved>) };
  } catch (error) {
    if (error instanceof UnknownVersion) throw new Error(`${path}: ${error.message}`);
    const text = "files are known by their names alone, and what is in the queue is sent again";
    journal.log("warn", text, { path, error: reasonOf(error) });
    return NOTHING;
  }
}

function readOffsets(path: string, ignoresInvalid: boolean): ReadonlyMap<string, string> {
  if (!existsSync(path)) return new Map();
  try {
    return parsePositions(decodeTextFile(path, readFileSync(path)));
  } catch (error) {
    if (ignoresInvalid) return new Map();
    throw new Error(
      `invalid yaml positions file [${path}]: ${reasonOf(error)}; remove it or set positions.ignore_invalid_yaml: true, and files are read from their start`,
      { cause: error },
    );
  }
}
