/**
 * The detail panel of an expanded log line. It lists the line's labels and fields, with buttons to
 * filter by them or copy them.
 */

import { useMemo, useState } from "preact/hooks";
import { expandUrlTemplate } from "../../../core/lib/net/url-template.ts";
import { bareName } from "../../../core/logql/stages/name-table.ts";
import { sanitizeName } from "../../../core/logql/stages/sanitize.ts";
import { findEverywhere, toggleColumn } from "../state/actions.ts";
import { copyToClipboard } from "../state/clipboard.ts";
import { showContext } from "../state/dialog.ts";
import { type Line, lineTimeMs } from "../state/line.ts";
import { extractFields, type Field, parseJsonLossless } from "../state/line-fields.ts";
import { showsRawLines } from "../state/preferences.ts";
import { session } from "../state/session.ts";
import { copyLineLink } from "../state/share.ts";
import { abbreviate } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import { formatRfc3339 } from "../text/format-time.ts";
import { Button, FilterButton } from "../view/controls.tsx";
import { LineText } from "./line-text.tsx";
import { TextFilters } from "./text-filters.tsx";

const MAX_FIELDS = 250;
const MAX_IDENTIFIERS = 5;
const IDENTIFIER_SEARCH_LENGTH = 2000;

const THREE_DIGITS = /\d\D*\d\D*\d/;

const IP_ADDRESS_OR_LONG_WORD = /\d+(\.\d+){3}|\w[\w-]{5,}\w/g;

