/** Lists saved searches: the user's own, and shared ones from the configuration. */

import { useSignal } from "@preact/signals";
import { draftQuery, editSearch, setQuery } from "../state/actions.ts";
import { openDialog } from "../state/dialog.ts";
import {
  extractFilters,
  hasFilters,
  removeSavedSearch,
  savedSearches,
  saveSearch,
  toggleFilters,
} from "../state/saved-searches.ts";
import { session } from "../state/session.ts";
import type { View } from "../state/url-fragment.ts";
import { updateView, view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { Button, Checkbox } from "../view/controls.tsx";
import { parsedDraft } from "../view/query-box.tsx";
import { Form } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

export function SavedDialog() {
  const sharedQueries = session.value?.queries ?? [];
  const takenName = useSignal<string | undefined>(undefined);
  const save = (name: string, options?: { replace: boolean }) => {
    const current = { ...view.value, query: draftQuery.value, line: "" };
    takenName.value = saveSearch(name, current, options) ? undefined : name;
  };
  return (
    <Dialog title="Saved searches">
      <Form className="row" onSubmit={(field) => save(field("name").trim())}>
        <input
          class="grow"
          name="name"
          aria-label="Search name"
          placeholder="Search name"
          required
          autofocus
          autocomplete="off"
          onInput={() => (takenName.value = undefined)}
        />
        <button type="submit" class="main">
          Save
        </button>
      </Form>
      {takenName.value !== undefined && (
        <div class="row" role="alert">
          <p class="grow">A search named {abbreviate(takenName.value, 40)} already exists.</p>
          <Button onClick={() => save(takenName.value!, { replace: true })}>Replace it</Button>
        </div>
      )}
      <small>The query, time range and columns are saved for you in this browser.</small>
      {savedSearches.value.map(({ name, view }) => (
        <SavedSearchRow key={name} name={name} query={view.query} savedView={view} />
      ))}
      {sharedQueries.length > 0 && <h3>For all users</h3>}
      {sharedQueries.map(({ name, query }) => (
        <SavedSearchRow key={name} name={name} query={query} />
      ))}
    </Dialog>
  );
}

function SavedSearchRow({
  name,
  query,
  savedView,
}: {
  name: string;
  query: string;
  savedView?: View;
}) {
  const filters = extractFilters(query);
  const open = () => {
    if (savedView) updateView({ ...savedView, tenant: view.value.tenant });
    setQuery(query);
  };
  const toggleFilter = () => {
    editSearch((input) => toggleFilters(input, filters!));
    // Running a search closes dialogs. Reopen this one so that more filters can be toggled.
    openDialog("SavedDialog");
  };
  return (
    <div class="item" role="group" aria-label={name}>
      <div class="row">
        <Button className="link" onClick={open}>
          {abbreviate(name, 40)}
        </Button>
        <div class="row end">
          {filters && (
            <Checkbox checked={hasFilters(parsedDraft.value, filters)} onChange={toggleFilter}>
              Apply filters
            </Checkbox>
          )}
          {savedView && (
            <Button icon="trash2" name={`Remove ${name}`} onClick={() => removeSavedSearch(name)} />
          )}
        </div>
      </div>
      <code class="muted">{abbreviate(query)}</code>
    </div>
  );
}
