/** Renders the text of a line with ANSI colours, highlights and links, never as markup. */
import { computed } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { highlightPattern } from "../state/find.ts";
import { ansiColours } from "../state/preferences.ts";
import { view, windowWidth } from "../state/view.ts";
import { ansiSpans } from "../text/ansi.ts";
import { escapeLines, truncate } from "../text/escape.ts";
import { formatBytes, pluralize } from "../text/format-number.ts";
import { Button } from "../view/controls.tsx";

/** The number of characters shown initially. Browsers take seconds to lay out very long lines. */
export const INITIAL_CHARACTERS = 2000;
/** The number of characters that each click adds; this much lays out quickly. */
const CHARACTERS_PER_CLICK = 100_000;
/** The approximate width of one character, used to estimate how much text fits into a row. */
const LETTER_PIXELS = 7.5;
const MIN_ROW_LENGTH = 160;
/** Matches an HTTP or HTTPS URL, without trailing punctuation. */
const LINK = /(https?:\/\/[\w.~:/?#@!$&*+,;=%-]*[\w/=])/;

/** A collapsed message wraps to this many rows, as lines.css also states. */
const PREVIEW_ROWS = 6;

/** The number of characters that are enough to fill a row of the list. */
export const charactersPerRow = computed(() =>
  view.value.isWrapped
    ? INITIAL_CHARACTERS
    : Math.max(MIN_ROW_LENGTH, Math.ceil(windowWidth.value / LETTER_PIXELS)),
);

export function LineText({ text, isOpen }: { text: string; isOpen: boolean }) {
  const [length, setLength] = useState(INITIAL_CHARACTERS);
  const lineBreakCount = useMemo(() => countLineBreaks(text), [text]);
  const prefix = truncate(text, isOpen ? length : getPreviewLength(text));
  const shown = isOpen ? prefix : prefix.split("\n", 1)[0]!;
  const hiddenLength = text.length - shown.length;
  // Collapsed lines have no links, since each would be a tab stop.
  const renderLinks = (piece: string) =>
    renderMatches(
      piece,
      isOpen ? LINK : undefined,
      (url) => (
        <a href={url} target="_blank" rel="noreferrer">
          {url}
        </a>
      ),
      renderHighlights,
    );
  return (
    <>
      {ansiColours.value && shown.includes("\x1b")
        ? ansiSpans(shown).map(({ text, classes }, index) => (
            <span key={index} class={classes}>
              {renderLinks(text)}
            </span>
          ))
        : renderLinks(shown)}
      {!isOpen &&
        (lineBreakCount > 0 ? (
          <em>+{pluralize(lineBreakCount, "line")}</em>
        ) : (
          prefix.length < text.length && "…"
        ))}
      {isOpen && hiddenLength > 0 && (
        <Button className="link" onClick={() => setLength(length + CHARACTERS_PER_CLICK)}>
          Show{" "}
          {hiddenLength > CHARACTERS_PER_CLICK
            ? `${formatBytes(CHARACTERS_PER_CLICK)} more of ${formatBytes(hiddenLength)}`
            : `all (${formatBytes(hiddenLength)} more)`}
        </Button>
      )}
    </>
  );
}

function getPreviewLength(text: string): number {
  const fittingLength = Math.min(INITIAL_CHARACTERS, PREVIEW_ROWS * charactersPerRow.value);
  // ANSI codes take no room on the screen, so more characters are needed to fill the rows.
  return text.slice(0, fittingLength).includes("\x1b") ? INITIAL_CHARACTERS : fittingLength;
}

/** Escapes the text and marks what the user searched for. */
export function renderHighlights(text: string): ComponentChildren {
  return renderMatches(
    text,
    highlightPattern.value,
    (hit) => <mark>{escapeLines(hit)}</mark>,
    escapeLines,
  );
}

type Renderer = (text: string) => ComponentChildren;

/**
 * Renders the matches of a pattern with one function and the text between them with another. The
 * pattern must be a single capture group.
 */
function renderMatches(
  text: string,
  pattern: RegExp | undefined,
  renderMatch: Renderer,
  renderOther: Renderer,
): ComponentChildren {
  if (!pattern) return renderOther(text);
  // split() puts the captured matches at the odd indexes.
  return text
    .split(pattern)
    .map((piece, index) => (index % 2 ? renderMatch(piece) : renderOther(piece)));
}

/** A trailing line break is not counted. */
export function countLineBreaks(text: string): number {
  let count = 0;
  let offset = text.indexOf("\n");
  while (offset >= 0 && offset < text.length - 1) {
    count++;
    offset = text.indexOf("\n", offset + 1);
  }
  return count;
}