/** The start of a JSON object or array, but not a prefix such as `[INFO]`. */
const JSON_START = /^\s*(\{|\[\s*[{["])/;

/** The number of members of an object or array that are rendered at a time. */
const MEMBERS_PER_PAGE = 100;
/** The time range of a link reaches this far before and after the line. */
const LINK_MARGIN_MS = 15 * 60_000;

export function LineDetail({ line }: { line: Line }) {
  const fields = listShownFields(line);
  const longestName = Math.max(0, ...fields.map(({ name }) => name.length));
  const [asTree, setAsTree] = useState(false);
  return (
    <div class="detail" role="gridcell" style={{ "--name-width": `${longestName + 2}ch` }}>
      <div class="row">
        <Button icon="listTree" onClick={() => showContext(line)}>
          Show context
        </Button>
        <Button icon="link" onClick={() => copyLineLink(line)}>
          Copy link
        </Button>
        <Button icon="copy" onClick={() => copyToClipboard(line.text, "line")}>
          Copy line
        </Button>
        {JSON_START.test(line.text) && (
          <Button pressed={asTree} onClick={() => setAsTree(!asTree)}>
            JSON tree
          </Button>
        )}
        <code class="muted end">{formatRfc3339(BigInt(line.time))}</code>
      </div>
      {asTree && <JsonTree text={line.text} />}
      {findIdentifiers(line.text, fields).map((text) => (
        <TextFilters key={text} text={text} filter={{ kind: "value", value: text }} />
      ))}
      <FieldList
        title="Fields"
        line={line}
        fields={fields.filter(({ origin }) => origin !== "stream")}
      />
      <FieldList
        title="Labels"
        line={line}
        fields={fields.filter(({ origin }) => origin === "stream")}
      />
    </div>
  );
}

/** Leaves out a field that only repeats the label of the same name. */
function listShownFields(line: Line): Field[] {
  const labels = { ...line.labels.stream, ...line.labels.metadata };
  return extractFields(line)
    .filter(({ name, value }) => bareName(name) === name || labels[bareName(name)] !== value)
    .slice(0, MAX_FIELDS);
}

/**
 * Finds words that look like request IDs, hashes or IP addresses, skipping those that are already
 * listed as a field value.
 */
function findIdentifiers(text: string, fields: readonly Field[]): string[] {
  const words = text.slice(0, IDENTIFIER_SEARCH_LENGTH).match(IP_ADDRESS_OR_LONG_WORD) ?? [];
  const isDate = (word: string) => /^\d{4}-\d\d-\d\d/.test(word);
  return [...new Set(words)]
    .filter(
      (word) =>
        THREE_DIGITS.test(word) && !isDate(word) && !fields.some(({ value }) => value === word),
    )
    .slice(0, MAX_IDENTIFIERS);
}

/** The field's name is needed wherever a search of the text could miss the value. */
function findFieldEverywhere({ name, value, origin }: Field, line: Line): void {
  const isLabel = origin === "stream" || origin === "metadata";
  findEverywhere(value, isLabel || !line.text.includes(value) ? name : undefined);
}

function FieldList({
  title,
  line,
  fields,
}: {
  title: string;
  line: Line;
  fields: readonly Field[];
}) {
  if (fields.length === 0) return null;
  return (
    <section>
      <h2>{title}</h2>
      <dl>
        {fields.map((field) => (
          <div class="field" key={field.name}>
            <dt>{abbreviate(field.name)}</dt>
            <dd>
              {/* A stack trace is already shown above the details. */}
              <LineText
                text={field.value}
                isOpen={
                  showsRawLines.value || !field.value.includes("\n") || field.origin === "metadata"
                }
              />
              <FieldLinks name={field.name} line={line} />
            </dd>
            <dd>
              <FilterButton field={field} />
              <FilterButton field={field} exclude />
              <Button
                icon="search"
                name={`Find ${abbreviate(field.value, 40)} in all streams`}
                onClick={() => findFieldEverywhere(field, line)}
              />
              <Button
                icon="columns3"
                name={`Show ${field.name} as a column`}
                onClick={() => toggleColumn(field.name)}
              />
              <Button
                icon="copy"
                name={`Copy the value of ${field.name}`}
                onClick={() => copyToClipboard(field.value, field.name)}
              />
            </dd>
          </div>
        ))}
      </dl>
    </section>
  );
}

/** The links that the setting `page.links` defines for a field. */
function FieldLinks({ name, line }: { name: string; line: Line }) {
  const links = session.value?.links?.filter(({ field }) => sanitizeName(field) === name) ?? [];
  return links.map((link) => {
    const url = expandUrlTemplate(link.url, (placeholder) => resolvePlaceholder(placeholder, line));
    return (
      url && (
        <a class="badge" key={link.name} href={url} target="_blank" rel="noreferrer">
          {link.name}
        </a>
      )
    );
  });
}

function resolvePlaceholder(placeholder: string, line: Line): string | undefined {
  if (placeholder === "__from") return String(lineTimeMs(line) - LINK_MARGIN_MS);
  if (placeholder === "__to") return String(lineTimeMs(line) + LINK_MARGIN_MS);
  return extractFields(line).find(({ name }) => name === sanitizeName(placeholder))?.value;
}

function JsonTree({ text }: { text: string }) {
  const value = useMemo(() => {
    try {
      return parseJsonLossless(text);
    } catch {
      return "is not valid JSON";
    }
  }, [text]);
  return (
    <div class="tree">
      <JsonNode name="line" value={value} depth={0} />
    </div>
  );
}

function JsonNode({ name, value, depth }: { name: string; value: unknown; depth: number }) {
  const keys = useMemo(
    () => (typeof value === "object" && value !== null ? Object.keys(value) : undefined),
    [value],
  );
  const isSmall = (keys?.length ?? 0) <= 10;
  const [isOpen, setOpen] = useState(depth === 0 || (depth === 1 && isSmall));
  const [shown, setShown] = useState(MEMBERS_PER_PAGE);
  const label = <span class="syntax-word">{abbreviate(name)}</span>;
  if (keys === undefined)
    return (
      <div>
        {label} <LineText text={String(value)} isOpen />
      </div>
    );
  return (
    <details open={isOpen} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {label} <small>{pluralize(keys.length, Array.isArray(value) ? "item" : "field")}</small>
      </summary>
      {isOpen &&
        keys
          .slice(0, shown)
          .map((key) => (
            <JsonNode
              key={key}
              name={key}
              value={(value as Record<string, unknown>)[key]}
              depth={depth + 1}
            />
          ))}
      {keys.length > shown && (
        <Button className="link" onClick={() => setShown(shown + MEMBERS_PER_PAGE)}>
          More
        </Button>
      )}
    </details>
  );
}
