/**
 * Saves how far the log-shipping agent has read each source, so that a restart continues there.
 *
 * Offsets go into a positions file in promtail's format, so that users can switch between the two
 * programs. What that format cannot hold (file fingerprints, and which queued batches each server
 * has received) goes into `state.json` in the queue directory. The positions file is written first
 * and takes precedence, since promtail may have advanced it.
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
import { lockFolder } from "../../adapters/sqlite/folder-lock.ts";
import type { CommittedState } from "../../core/agent/committed-positions.ts";
import { asString } from "../../core/agent/config/values.ts";
import {
  formatUsedTimes,
  type Position,
  parsePositions,
  parseRotatedSource,
  parseUsedTimes,
  printPositions,
} from "../../core/agent/positions.ts";
import type { Item } from "../../core/config/value.ts";
import {
  formatVersionedJson,
  parseVersionedJson,
  UnknownVersion,
} from "../../core/lib/bytes/versioned-json.ts";
import { type Logger, NOOP_LOGGER } from "../../core/ports/logger.ts";
import { readTextFileSync } from "../platform/text-file.ts";
import { errorMessage } from "./sources/source.ts";

interface SavedState {
  /** For each client, the sequence number of the last queue record that it has sent. */
  readonly clients: Readonly<Record<string, number>>;
  /** The position of each source. The mark is extra data, such as a file's fingerprint. */
  readonly sources: Readonly<
    Record<string, readonly [offset: string, mark: string, usedTimes?: string]>
  >;
  /** Sources omitted from the positions file because their file was renamed and not recreated. */
  readonly gone: readonly string[];
}

export interface PositionsLocation {
  readonly file: string;
  /** The queue's folder. */
  readonly folder: string;
  /** Whether an invalid positions file is treated as empty. */
  readonly ignoresInvalid: boolean;
}

export function getPositionsLocation(settings: Item): PositionsLocation {
  const file = asString(settings["positions.filename"]);
  const folder = asString(settings["wal.dir"])
    ? join(asString(settings["wal.dir"]), "lokits")
    : `${file}.queue`;
  return { file, folder, ignoresInvalid: settings["positions.ignore_invalid_yaml"] === true };
}

/**
 * Creates and locks the queue directory, and returns the function that unlocks it. Throws if
 * another agent holds the lock or the directory cannot be created.
 */
export function lockPositions({ folder }: PositionsLocation): () => void {
  try {
    mkdirSync(dirname(folder), { recursive: true });
    // The queue may hold lines of logs with restricted permissions.
    mkdirSync(folder, { recursive: true, mode: 0o700 });
  } catch (error) {
    // A full disk must not keep the agent from starting.
    if ((error as NodeJS.ErrnoException).code !== "ENOSPC")
      throw new Error(
        `the queue needs a folder (positions.filename, wal.dir): ${errorMessage(error)}`,
      );
  }
  const lock = lockFolder(folder);
  if (lock === "taken")
    throw new Error(`another agent uses ${folder}: each needs a positions.filename of its own`);
  return lock === "none" ? () => {} : lock.release;
}

const EMPTY_STATE: SavedState = { clients: {}, sources: {}, gone: [] };

/** Throws if the positions file is invalid, unless `ignoresInvalid` is set. */
export function loadPositions(location: PositionsLocation, logger = NOOP_LOGGER): CommittedState {
  const { clients, sources, gone } = readState(join(location.folder, STATE_FILE), logger);
  const unlisted = new Set(gone);
  const offsets = readOffsets(location.file, location.ignoresInvalid);
  const positions = new Map<string, Position>();
  for (const [source, offset] of offsets) {
    const stored = sources[source];
    // A stored mark is valid only for the offset with which it was saved.
    const [, mark = "", usedTimes] = stored?.[0] === offset ? stored : [];
    positions.set(source, { offset, mark, ...parseUsedTimes(usedTimes) });
  }
  // Add the sources that only `state.json` lists: rotated files, and files that are gone.
  for (const [source, [offset, mark, usedTimes]] of Object.entries(sources))
    if (parseRotatedSource(source) !== undefined || (unlisted.has(source) && !offsets.has(source)))
      positions.set(source, { offset, mark, ...parseUsedTimes(usedTimes) });
  return { clients: new Map(Object.entries(clients)), positions };
}

/**
 * Writes both files. Sources in `gone` no longer exist; as in promtail, they are left out of the
 * positions file.
 */
export function savePositions(
  location: PositionsLocation,
  { clients, positions }: CommittedState,
  gone: ReadonlySet<string>,
): void {
  const listed = [...positions].filter(
    ([source]) => parseRotatedSource(source) === undefined && !gone.has(source),
  );
  const offsets = new Map(listed.map(([source, { offset }]) => [source, offset]));
  writeAtomically(location.file, printPositions(offsets));
  const sources = [...positions].map(([source, { offset, mark, usedTimes }]) => [
    source,
    usedTimes ? [offset, mark, formatUsedTimes(usedTimes)] : [offset, mark],
  ]);
  const saved: SavedState = {
    clients: Object.fromEntries(clients),
    sources: Object.fromEntries(sources) as SavedState["sources"],
    gone: [...gone],
  };
  writeAtomically(join(location.folder, STATE_FILE), formatVersionedJson({ ...saved }));
}

const STATE_FILE = "state.json";

/** Replaces a file through a temporary file and a rename. Only the owner can read the result. */
function writeAtomically(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  const temporary = `${path}.new`;
  const out = openSync(temporary, "w", 0o600);
  try {
    // The mode given to `openSync` does not apply if the temporary file already existed.
    fchmodSync(out, 0o600);
    writeFileSync(out, text);
    fsyncSync(out);
  } finally {
    closeSync(out);
  }
  renameSync(temporary, path);
}

function readState(path: string, logger: Logger): SavedState {
  if (!existsSync(path)) return EMPTY_STATE;
  try {
    return {
      ...EMPTY_STATE,
      ...(parseVersionedJson(readFileSync(path, "utf8")) as Partial<SavedState>),
    };
  } catch (error) {
    if (error instanceof UnknownVersion) throw new Error(`${path}: ${error.message}`);
    const text = "files are identified by name only, and queued batches are resent";
    logger.log("warn", text, { path, error: errorMessage(error) });
    return EMPTY_STATE;
  }
}

function readOffsets(path: string, ignoresInvalid: boolean): ReadonlyMap<string, string> {
  if (!existsSync(path)) return new Map();
  try {
    return parsePositions(readTextFileSync(path));
  } catch (error) {
    if (ignoresInvalid) return new Map();
    throw new Error(
      `invalid yaml positions file [${path}]: ${errorMessage(error)}; remove it or set positions.ignore_invalid_yaml: true, and files are read from their start`,
      { cause: error },
    );
  }
}
