/** Downloads every line of the search. Closing the dialog cancels the download. */
import { useSignal } from "@preact/signals";
import { download, MAX_DOWNLOAD_BYTES } from "../state/download.ts";
import { formatCommand } from "../state/export-query.ts";
import { extractSelector, listGlobalStages } from "../state/query-edit.ts";
import { activeSearch } from "../state/search.ts";
import { view } from "../state/view.ts";
import { FILE_FORMATS, type FileFormat } from "../text/file-formats.ts";
import { formatBytes, pluralize } from "../text/format-number.ts";
import { displayRange } from "../text/time-zone.ts";
import { Button, ErrorMessage, SegmentedControl, Switch } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { Snippet } from "./components.tsx";
import { Dialog } from "./dialog.tsx";
import { currentQueryRequest } from "./share-dialog.tsx";

export function DownloadDialog() {
  const format = useSignal<FileFormat>("log");
  const gzip = useSignal(false);
  // Each click on "Save file" starts a download.
  const saveClickCount = useSignal(0);
  const received = useSignal({ lines: 0, bytes: 0 });
  const { value: request } = activeSearch;
  // Once the file is saved, the value is the list of the server's warnings.
  const saved = useAsync(
    async (signal) => {
      if (saveClickCount.value === 0) return undefined;
      const columns = view.value.columns.map(({ name }) => name);
      const onProgress = (lines: number, bytes: number) => (received.value = { lines, bytes });
      return await download(request!, {
        format: format.value,
        gzip: gzip.value,
        columns,
        onProgress,
        signal,
      });
    },
    [saveClickCount.value],
  );
  if (request === undefined) return null;
  // The size of a filtered result is known only after it has been received.
  const bytes = Math.max(
    received.value.bytes,
    request.query === extractSelector(request.query) ? request.cost.bytes : 0,
  );
  const amount = `${pluralize(received.value.lines, "line")}, ${formatBytes(received.value.bytes)}`;
  return (
    <Dialog title="Download">
      {bytes > MAX_DOWNLOAD_BYTES ? (
        <>
          <p role="alert">
            More than {formatBytes(MAX_DOWNLOAD_BYTES)} is too large to download in a browser. This
            command saves all of it:
          </p>
          <Snippet
            name="command"
            text={`${formatCommand("lokits", currentQueryRequest(request.query), 0)} --forward > lines.log`}
          />
        </>
      ) : (
        <>
          <p class="muted">
            Every matching line of {displayRange(request)}, loaded or not
            {listGlobalStages(request.query).length === 0 && ", oldest first"}.
          </p>
          <div class="row">
            <SegmentedControl
              name="Format"
              state={format}
              options={["log", "jsonl", "csv"]}
              format={(item) => FILE_FORMATS[item].name}
            />
            <Switch state={gzip}>Compress with gzip</Switch>
          </div>
          <div class="row">
            <Button className="main" icon="download" onClick={() => saveClickCount.value++}>
              Save file
            </Button>
            {saveClickCount.value > 0 && !saved.isFresh && `${amount} …`}
            <span role="status">{saved.isFresh && saved.value && `Saved ${amount}`}</span>
          </div>
          <ErrorMessage text={saved.errorText ?? saved.value?.join("\n")} />
        </>
      )}
    </Dialog>
  );
}
