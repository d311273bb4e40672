/**
 * The delete requests screen. The user can preview and create a request, cancel it before it
 * becomes final, and copy its receipt (the counts of what was removed).
 */

import { useSignal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { ALL_LABEL } from "../../../core/model/matcher.ts";
import { searchInput, toLogQl } from "../state/actions.ts";
import { copyToClipboard } from "../state/clipboard.ts";
import {
  type DeletePreview,
  type DeleteRequest,
  listDeletes,
  previewDelete,
  requestDelete,
  undoDelete,
} from "../state/deletes.ts";
import { hasAccess, hasMultipleTenants, session, settingToEnable } from "../state/session.ts";
import { formatRange, nowNs, parseRange, resolveRange, secondsToNs } from "../state/time-range.ts";
import { view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { displayRange, displayTime, zone } from "../text/time-zone.ts";
import { Button, ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { useInterval } from "../view/use-interval.ts";
import { AsyncContent, Card, LineExcerpt, reportOutcome } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

const STATUS_NAMES: Readonly<Record<string, string>> = { processed: "done", received: "final" };

const PREVIEW_DEBOUNCE_MS = 400;
const REFRESH_MS = 10_000;

export function DeletesScreen() {
  if (session.value?.selectors)
    return (
      <Card title="Deletes">
        <p>Deletes cover the whole tenant, and you can read only some of its streams.</p>
      </Card>
    );
  const setting = settingToEnable("deletes");
  if (setting)
    return (
      <Card title="Deletes">
        <p>
          Deletion is disabled. The setting <code>{setting}</code> enables it.
          {setting === "compactor.retention_enabled" && (
            <>
              {" "}
              So does <code>lokits serve --retention 0</code>, which expires nothing.
            </>
          )}
        </p>
      </Card>
    );
  return hasMultipleTenants() ? (
    <Card title="Deletes">
      <p>Choose one tenant to see its deletes.</p>
    </Card>
  ) : (
    <Deletes />
  );
}

function Deletes() {
  const isAdding = useSignal(false);
  const refreshCount = useSignal(0);
  const errorText = useSignal("");
  const result = useAsync(listDeletes, [refreshCount.value]);
  useInterval(() => refreshCount.value++, REFRESH_MS);
  // A second click must not report that the request no longer exists.
  const undoneIds = useRef(new Set<string>()).current;
  const undo = async (request: DeleteRequest) => {
    if (undoneIds.has(request.request_id)) return;
    undoneIds.add(request.request_id);
    const message = "delete cancelled; the lines are restored";
    if (!(await reportOutcome(undoDelete(request), message, errorText)))
      undoneIds.delete(request.request_id);
    refreshCount.value++;
  };
  const close = () => {
    isAdding.value = false;
    refreshCount.value++;
  };
  return (
    <Card
      title="Deletes"
      actions={
        hasAccess("admin") && (
          <Button icon="plus" onClick={() => (isAdding.value = true)}>
            New delete
          </Button>
        )
      }
    >
      <p class="muted">
        Deleted lines are hidden from queries immediately, and removed from storage once the request
        is final.
      </p>
      {!hasAccess("admin") && (
        <p class="warning">
          To delete or undo you need the permission <code>admin</code> for this tenant.
        </p>
      )}
      <ErrorMessage text={errorText.value} />
      <AsyncContent result={result}>
        {(requests) =>
          requests.length === 0 ? (
            <p class="item">Nothing has been deleted.</p>
          ) : (
            requests.map((request) => (
              <DeleteRow key={request.request_id} request={request} undo={() => undo(request)} />
            ))
          )
        }
      </AsyncContent>
      {isAdding.value && <NewDelete close={close} />}
    </Card>
  );
}

function DeleteRow({ request, undo }: { request: DeleteRequest; undo: () => unknown }) {
  const { query, start_time, end_time, status, cancel_until = 0, receipt } = request;
  // A delete request includes its last millisecond.
  const exclusiveEnd = secondsToNs(end_time + 0.001);
  const canUndo = 1000 * cancel_until > Date.now();
  return (
    <div class="item row" role="group" aria-label={abbreviate(query)}>
      <div class="grow">
        <code>{abbreviate(query, 2000)}</code>
        <p class="muted">
          {displayRange({ start: secondsToNs(start_time), end: exclusiveEnd })}
          {request.author && ` · requested by ${abbreviate(request.author)}`}
          {canUndo && ` · final at ${displayTime(secondsToNs(cancel_until))}`}
          {receipt &&
            ` · ${formatCount(receipt.lines_matched)} matched, ${formatCount(receipt.lines_removed)} removed, ${pluralize(receipt.chunks_rewritten, "chunk")} rewritten`}
        </p>
      </div>
      <span class={status === "processed" ? "badge" : "badge warn"}>
        {canUndo ? "hidden" : (STATUS_NAMES[status] ?? status)}
      </span>
      {canUndo && hasAccess("admin") && (
        <Button icon="undo2" onClick={undo}>
          Undo
        </Button>
      )}
      {receipt && (
        <Button
          icon="copy"
          onClick={() => copyToClipboard(JSON.stringify(request, undefined, 2), "receipt")}
        >
          Copy receipt
        </Button>
      )}
    </div>
  );
}

function NewDelete({ close }: { close: () => void }) {
  const timeContext = { zone: zone.value, now: nowNs() };
  const query = useSignal("");
  useAsync(async (signal) => {
    const logql = await toLogQl(searchInput.value, signal);
    // Never prefill a query that would delete from all streams.
    if (!logql.includes(ALL_LABEL)) query.value ||= logql;
  }, []);
  // The range that the user typed. While it is undefined, the search's range applies.
  const typedRange = useSignal<string | undefined>(undefined);
  const errorText = useSignal("");
  const isSending = useSignal(false);
  const preview = useAsync(
    async (signal) => {
      const range =
        typedRange.value === undefined
          ? view.value.range
          : parseRange(typedRange.value, timeContext);
      if (range === undefined)
        throw new Error("Invalid time range. Try 3d, yesterday or 13:00 to 14:30.");
      return query.value.trim() === ""
        ? undefined
        : await previewDelete(query.value, resolveRange(range, nowNs()), signal);
    },
    [query.value, typedRange.value],
    PREVIEW_DEBOUNCE_MS,
  );
  const send = async (previewed: DeletePreview) => {
    if (isSending.value) return;
    isSending.value = true;
    const successMessage = `${pluralize(previewed.count, "line")} deleted`;
    if (await reportOutcome(requestDelete(previewed), successMessage, errorText)) close();
    isSending.value = false;
  };
  return (
    <Dialog title="New delete" className="wide-dialog" close={close}>
      <label>
        Search or log query{" "}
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
        Time range ({zone.value.name}){" "}
        <input
          value={typedRange.value ?? formatRange(view.value.range, timeContext)}
          onInput={({ currentTarget }) => (typedRange.value = currentTarget.value)}
        />
      </label>
      {/* Hide a stale preview, so that its count is not mistaken for this query's. */}
      <AsyncContent result={preview.isFresh ? preview : { isFresh: false }}>
        {(previewed) =>
          previewed && (
            <>
              <p role="status">
                <b>{pluralize(previewed.count, "line")}</b> of {displayRange(previewed)}
                {previewed.count > previewed.lines.length && "; the newest:"}
              </p>
              {previewed.query !== query.value.trim() && (
                <code class="muted">{abbreviate(previewed.query, 2000)}</code>
              )}
              {previewed.query.includes(ALL_LABEL) && (
                <p class="warning">This deletes the matching lines of all streams.</p>
              )}
              <LineExcerpt lines={previewed.lines} />
              {previewed.count > 0 && (
                <div class="row">
                  <Button className="main danger" icon="trash2" onClick={() => send(previewed)}>
                    Delete {pluralize(previewed.count, "line")}
                  </Button>
                </div>
              )}
            </>
          )
        }
      </AsyncContent>
      <ErrorMessage text={errorText.value} />
    </Dialog>
  );
}
