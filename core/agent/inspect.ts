/**
 * Formats the output of `-dry-run` and `-inspect`: entries as they would be sent, and each stage's
 * changes.
 */
import { formatTime } from "../lib/go/time-layout.ts";
import { printLabels } from "../lib/labels/labels.ts";
import type { Entry } from "./entry.ts";
import type { Inspector } from "./pipeline.ts";

/** ANSI escape codes by style. */
export const COLOURS = { bold: 1, red: 31, green: 32, yellow: 33, blue: 34 } as const;

/** Styles text for the terminal, or returns it unchanged if colour is off. */
export type Paint = (colour: keyof typeof COLOURS, text: string) => string;

const GO_TIME_LAYOUT = "2006-01-02T15:04:05.999999999-0700";

export function printEntry({ time, labels, line, metadata }: Entry, paint: Paint): string {
  const suffix = metadata === undefined ? "" : `\t${paint("green", printLabels(metadata))}`;
  return `${paint("blue", formatTime(time, GO_TIME_LAYOUT))}\t${paint("yellow", labels.text)}\t${line}${suffix}\n`;
}

/** The fields of an entry as strings, under the names that promtail prints. */
type Snapshot = ReadonlyMap<string, string>;

/** Returns a pipeline observer that writes a diff of the entry after every stage. */
export function createInspector(write: (text: string) => void, paint: Paint): Inspector {
  const lastSnapshots = new WeakMap<Entry, Snapshot>();
  return {
    before: (_, entry) => void lastSnapshots.set(entry, takeSnapshot(entry)),
    after: (stage, entry) => {
      write(`[inspect: ${paint("bold", `${stage} stage`)}]: `);
      if (entry === undefined) return write(`${paint("red", "dropped")}\n`);
      const snapshot = takeSnapshot(entry);
      const changes = printChanges(lastSnapshots.get(entry) ?? snapshot, snapshot, paint);
      lastSnapshots.set(entry, snapshot);
      write(changes === "" ? "none\n" : `\n${changes}`);
    },
  };
}

function printChanges(before: Snapshot, after: Snapshot, paint: Paint): string {
  let text = "";
  for (const name of new Set([...after.keys(), ...before.keys()])) {
    const oldValue = before.get(name);
    const newValue = after.get(name);
    if (oldValue === newValue) continue;
    let colour: keyof typeof COLOURS = "yellow";
    if (oldValue === undefined) colour = "green";
    else if (newValue === undefined) colour = "red";
    text += `${paint(colour, `{stages.Entry}.${name}:`)}\n`;
    if (oldValue !== undefined) text += `\t${paint("red", `-: ${oldValue}`)}\n`;
    if (newValue !== undefined) text += `\t${paint("green", `+: ${newValue}`)}\n`;
  }
  return text;
}

function takeSnapshot(entry: Entry): Snapshot {
  const snapshot = new Map<string, string>();
  for (const [name, value] of Object.entries(entry.extractedStrings()))
    snapshot.set(`Extracted[${JSON.stringify(name)}]`, value);
  snapshot.set("Entry.Labels", entry.labels.text);
  snapshot.set("Entry.Entry.Timestamp", formatTime(entry.time, GO_TIME_LAYOUT));
  snapshot.set("Entry.Entry.Line", entry.line);
  if (entry.metadata) snapshot.set("Entry.Entry.StructuredMetadata", printLabels(entry.metadata));
  return snapshot;
}
