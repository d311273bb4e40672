/** The toolbar above the line list: result count, find, and view options. */

import { runSearch } from "../state/actions.ts";
import { openDialog } from "../state/dialog.ts";
import { findNext, findText, matchCount } from "../state/find.ts";
import { ansiColours, foldsRepeats, largeText, showsRawLines } from "../state/preferences.ts";
import {
  canLoadMore,
  isLive,
  isSorted,
  isTruncated,
  lines,
  loadMore,
  MAX_LOADED_LINES,
  searchDurationMs,
  searchPhase,
} from "../state/search.ts";
import { updateView, view } from "../state/view.ts";
import { totalLines } from "../state/volume.ts";
import { formatCount, pluralize } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { Button, Checkbox, Switch } from "../view/controls.tsx";
import { Menu } from "./menu.tsx";

export function ResultBar() {
  const { isWrapped, oldestFirst } = view.value;
  const isFinished =
    !isLive.value && (searchPhase.value === "ready" || searchPhase.value === "more");
  const setOrder = (oldestFirst: boolean) => {
    updateView({ oldestFirst });
    void runSearch();
  };
  return (
    <div class="result-bar">
      <p role={isLive.value ? undefined : "status"}>
        {formatStatus()}
        {isFinished && (
          <span class="secondary">
            {" "}
            · {formatOrder()} · {formatDuration(searchDurationMs.value)}
          </span>
        )}
      </p>
      {canLoadMore.value && searchPhase.value === "ready" && (
        <Button className="link secondary" onClick={() => loadMore(MAX_LOADED_LINES)}>
          Load{" "}
          {(totalLines.value ?? Infinity) > MAX_LOADED_LINES
            ? `up to ${formatCount(MAX_LOADED_LINES)}`
            : "all"}
        </Button>
      )}
      <div class="tools">
        <small role="status">{findText.value && `${formatCount(matchCount.value)} found`}</small>
        <input
          id="find"
          class="secondary"
          type="search"
          placeholder="Find in loaded lines"
          aria-label="Find in loaded lines"
          value={findText.value}
          onInput={({ currentTarget }) => (findText.value = currentTarget.value)}
          onKeyDown={({ key, shiftKey }) => key === "Enter" && void findNext(shiftKey ? -1 : 1)}
        />
        <Button className="narrow" icon="columns3" onClick={() => openDialog("FieldsDialog")}>
          Fields
        </Button>
        <Button
          icon="code"
          pressed={showsRawLines.value}
          onClick={() => (showsRawLines.value = !showsRawLines.value)}
        >
          Raw
        </Button>
        <Menu label="View" icon="wrapText">
          <Checkbox
            checked={isWrapped}
            onChange={(isWrapped) => updateView({ isWrapped }, { replace: true })}
          >
            Wrap long lines
          </Checkbox>
          {!isLive.value && (
            <Checkbox checked={oldestFirst} onChange={setOrder}>
              Oldest first
            </Checkbox>
          )}
          <Switch state={foldsRepeats}>Collapse repeated lines</Switch>
          <Switch state={ansiColours}>ANSI colours</Switch>
          <Switch state={largeText}>Larger text</Switch>
          <Button icon="columns3" onClick={() => openDialog("ColumnsDialog")}>
            Columns
          </Button>
          <Button icon="menu" onClick={() => openDialog("PlainDialog")}>
            Plain text
          </Button>
        </Menu>
        {!isLive.value && (
          <Button
            className="secondary"
            icon="download"
            onClick={() => openDialog("DownloadDialog")}
          >
            Download
          </Button>
        )}
      </div>
    </div>
  );
}

function formatStatus(): string {
  const { length } = lines.value;
  const loaded = pluralize(length, "line");
  if (isLive.value) return length === 0 ? "Waiting for lines…" : loaded;
  if (searchPhase.value === "loading") return "Searching…";
  if (searchPhase.value === "stopped" || searchPhase.value === "failed")
    return `Stopped after ${loaded}`;
  if (!isTruncated.value) return loaded;
  const { value: total } = totalLines;
  return total ? `${formatCount(length)} of ${pluralize(total, "line")}` : `${loaded} and more`;
}

function formatOrder(): string {
  if (isSorted.value) return "sorted by the query";
  return view.value.oldestFirst ? "oldest first" : "newest first";
}
