/** Shares the current search as a link or as a command line. */

import { useSignal } from "@preact/signals";
import { searchInput, toLogQl } from "../state/actions.ts";
import { formatCommand, grafanaLink, type QueryRequest } from "../state/export-query.ts";
import { currentLine } from "../state/rows.ts";
import { activeSearch, resolveQuery } from "../state/search.ts";
import { session } from "../state/session.ts";
import { absoluteRange, copyLineLink, copyLink, copyRelativeLink } from "../state/share.ts";
import { nowNs, resolveRange } from "../state/time-range.ts";
import { serverUrl, view } from "../state/view.ts";
import { displayRange } from "../text/time-zone.ts";
import { Button, ErrorMessage, SegmentedControl } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { Snippet } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

export function currentQueryRequest(query: string): QueryRequest {
  const { tenant } = view.value;
  const bounds = resolveRange(absoluteRange(), nowNs());
  return { ...bounds, server: serverUrl(), query: resolveQuery(query, bounds), tenant };
}

export function ShareDialog() {
  const program = useSignal<"lokits" | "logcli" | "curl">("lokits");
  // A search that failed or awaits confirmation is not active, but can still be shared.
  const translated = useAsync((signal) => toLogQl(searchInput.value, signal), []);
  const logql = activeSearch.value?.query ?? translated.value;
  const request = currentQueryRequest(logql ?? "");
  const grafana = logql && grafanaLink(session.value?.grafana_url ?? "", request);
  const { value: line } = currentLine;
  return (
    <Dialog title="Share">
      <p class="muted">
        A link shows {displayRange(request)} whenever it is opened. A relative link always ends now.
      </p>
      <div class="row">
        <Button className="main" icon="link" onClick={copyLink}>
          Copy link
        </Button>
        {line && <Button onClick={() => copyLineLink(line)}>Copy link to the line</Button>}
        <Button onClick={copyRelativeLink}>Copy relative link</Button>
        {grafana && (
          <a href={grafana} target="_blank" rel="noreferrer">
            Open in Grafana
          </a>
        )}
      </div>
      <h3>As a command</h3>
      <SegmentedControl name="Program" state={program} options={["lokits", "logcli", "curl"]} />
      {logql ? (
        <Snippet name="command" text={formatCommand(program.value, request)} />
      ) : (
        <ErrorMessage text={translated.errorText} />
      )}
    </Dialog>
  );
}
