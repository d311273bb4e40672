/** What is seen here, for other people and other programs. */

import { useSignal } from "@preact/signals";
import { type Asked, commandOf, grafanaLink } from "../state/commands.ts";
import { currentLine } from "../state/rows.ts";
import { resolveQuery } from "../state/search.ts";
import { session } from "../state/session.ts";
import { copyLineLink, copyLink, copyMovingLink, fixedRange } from "../state/share.ts";
import { boundsOf, nowNs } from "../state/time-range.ts";
import { serverUrl, view } from "../state/view.ts";
import { shownBounds } from "../text/zone.ts";
import { Button, Choice } from "../view/controls.tsx";
import { Dialog } from "./dialog.tsx";
import { Snippet } from "./pieces.tsx";

export function askedNow(): Asked {
  const { query, tenant } = view.value;
  const bounds = boundsOf(fixedRange(), nowNs());
  return { ...bounds, server: serverUrl(), query: resolveQuery(query, bounds), tenant };
}

export function ShareDialog() {
  const program = useSignal<"lokits" | "logcli" | "curl">("lokits");
  const asked = askedNow();
  const grafana = grafanaLink(session.value?.grafana_url ?? "", asked);
  const { value: line } = currentLine;
  return (
    <Dialog title="Share">
      <p class="soft">
        A link shows {shownBounds(asked)} whenever it is opened. A moving link always ends now.
      </p>
      <div class="row">
        <Button kind="main" icon="link" act={copyLink}>
          Copy link
        </Button>
        {line && <Button act={() => copyLineLink(line)}>Copy link to the line</Button>}
        <Button act={copyMovingLink}>Copy moving link</Button>
        {grafana && (
          <a href={grafana} target="_blank" rel="noreferrer">
            Open in Grafana
          </a>
        )}
      </div>
      <h3>As a command</h3>
      <Choice name="Program" of={program} among={["lokits", "logcli", "curl"]} />
      <Snippet name="command" text={commandOf(program.value, asked)} />
    </Dialog>
  );
}
