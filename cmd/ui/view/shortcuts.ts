/**
 * Keyboard shortcuts of the search screen. Letters work only outside text fields, and can be
 * disabled.
 */

import { hasTypedText, runSearch, toggleLive, zoomOut } from "../state/actions.ts";
import { dialog, openDialog, showContext } from "../state/dialog.ts";
import { findNext } from "../state/find.ts";
import type { Line } from "../state/line.ts";
import { notify } from "../state/notice.ts";
import { letterShortcuts } from "../state/preferences.ts";
import { ROW_HEIGHT } from "../state/row-heights.ts";
import {
  currentLine,
  goToNext,
  goToRow,
  navigationStartRow,
  toggleExpanded,
} from "../state/rows.ts";
import { isLive, isPaused } from "../state/search.ts";
import { copyLineLink, copyLink } from "../state/share.ts";
import type { View } from "../state/url-fragment.ts";
import { undoViewChange, view } from "../state/view.ts";
import type { Level } from "../text/level.ts";

const element = (id: string) => document.getElementById(id);
const move = (rows: number) => goToRow(navigationStartRow() + rows);
const pageRows = () => Math.max(1, Math.floor(element("lines")!.clientHeight / ROW_HEIGHT) - 1);

type KeyMap = Readonly<Record<string, () => unknown>>;

const GLOBAL_KEYS: KeyMap = {
  "/": () => element("query")?.focus(),
  t: () => element("time")?.focus(),
  f: () => element("find")?.focus(),
  r: runSearch,
  l: toggleLive,
  c: () => withCurrentLine(showContext),
  y: () => (currentLine.value ? copyLineLink(currentLine.value) : copyLink()),
  "?": () => openDialog("ShortcutsDialog"),
  Backspace: zoomOut,
};

/** These keys also move the focus to the line list. */
const NAVIGATION_KEYS: KeyMap = {
  j: () => move(1),
  k: () => move(-1),
  e: () => goToLevel("error", 1),
  E: () => goToLevel("error", -1),
  w: () => goToLevel("warn", 1),
  W: () => goToLevel("warn", -1),
  n: () => findNext(1),
  N: () => findNext(-1),
};

const LIST_KEYS: KeyMap = {
  ArrowDown: () => move(1),
  ArrowUp: () => move(-1),
  PageDown: () => move(pageRows()),
  PageUp: () => move(-pageRows()),
  Home: () => goToRow(0),
  End: () => goToRow(Infinity),
  Enter: () =>
    withCurrentLine((line) => {
      toggleExpanded(line);
      // Moving by zero rows keeps the current line in view.
      move(0);
    }),
};

export function installShortcuts(): void {
  document.addEventListener("keydown", (event) => {
    if (event.defaultPrevented || event.altKey) return;
    if (event.ctrlKey || event.metaKey) return handleUndo(event);
    const action =
      dialog.value || !element("query")
        ? undefined
        : findAction(event.key, event.target as HTMLElement);
    if (action === undefined) return;
    event.preventDefault();
    action();
    if (event.key in NAVIGATION_KEYS) element("lines")?.focus();
  });
}

/** The view in which the browser last undid typing, which it may also redo. */
let viewOfUndoneTyping: View | undefined;

/** The browser undoes typing. Once that has run, undo changes the address, so that everything follows. */
function handleUndo(event: KeyboardEvent): void {
  const key = event.key.toLowerCase();
  const isInOtherField = (event.target as Element).matches("dialog *, input:not([type=checkbox])");
  if (!["z", "y"].includes(key) || isInOtherField || !element("query")) return;
  const isRedo = key === "y" || event.shiftKey;
  if (hasTypedText()) viewOfUndoneTyping = view.value;
  else if (!isRedo || viewOfUndoneTyping !== view.value) {
    event.preventDefault();
    if (isRedo) history.forward();
    else undoViewChange();
  }
}

function findAction(key: string, target: HTMLElement): (() => unknown) | undefined {
  if (target.matches("input, textarea, select"))
    return key === "Escape" ? () => target.blur() : undefined;
  if (key === " " && isLive.value && !target.matches("button, summary"))
    return () => (isPaused.value = !isPaused.value);
  if (key.length === 1 && !letterShortcuts.value) return undefined;
  return (
    GLOBAL_KEYS[key] ?? NAVIGATION_KEYS[key] ?? (target.id === "lines" ? LIST_KEYS[key] : undefined)
  );
}

function withCurrentLine(action: (line: Line) => void): void {
  if (currentLine.value === undefined) notify("choose a line first, with j and k");
  else action(currentLine.value);
}

async function goToLevel(level: Level, step: 1 | -1): Promise<void> {
  if (!(await goToNext((line) => line.level === level, step)))
    notify(`no other ${level} among the loaded lines`);
}
