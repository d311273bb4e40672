/** Dialogs about the list: its columns, its keys, its lines as a plain document, its fields on a small screen. */

import type { Column } from "../state/address.ts";
import { letterKeys } from "../state/choices.ts";
import { lines } from "../state/search.ts";
import { switchColumn } from "../state/steps.ts";
import { show, view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf } from "../text/sizes.ts";
import { clockText } from "../text/times.ts";
import { zone } from "../text/zone.ts";
import { Button, Switch } from "../view/controls.tsx";
import { Fields, fields } from "../view/fields.tsx";
import { Dialog } from "./dialog.tsx";
import { Patterns } from "./patterns.tsx";
import { Form } from "./pieces.tsx";

const PLAIN_LINES = 5000;
const [WIDTH_MIN, WIDTH_MAX] = [3, 120];

const KEYS: readonly (readonly [keys: string, text: string])[] = [
  ["/", "Write the query"],
  ["Ctrl+Space", "In the query: what could come next"],
  ["t", "Set the time"],
  ["Esc", "Leave a text field"],
  ["r", "Run"],
  ["l Space", "Live; pause it"],
  ["j k", "Next line, line before; also ↓ ↑"],
  ["Enter", "Open or close the line"],
  ["c", "Lines around it"],
  ["e E", "Next error, error before"],
  ["w W", "Next warning, warning before"],
  ["f n N", "Find in loaded lines; next, before"],
  ["y", "Copy a link"],
  ["Shift+← Shift+→", "In the chart: select; Enter zooms"],
  ["Backspace", "Zoom out"],
];

export function KeysDialog() {
  return (
    <Dialog title="Keys">
      <dl class="keys">
        {KEYS.map(([keys, text]) => (
          <div key={keys}>
            <dt class="row">
              {keys.split(" ").map((key) => (
                <kbd key={key}>{key}</kbd>
              ))}
            </dt>
            <dd>{text}</dd>
          </div>
        ))}
      </dl>
      <Switch of={letterKeys}>Single letters are keys</Switch>
    </Dialog>
  );
}

export function ColumnsDialog() {
  const { columns } = view.value;
  const put = (from: number, to: number, column: Column) =>
    show(
      { columns: columns.toSpliced(from, 1).toSpliced(Math.max(0, to), 0, column) },
      { replace: true },
    );
  const others = fields.value.filter(({ name }) => !columns.some((column) => column.name === name));
  return (
    <Dialog title="Columns">
      <Form kind="row" take={(field) => switchColumn(field("name"))}>
        <select class="grow" name="name" aria-label="Label or field" required>
          {others.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <button type="submit">Add</button>
      </Form>
      {columns.map((column, at) => (
        <div class="item row" role="group" aria-label={column.name} key={column.name}>
          <code class="grow">{shownShort(column.name)}</code>
          <label class="row">
            Width
            <input
              type="number"
              min={WIDTH_MIN}
              max={WIDTH_MAX}
              value={column.width}
              required
              onChange={({ currentTarget: field }) =>
                field.reportValidity() && put(at, at, { ...column, width: field.valueAsNumber })
              }
            />
          </label>
          <Button icon="chevronLeft" name="Move left" act={() => put(at, at - 1, column)} />
          <Button icon="chevronRight" name="Move right" act={() => put(at, at + 1, column)} />
          <Button icon="trash2" name="Remove" act={() => switchColumn(column.name)} />
        </div>
      ))}
    </Dialog>
  );
}

/** The browser's own search and a screen reader's see only what is drawn. */
export function PlainDialog() {
  const shown = lines.peek().slice(0, PLAIN_LINES);
  return (
    <Dialog title={`${countOf(shown.length, "line")} as plain text`} kind="broad">
      <pre tabIndex={0}>
        {shown
          .map(
            ({ time, text }) => `${clockText(BigInt(time), zone.value)} ${shownShort(text, 2000)}`,
          )
          .join("\n")}
      </pre>
    </Dialog>
  );
}

export function FieldsDialog() {
  return (
    <Dialog title="In these lines" kind="sheet">
      <Fields patterns={<Patterns />} />
    </Dialog>
  );
}
