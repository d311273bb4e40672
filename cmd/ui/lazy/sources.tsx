/** Shows what `serve --collect` reads and its errors, or how to add a source. */
import type {
  CollectorStatus,
  PastError,
  SourceStatus,
} from "../../../core/model/collector-status.ts";
import { getJson } from "../state/api.ts";
import { hasMultipleTenants, session } from "../state/session.ts";
import { abbreviate } from "../text/escape.ts";
import { pluralize } from "../text/format-number.ts";
import { formatDuration } from "../text/format-time.ts";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Snippet, Table } from "./components.tsx";

const MAX_MESSAGE_CHARS = 1000;
/** Further errors are in the list of containers or files. */
const MAX_SHOWN_ERRORS = 3;
const BADGES = { collecting: "badge", importing: "badge warn", failing: "badge error" };

export function Sources({ refreshCount }: { refreshCount: number }) {
  if (!session.value?.collects)
    return (
      <>
        <p class="muted">
          To add a source, restart the server with <code>--collect</code> and <code>docker</code>,{" "}
          <code>journal</code> or a quoted glob. The flag can be repeated.
        </p>
        <Snippet name="the command" text="lokits serve --collect docker" />
      </>
    );
  if (session.value.selectors)
    return <p class="muted">Only users who can read all streams see the sources.</p>;
  if (hasMultipleTenants()) return <p class="muted">To see the sources, select a single tenant.</p>;
  return <SourceList refreshCount={refreshCount} />;
}

function SourceList({ refreshCount }: { refreshCount: number }) {
  const status = useAsync(
    (signal) => getJson<CollectorStatus>("lokits/api/v1/sources", signal),
    [refreshCount],
  );
  return (
    <AsyncContent result={status}>
      {({ sources, last_error }) => (
        <>
          {sources.length === 0 && <p class="muted">Nothing is collected for this tenant.</p>}
          {sources.map((source) => (
            <Source key={source.name} {...source} />
          ))}
          {last_error && <LastError title="Last error in storing lines" {...last_error} />}
        </>
      )}
    </AsyncContent>
  );
}

function Source({
  name,
  state,
  lines,
  last_line_time,
  last_error,
  targets,
  target_count,
}: SourceStatus) {
  const failing = targets.filter((target) => target.failing).slice(0, MAX_SHOWN_ERRORS);
  const isLastErrorShown = failing.some(({ detail }) => last_error?.message.endsWith(detail));
  return (
    <div class="stack collected" role="group" aria-label={`Source ${name}`}>
      <div class="row">
        <b>{abbreviate(name)}</b>
        <span class={BADGES[state]}>{state}</span>
        <small>
          {pluralize(lines, "line")} since startup
          {last_line_time && `, the newest ${formatAge(last_line_time)}`}
        </small>
      </div>
      {failing.map((target) => (
        <p class="warning" key={target.name}>
          {abbreviate(target.name)}: {abbreviate(target.detail, MAX_MESSAGE_CHARS)}
        </p>
      ))}
      {last_error && !isLastErrorShown && <LastError title="Last error" {...last_error} />}
      {targets.length > failing.length && (
        <details>
          <summary>
            {targets.length < target_count && `The first ${targets.length} of `}
            {pluralize(target_count, /^docker(:|$)/.test(name) ? "container" : "file")}
          </summary>
          <Table
            name={`Logs of ${name}`}
            headers={["Name", "State"]}
            rows={targets.map((target) => [
              <code>{abbreviate(target.name)}</code>,
              abbreviate(target.detail, MAX_MESSAGE_CHARS),
            ])}
          />
        </details>
      )}
    </div>
  );
}

function LastError({ title, time, message }: PastError & { title: string }) {
  return (
    <p class="muted collected">
      {title}, {formatAge(time)}: {abbreviate(message, MAX_MESSAGE_CHARS)}
    </p>
  );
}

export function formatAge(time: string): string {
  return `${formatDuration(Math.max(0, Date.now() - Date.parse(time)))} ago`;
}
