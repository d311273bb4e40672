/** Searches that are kept: the reader's own, and the team's from the configuration. */
import type { View } from "../state/address.ts";
import { openDialog } from "../state/dialog.ts";
import { toggledStage } from "../state/query-edit.ts";
import { filtersOf, save, saved } from "../state/saved.ts";
import { session } from "../state/session.ts";
import { draft, setQuery } from "../state/steps.ts";
import { show, view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { Button, Check } from "../view/controls.tsx";
import { Dialog } from "./dialog.tsx";
import { Form } from "./pieces.tsx";

export function SavedDialog() {
  const ofTeam = session.value?.queries ?? [];
  return (
    <Dialog title="Saved searches">
      <Form
        kind="row"
        take={(field) =>
          save(field("name").trim(), { ...view.value, query: draft.value, line: "" })
        }
      >
        <input
          class="grow"
          name="name"
          aria-label="Name of this search"
          placeholder="Name of this search"
          required
          autofocus
          autocomplete="off"
        />
        <button type="submit" class="main">
          Save
        </button>
      </Form>
      <small>Query, time and columns stay in this browser.</small>
      {saved.value.map(({ name, view }) => (
        <Item key={name} name={name} query={view.query} own={view} />
      ))}
      {ofTeam.length > 0 && <h3>For all users</h3>}
      {ofTeam.map(({ name, query }) => (
        <Item key={name} name={name} query={query} />
      ))}
    </Dialog>
  );
}

function Item({ name, query, own }: { name: string; query: string; own?: View }) {
  const filters = filtersOf(query);
  const open = () => {
    if (own) show({ ...own, tenant: view.value.tenant });
    setQuery(query);
  };
  const switchFilter = () => {
    setQuery(toggledStage(view.value.query, filters));
    // A search closes dialogs, and the next filter is here.
    openDialog("SavedDialog");
  };
  return (
    <div class="item" role="group" aria-label={name}>
      <div class="row">
        <Button kind="link" act={open}>
          {shownShort(name, 40)}
        </Button>
        <div class="row end">
          {filters && (
            <Check on={draft.value.includes(` ${filters}`)} set={switchFilter}>
              Use its filters
            </Check>
          )}
          {own && (
            <Button icon="trash2" name={`Forget ${name}`} act={() => save(name, undefined)} />
          )}
        </div>
      </div>
      <code class="soft">{shownShort(query)}</code>
    </div>
  );
}
