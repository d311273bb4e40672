/** Components shared by the lazily loaded dialogs and screens. */
import type { ComponentChildren } from "preact";
import { errorMessage } from "../state/api.ts";
import { copyToClipboard } from "../state/clipboard.ts";
import type { Line } from "../state/line.ts";
import { notify } from "../state/notice.ts";
import { abbreviate, escapeLines } from "../text/escape.ts";
import { formatClock } from "../text/format-time.ts";
import { LEVEL_LETTERS } from "../text/level.ts";
import { zone } from "../text/time-zone.ts";
import { Button, ErrorMessage } from "../view/controls.tsx";
import type { AsyncResult } from "../view/use-async.ts";
import { LineContent } from "./line-content.tsx";

/** Renders the value of a `useAsync` result, or else its error or a loading message. */
export function AsyncContent<T>({
  result,
  children,
}: {
  result: AsyncResult<T>;
  children: (value: T) => ComponentChildren;
}) {
  if (result.errorText !== undefined) return <ErrorMessage text={result.errorText} />;
  // A loaded value may itself be undefined, so test for the key.
  if ("value" in result) return <>{children(result.value as T)}</>;
  return (
    <p class="muted pending" role="status">
      Loading…
    </p>
  );
}

export function Card({
  title,
  actions,
  children,
}: {
  title: string;
  actions?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="card stack">
      <div class="row">
        <h2>{title}</h2>
        <div class="row end">{actions}</div>
      </div>
      {children}
    </section>
  );
}

interface TableProps {
  readonly name: string;
  readonly className?: string;
  /**
   * A prefix gives the kind of a column: `#` for numbers, `%` for meters and `_` for buttons. The
   * headers of the last two are visible only to screen readers.
   */
  readonly headers: readonly string[];
  /** The cells of each row. */
  readonly rows: readonly (readonly ComponentChildren[])[];
}

const CELL_CLASSES: Readonly<Record<string, string>> = { "#": "number", "%": "share", _: "number" };

/** A scrollable table. */
export function Table({ name, headers, rows, className = "" }: TableProps) {
  const renderCell = (cell: ComponentChildren, column: number) => {
    const header = headers[column]!;
    // A phone shows some tables without their headers, and this label before each number.
    const label = header[0] === "#" ? header.slice(1).toLowerCase() : undefined;
    return (
      <td key={column} class={CELL_CLASSES[header[0]!]} data-label={label}>
        {cell}
      </td>
    );
  };
  return (
    <div class={`table ${className}`} role="group" aria-label={name} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {headers.map((header) => (
              <th key={header} class={header[0] === "#" ? "number" : undefined}>
                <span class={/^[%_]/.test(header) ? "visually-hidden" : undefined}>
                  {header.replace(/^[#%_]/, "")}
                </span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>{cells.map(renderCell)}</tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** Shows named statistics, omitting those without a value. */
export function Stats({
  values,
}: {
  values: Readonly<Record<string, string | false | undefined>>;
}) {
  return (
    <dl class="figures">
      {Object.entries(values).map(
        ([name, value]) =>
          value && (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}

export function Snippet({ name, text }: { name: string; text: string }) {
  // Wrapping would hide the indentation of several lines, so they scroll instead.
  const isMultiline = text.includes("\n");
  return (
    <div class="snippet">
      <pre class={isMultiline ? "multiline" : undefined} tabIndex={isMultiline ? 0 : undefined}>
        {escapeLines(text)}
      </pre>
      <Button icon="copy" name={`Copy ${name}`} onClick={() => copyToClipboard(text, name)} />
    </div>
  );
}

/** A bar filled to `share`, from 0 to 1. NaN, as from 0 / 0, gives an empty bar. */
export function Meter({ share, className = "" }: { share: number; className?: string }) {
  return <span class={`meter ${className}`} style={{ "--share": `${100 * share || 0}%` }} />;
}

export function Sparkline({ counts }: { counts: readonly number[] }) {
  const max = Math.max(1, ...counts);
  // Each bar takes one unit of width, and an empty bar remains visible as a baseline.
  const bars = counts.map((count, index) => `M${index} 1v-${Math.max(0.05, count / max)}h.75V1z`);
  return (
    <svg
      class="spark"
      viewBox={`0 0 ${counts.length} 1`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <path d={bars.join("")} />
    </svg>
  );
}

/** Shows a short list of expanded lines, without virtualization. */
export function LineExcerpt({
  lines,
  marked,
}: {
  lines: readonly Line[];
  marked?: Line | undefined;
}) {
  const first = lines[0]?.labels.stream ?? {};
  const distinguishingLabel = Object.keys(first).find((name) =>
    lines.some(({ labels }) => labels.stream[name] !== first[name]),
  );
  return (
    <ol class="line-sample wrapped">
      {lines.map((line, index) => (
        <li
          key={index}
          class={`line ${line.level}${line === marked ? " marked" : ""}`}
          aria-current={line === marked}
        >
          <time>{formatClock(BigInt(line.time), zone.value)}</time>
          <b>{LEVEL_LETTERS[line.level]}</b>
          {distinguishingLabel && (
            <span class="source">{abbreviate(line.labels.stream[distinguishingLabel] ?? "")}</span>
          )}
          <span class="text">
            <LineContent line={line} extent="folded" />
          </span>
        </li>
      ))}
    </ol>
  );
}

/** A form that passes its fields to a callback instead of submitting them. */
export function Form({
  onSubmit,
  className = "stack",
  children,
}: {
  onSubmit: (field: (name: string) => string) => unknown;
  className?: string;
  children: ComponentChildren;
}) {
  const handleSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.target as HTMLFormElement);
    onSubmit((name) => String(fields.get(name) ?? ""));
  };
  return (
    <form class={className} onSubmit={handleSubmit}>
      {children}
    </form>
  );
}

/**
 * Waits for an operation and returns whether it succeeded. Success shows a brief notice. A
 * failure's message is stored in the given signal, so that it stays on screen.
 */
export async function reportOutcome(
  work: Promise<unknown>,
  successMessage: string,
  errorText: { value: string },
): Promise<boolean> {
  errorText.value = await work.then(() => "", errorMessage);
  if (errorText.value === "") notify(successMessage);
  return errorText.value === "";
}
