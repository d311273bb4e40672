/** Renders the agent's `/targets` and `/service-discovery` pages. */

import { byName } from "../lib/labels/labels.ts";
import type { Label } from "../model/labels.ts";
import { escapeHtml } from "../server/http/html.ts";

export interface TargetStatus {
  readonly job: string;
  /** The kind of source: `File`, `Journal`, `Syslog`, `Docker` or `Push`. */
  readonly type: string;
  readonly isReady: boolean;
  readonly labels: Iterable<Label>;
  /** The labels before relabelling. */
  readonly discovered?: Iterable<Label>;
  /** Source-specific details, such as file offsets, a listen address or an error. */
  readonly details: readonly Label[];
  /** The reason why the target was dropped. */
  readonly dropped?: string;
}

/** The limit on targets shown per job, and on files per target. */
const MAX_SHOWN = 1000;

export function renderTargetsPage(targets: readonly TargetStatus[]): string {
  const active = targets.filter(({ dropped }) => dropped === undefined);
  return renderPage("Targets", active, {
    summary: (all) => `${all.filter(({ isReady }) => isReady).length}/${all.length} ready`,
    headings: ["Type", "Ready", "Labels", "Details"],
    cells: ({ type, isReady, labels, details }) => [
      type,
      isReady ? "true" : "<strong>false</strong>",
      renderLabels(labels),
      renderList(details.map(([name, value]) => `${name}: ${value}`)),
    ],
  });
}

export function renderDiscoveryPage(targets: readonly TargetStatus[]): string {
  return renderPage("Service discovery", targets, {
    summary: (all) =>
      `${all.filter(({ dropped }) => !dropped).length}/${all.length} active targets`,
    headings: ["Discovered labels", "Target labels"],
    cells: ({ discovered, labels, dropped }) => [
      renderLabels(discovered ?? labels),
      dropped === undefined
        ? renderLabels(labels)
        : `<strong>Dropped:</strong> ${escapeHtml(dropped)}`,
    ],
  });
}

interface Table {
  readonly summary: (targets: readonly TargetStatus[]) => string;
  readonly headings: readonly string[];
  /** Returns the HTML of each cell. */
  readonly cells: (target: TargetStatus) => readonly string[];
}

const STYLE = `:root{color-scheme:light dark}body{font:15px/1.5 system-ui,sans-serif;margin:1.5rem}
nav a{margin-right:1rem}table{border-collapse:collapse;width:100%}strong{color:light-dark(#b3261e,#ff8a80)}
th,td{border-top:1px solid #8886;padding:.4rem 1rem .4rem 0;text-align:left;vertical-align:top}
ul{font:13px/1.6 ui-monospace,monospace;list-style:none;margin:0;padding:0;overflow-wrap:anywhere}`;

function renderPage(
  title: string,
  targets: readonly TargetStatus[],
  { summary, headings, cells }: Table,
): string {
  const row = (tag: string, texts: readonly string[]) =>
    `<tr>${texts.map((text) => `<${tag}>${text}</${tag}>`).join("")}</tr>\n`;
  const jobs = [...new Set(targets.map(({ job }) => job))].map((name) => {
    const jobTargets = targets.filter(({ job }) => job === name);
    const rows = jobTargets.slice(0, MAX_SHOWN).map((target) => row("td", cells(target)));
    return `<h2>${escapeHtml(name)} (${summary(jobTargets)})</h2>\n<table>${row("th", headings)}${rows.join("")}</table>${renderOverflow(jobTargets)}`;
  });
  return `<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${title} · lokits ingest</title><style>${STYLE}</style>
<nav><a href="targets">Targets</a><a href="service-discovery">Service discovery</a><a href="config">Configuration</a><a href="metrics">Metrics</a></nav>
<main><h1>${title}</h1>
${jobs.join("\n") || "<p>There are no targets.</p>"}</main></html>\n`;
}

function renderLabels(labels: Iterable<Label>): string {
  return renderList(
    [...labels].sort(byName).map(([name, value]) => `${name}=${JSON.stringify(value)}`),
  );
}

function renderList(texts: readonly string[]): string {
  const items = texts.slice(0, MAX_SHOWN).map((text) => `<li>${escapeHtml(text)}</li>`);
  return `<ul>${items.join("")}</ul>${renderOverflow(texts)}`;
}

function renderOverflow({ length }: readonly unknown[]): string {
  return length > MAX_SHOWN ? `<p>and ${length - MAX_SHOWN} more</p>` : "";
}
