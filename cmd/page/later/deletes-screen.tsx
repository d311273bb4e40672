/** Lines that somebody wants gone: seen before, undone for a while, with a receipt afterwards. */

import { useSignal } from "@preact/signals";
import { ALL_LABEL } from "../../../core/model/matcher.ts";
import { copy } from "../state/copy.ts";
import {
  type DeletePreview,
  type DeleteRequest,
  listDeletes,
  previewDelete,
  requestDelete,
  undoDelete,
} from "../state/deletes.ts";
import { isSeveral, may, settingFor } from "../state/session.ts";
import { boundsOf, nowNs, nsOfSeconds, rangeText, readRange } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { shownShort } from "../text/marks.ts";
import { countOf, countText } from "../text/sizes.ts";
import { shownBounds, shownMoment, zone } from "../text/zone.ts";
import { Button, Problem } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Dialog } from "./dialog.tsx";
import { Awaited, attempt, Card, SomeLines } from "./pieces.tsx";

/** After the last key. */
const COUNT_MS = 400;

export function DeletesScreen() {
  const setting = settingFor("deletes");
  if (setting)
    return (
      <Card title="Deletes">
        <p>
          Deleting lines is off here. The setting <code>{setting}</code> switches it on.
          {setting === "compactor.retention_enabled" && (
            <>
              {" "}
              So does <code>lokits serve --retention 0</code>, which expires nothing.
            </>
          )}
        </p>
      </Card>
    );
  return isSeveral() ? (
    <Card title="Deletes">
      <p>Choose one tenant to see its deletes.</p>
    </Card>
  ) : (
    <Deletes />
  );
}

function Deletes() {
  const isAdding = useSignal(false);
  const changes = useSignal(0);
  const problem = useSignal("");
  const answer = useAnswer(listDeletes, [changes.value]);
  const undo = async (request: DeleteRequest) => {
    await attempt(undoDelete(request), "undone: the lines are back", problem);
    changes.value++;
  };
  const close = () => {
    isAdding.value = false;
    changes.value++;
  };
  return (
    <Card
      title="Deletes"
      tools={
        may("admin") && (
          <Button icon="plus" act={() => (isAdding.value = true)}>
            New delete
          </Button>
        )
      }
    >
      <p class="soft">
        Deleted lines vanish from answers at once, and from the store when the delete has become
        final.
      </p>
      {!may("admin") && (
        <p class="warning">
          To delete or undo you need the right <code>admin</code> for this tenant.
        </p>
      )}
      <Problem text={problem.value} />
      <Awaited answer={answer}>
        {(requests) =>
          requests.length === 0 ? (
            <p class="item">Nothing has been deleted.</p>
          ) : (
            requests.map((each) => (
              <Item key={each.request_id} request={each} undo={() => undo(each)} />
            ))
          )
        }
      </Awaited>
      {isAdding.value && <NewDelete close={close} />}
    </Card>
  );
}

function Item({ request, undo }: { request: DeleteRequest; undo: () => unknown }) {
  const { query, start_time, end_time, status, cancel_until = 0, receipt } = request;
  const canUndo = 1000 * cancel_until > Date.now();
  return (
    <div class="item row" role="group" aria-label={shownShort(query)}>
      <div class="grow">
        <code>{shownShort(query, 2000)}</code>
        <p class="soft">
          {shownBounds({ start: nsOfSeconds(start_time), end: nsOfSeconds(end_time + 0.001) })}
          {canUndo && ` · final at ${shownMoment(nsOfSeconds(cancel_until))}`}
          {receipt &&
            ` · ${countText(receipt.lines_matched)} matched, ${countText(receipt.lines_removed)} removed, ${countOf(receipt.chunks_rewritten, "chunk")} rewritten`}
        </p>
      </div>
      <span class={status === "processed" ? "badge" : "badge warn"}>
        {canUndo ? "hidden" : ({ processed: "done", received: "final" }[status] ?? status)}
      </span>
      {canUndo && may("admin") && (
        <Button icon="undo2" act={undo}>
          Undo
        </Button>
      )}
      {receipt && (
        <Button icon="copy" act={() => copy(JSON.stringify(request, undefined, 2), "receipt")}>
          Copy receipt
        </Button>
      )}
    </div>
  );
}

function NewDelete({ close }: { close: () => void }) {
  const near = { zone: zone.value, now: nowNs() };
  // Deleting from all streams is never the suggestion.
  const query = useSignal(view.value.query.includes(ALL_LABEL) ? "" : view.value.query);
  const time = useSignal<string | undefined>(undefined);
  const problem = useSignal("");
  const isSending = useSignal(false);
  const preview = useAnswer(
    async (signal) => {
      const range = time.value === undefined ? view.value.range : readRange(time.value, near);
      if (range === undefined)
        throw new Error("That is no time. Try 3d, yesterday or 13:00 to 14:30.");
      return query.value.trim() === ""
        ? undefined
        : await previewDelete(query.value, boundsOf(range, nowNs()), signal);
    },
    [query.value, time.value],
    COUNT_MS,
  );
  const send = async (seen: DeletePreview) => {
    if (isSending.value) return;
    isSending.value = true;
    if (await attempt(requestDelete(seen), `${countOf(seen.count, "line")} deleted`, problem))
      close();
    isSending.value = false;
  };
  return (
    <Dialog title="New delete" kind="broad" close={close}>
      <label>
        Lines of this query{" "}
        <input
          class="mono"
          value={query.value}
          placeholder='{app="shop"} |= "card"'
          spellcheck={false}
          autofocus
          onInput={({ currentTarget }) => (query.value = currentTarget.value)}
        />
      </label>
      <label>
        In this time ({zone.value.name}){" "}
        <input
          value={time.value ?? rangeText(view.value.range, near)}
          onInput={({ currentTarget }) => (time.value = currentTarget.value)}
        />
      </label>
      {/* A count of what stood there before must not be taken for this one's. */}
      <Awaited answer={preview.isFresh ? preview : { isFresh: false }}>
        {(seen) =>
          seen && (
            <>
              <p role="status">
                <b>{countOf(seen.count, "line")}</b> of {shownBounds(seen)}
                {seen.count > seen.lines.length && "; the newest:"}
              </p>
              <SomeLines lines={seen.lines} />
              {seen.count > 0 && (
                <div class="row">
                  <Button kind="main danger" icon="trash2" act={() => send(seen)}>
                    Delete {countOf(seen.count, "line")}
                  </Button>
                </div>
              )}
            </>
          )
        }
      </Awaited>
      <Problem text={problem.value} />
    </Dialog>
  );
}
