/**
 * Renders a log line for reading: its message, then its fields, then its blocks, which are
 * multi-line values such as stack traces.
 */

import { useMemo } from "preact/hooks";
import {
  type LineLayout,
  layoutLine,
  stripTimestamp,
} from "../../../core/analysis/logfile/line-layout.ts";
import { COLOUR_CODES } from "../../../core/analysis/patterns/pattern-regex.ts";
import { nameJoinedTrace } from "../../../core/analysis/patterns/trace-name.ts";
import type { Line } from "../state/line.ts";
import { MAX_PARSED_LENGTH } from "../state/line-fields.ts";
import { showsRawLines } from "../state/preferences.ts";
import { view } from "../state/view.ts";
import { abbreviate, truncate } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import {
  charactersPerRow,
  countLineBreaks,
  INITIAL_CHARACTERS,
  LineText,
  renderHighlights,
} from "./line-text.tsx";

const NEEDS_QUOTES = /^$|\s/;

/** A number with an optional unit, such as `250ms`. */
const QUANTITY = /^-?[\d.]+[a-zµ]{0,3}$/i;

interface LineContentProps {
  readonly line: Pick<Line, "text" | "level">;
  /**
   * "preview" fits a row of the list, and only counts the lines of blocks. "folded" shows
   * everything but the blocks, which the user can open.
   */
  readonly extent: "preview" | "folded" | "all";
}

export function LineContent({ line: { text, level }, extent }: LineContentProps) {
  const isRaw = showsRawLines.value || text.length > MAX_PARSED_LENGTH;
  const layout = useMemo(() => (isRaw ? undefined : layoutLine(text, level)), [text, level, isRaw]);
  const trace = useMemo(() => (isRaw ? undefined : nameJoinedTrace(text)), [text, isRaw]);
  const isOpen = extent !== "preview";
  if (trace && !isOpen)
    return (
      <span class="stack-trace">
        <span class="headline">
          <LineText text={stripTimestamp(trace.exception)} isOpen={false} />
        </span>
        <span class="pairs">
          <em>+{pluralize(countLineBreaks(text), "line")}</em>
          {trace.frame && <span>{renderHighlights(` at ${trace.frame}`)}</span>}
          {trace.isPreceded &&
            layout?.message &&
            renderHighlights(` · ${abbreviate(layout.message, 300)}`)}
        </span>
      </span>
    );
  if (layout === undefined || isEmpty(layout))
    return (
      <span class="raw">
        <LineText text={text} isOpen={isOpen} />
      </span>
    );

  const { message, blocks } = layout;
  // A field that has a column is not repeated.
  const columns = isOpen ? [] : view.value.columns;
  const fields = layout.fields.filter(([name]) => !columns.some((column) => column.name === name));
  const foldedLines = blocks.reduce((count, [, block]) => count + countLines(block), 0);
  return (
    <>
      {message && (
        <span class="headline">
          <LineText text={message} isOpen={isOpen} />
        </span>
      )}
      {!isOpen && foldedLines > 0 && <em>+{pluralize(foldedLines, "line")}</em>}
      {fields.length > 0 && (
        <span class="pairs">
          {message && " "}
          {renderFields(fields, isOpen ? INITIAL_CHARACTERS : charactersPerRow.value)}
        </span>
      )}
      {isOpen &&
        blocks.map(([name, block], index) => (
          <details key={index} open={extent === "all"}>
            <summary>
              {name && `${abbreviate(name)}: `}
              {pluralize(countLines(block), "line")}
            </summary>
            <LineText text={block} isOpen />
          </details>
        ))}
    </>
  );
}

function isEmpty({ message, fields, blocks }: LineLayout): boolean {
  return message === "" && fields.length === 0 && blocks.length === 0;
}

function countLines(text: string): number {
  return countLineBreaks(text) + 1;
}

/** Renders `name=value` pairs until they have filled `maxLength` characters. */
function renderFields(fields: LineLayout["fields"], maxLength: number) {
  const pieces = [];
  let remaining = maxLength;
  for (const [name, colouredValue] of fields) {
    const value = colouredValue.replace(COLOUR_CODES, "");
    if (remaining <= 0) return [...pieces, "…"];
    const shown = value.length > remaining ? `${truncate(value, remaining)}…` : value;
    pieces.push(
      renderHighlights(`${pieces.length > 0 ? " " : ""}${truncate(name, remaining)}=`),
      <span class={QUANTITY.test(value) ? "quantity" : undefined}>
        {renderHighlights(NEEDS_QUOTES.test(shown) ? `"${shown}"` : shown)}
      </span>,
    );
    // The two extra characters are the "=" and the separating space.
    remaining -= name.length + value.length + 2;
  }
  return pieces;
}
