/**
 * Four dialogs for the list of log lines. They list the keyboard shortcuts, edit the columns, show
 * the lines as plain text, and stand in for the field sidebar on a small screen.
 */

import { toggleColumn } from "../state/actions.ts";
import { letterShortcuts } from "../state/preferences.ts";
import { lines } from "../state/search.ts";
import type { Column } from "../state/url-fragment.ts";
import { updateView, view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import { formatClock } from "../text/format-time.ts";
import { zone } from "../text/time-zone.ts";
import { Button, Switch } from "../view/controls.tsx";
import { Form } from "./components.tsx";
import { Dialog } from "./dialog.tsx";
import { FieldSidebar, fields } from "./field-sidebar.tsx";

const MAX_PLAIN_TEXT_LINES = 5000;
const MIN_COLUMN_WIDTH = 3;
const MAX_COLUMN_WIDTH = 120;

const SHORTCUTS: readonly (readonly [keys: string, text: string])[] = [
  ["/", "Edit the query"],
  ["Ctrl+Space", "Show query suggestions"],
  ["t", "Set the time range"],
  ["Esc", "Leave a text field"],
  ["r", "Run"],
  ["Ctrl+Z", "Undo the last change of the search"],
  ["l Space", "Start or pause live tail"],
  ["j k", "Next or previous line; also ↓ ↑"],
  ["Enter", "Expand or collapse the line"],
  ["c", "Show context"],
  ["e E", "Next or previous error"],
  ["w W", "Next or previous warning"],
  ["f n N", "Find in loaded lines; next or previous match"],
  ["y", "Copy a link"],
  ["Shift+← Shift+→", "In the chart: select; Enter zooms"],
  ["Backspace", "Zoom out"],
];

export function ShortcutsDialog() {
  return (
    <Dialog title="Keyboard shortcuts">
      <dl class="keys">
        {SHORTCUTS.map(([keys, text]) => (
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
      <Switch state={letterShortcuts}>Enable single-key shortcuts</Switch>
    </Dialog>
  );
}

export function ColumnsDialog() {
  const { columns } = view.value;
  // Removes the column at `from` and inserts `column` at `to`. With equal indexes, this replaces a
  // column in place.
  const moveColumn = (from: number, to: number, column: Column) =>
    updateView(
      { columns: columns.toSpliced(from, 1).toSpliced(Math.max(0, to), 0, column) },
      { replace: true },
    );
  const others = fields.value.filter(({ name }) => !columns.some((column) => column.name === name));
  return (
    <Dialog title="Columns">
      <Form className="row" onSubmit={(field) => toggleColumn(field("name"))}>
        <select class="grow" name="name" aria-label="Label or field" required>
          {others.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <button type="submit">Add</button>
      </Form>
      <small>Show a label or field in a column of its own, before the message.</small>
      {columns.map((column, index) => (
        <div class="item row" role="group" aria-label={column.name} key={column.name}>
          <code class="grow">{abbreviate(column.name)}</code>
          <label class="row">
            Width
            <input
              type="number"
              min={MIN_COLUMN_WIDTH}
              max={MAX_COLUMN_WIDTH}
              value={column.width}
              required
              onChange={({ currentTarget: field }) =>
                field.reportValidity() &&
                moveColumn(index, index, { ...column, width: field.valueAsNumber })
              }
            />
          </label>
          <Button
            icon="chevronLeft"
            name="Move left"
            onClick={() => moveColumn(index, index - 1, column)}
          />
          <Button
            icon="chevronRight"
            name="Move right"
            onClick={() => moveColumn(index, index + 1, column)}
          />
          <Button icon="trash2" name="Remove" onClick={() => toggleColumn(column.name)} />
        </div>
      ))}
    </Dialog>
  );
}

/**
 * Shows the lines as plain text, for the browser's search and for screen readers. These cannot read
 * the normal list, which renders only the rows near the viewport.
 */
export function PlainDialog() {
  const shown = lines.peek().slice(0, MAX_PLAIN_TEXT_LINES);
  return (
    <Dialog title={`${pluralize(shown.length, "line")} as plain text`} className="wide-dialog">
      <pre tabIndex={0}>
        {shown
          .map(
            ({ time, text }) =>
              `${formatClock(BigInt(time), zone.value)} ${abbreviate(text, 2000)}`,
          )
          .join("\n")}
      </pre>
    </Dialog>
  );
}

export function FieldsDialog() {
  return (
    <Dialog title="In these lines" className="sheet">
      <FieldSidebar />
    </Dialog>
  );
}
