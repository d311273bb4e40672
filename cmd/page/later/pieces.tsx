/** What dialogs and screens are put together from. */
import type { ComponentChildren } from "preact";
import { problemOf } from "../state/api.ts";
import { copy } from "../state/copy.ts";
import type { Line } from "../state/line.ts";
import { say } from "../state/notice.ts";
import { LETTERS } from "../text/level.ts";
import { shownLines, shownShort } from "../text/marks.ts";
import { clockText } from "../text/times.ts";
import { zone } from "../text/zone.ts";
import { Button, Problem } from "../view/controls.tsx";
import { LineText } from "../view/line-text.tsx";
import type { Answer } from "../view/use-answer.ts";

export function Awaited<T>({
  answer,
  children,
}: {
  answer: Answer<T>;
  children: (value: T) => ComponentChildren;
}) {
  if (answer.problem !== undefined) return <Problem text={answer.problem} />;
  return (
    <>
      {"value" in answer ? (
        children(answer.value as T)
      ) : (
        <p class="soft pending" role="status">
          Asking the server …
        </p>
      )}
    </>
  );
}

export function Card({
  title,
  tools,
  children,
}: {
  title: string;
  tools?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="card stack">
      <div class="row">
        <h2>{title}</h2>
        <div class="row end">{tools}</div>
      </div>
      {children}
    </section>
  );
}

/** Heads that begin with `#` stand over numbers; those with `_` are for screen readers only. */
export function Table({
  name,
  heads,
  kind = "",
  children,
}: {
  name: string;
  kind?: string;
  heads: readonly string[];
  children: ComponentChildren;
}) {
  return (
    <div class={`table ${kind}`} role="group" aria-label={name} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {heads.map((head) => (
              <th key={head} class={head[0] === "#" ? "number" : undefined}>
                <span class={head[0] === "_" ? "unseen" : undefined}>
                  {head.replace(/^[#_]/, "")}
                </span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** Those without a value are left out. */
export function Figures({ of }: { of: Readonly<Record<string, string | false | undefined>> }) {
  return (
    <dl class="figures">
      {Object.entries(of).map(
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
  return (
    <div class="snippet">
      <pre>{shownLines(text)}</pre>
      <Button icon="copy" name={`Copy ${name}`} act={() => copy(text, name)} />
    </div>
  );
}

export function Meter({ share, kind = "" }: { share: number; kind?: string }) {
  return <span class={`meter ${kind}`} style={{ "--share": `${100 * share || 0}%` }} />;
}

export function Sparkline({ counts }: { counts: readonly number[] }) {
  const most = Math.max(1, ...counts);
  return (
    <svg
      class="spark"
      viewBox={`0 0 ${counts.length} 1`}
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <path
        d={counts.map((count, at) => `M${at} 1v-${Math.max(0.05, count / most)}h.75V1z`).join("")}
      />
    </svg>
  );
}

/** A few lines, whole. */
export function SomeLines({
  lines,
  marked,
}: {
  lines: readonly Line[];
  marked?: Line | undefined;
}) {
  const first = lines[0]?.labels.stream ?? {};
  const differing = Object.keys(first).find((name) =>
    lines.some(({ labels }) => labels.stream[name] !== first[name]),
  );
  return (
    <ol class="some wrapped">
      {lines.map((line, index) => (
        <li
          key={index}
          class={`line ${line.level}${line === marked ? " marked" : ""}`}
          aria-current={line === marked}
        >
          <time>{clockText(BigInt(line.time), zone.value)}</time>
          <b>{LETTERS[line.level]}</b>
          {differing && (
            <span class="source">{shownShort(line.labels.stream[differing] ?? "")}</span>
          )}
          <span class="text">
            <LineText text={line.text} isOpen />
          </span>
        </li>
      ))}
    </ol>
  );
}

/** Sent nowhere: `take` gets its fields by name. */
export function Form({
  take,
  kind = "stack",
  children,
}: {
  take: (field: (name: string) => string) => unknown;
  kind?: string;
  children: ComponentChildren;
}) {
  const onSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.target as HTMLFormElement);
    take((name) => String(fields.get(name) ?? ""));
  };
  return (
    <form class={kind} onSubmit={onSubmit}>
      {children}
    </form>
  );
}

/** Says that it is done, or leaves why not where it can be read at leisure. */
export async function attempt(
  work: Promise<unknown>,
  done: string,
  problem: { value: string },
): Promise<boolean> {
  problem.value = await work.then(() => "", problemOf);
  if (problem.value === "") say(done);
  return problem.value === "";
}
