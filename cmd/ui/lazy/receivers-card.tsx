/** Shows where alerts are sent and whether they arrive. Administrators can send a test. */

import { useSignal } from "@preact/signals";
import { errorMessage } from "../state/api.ts";
import { loadReceivers, type Receiver, sendTestAlert } from "../state/receivers.ts";
import { hasAccess } from "../state/session.ts";
import { secondsToNs } from "../state/time-range.ts";
import { abbreviate } from "../text/escape.ts";
import { displayTime } from "../text/time-zone.ts";
import { Button, ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card } from "./components.tsx";

const NAMES: Readonly<Record<string, string>> = {
  alertmanager: "Alertmanager",
  slack: "Slack format",
  discord: "Discord",
  ntfy: "ntfy",
};
const BADGES = {
  ok: { text: "working", style: "" },
  err: { text: "failing", style: "error" },
  unknown: { text: "nothing sent yet", style: "debug" },
};

export function ReceiversCard({ refreshCount }: { refreshCount: number }) {
  const testCount = useSignal(0);
  const isSending = useSignal(false);
  const outcome = useSignal("");
  const result = useAsync(loadReceivers, [refreshCount, testCount.value]);
  const sendTest = async () => {
    if (isSending.value) return;
    isSending.value = true;
    outcome.value = "Sending…";
    outcome.value = await sendTestAlert().then(
      describeTest,
      (error) => `The test was not sent: ${errorMessage(error)}`,
    );
    isSending.value = false;
    testCount.value++;
  };
  const canTest = hasAccess("admin") && Boolean(result.value?.length);
  return (
    <Card title="Notifications" actions={canTest && <Button onClick={sendTest}>Send test</Button>}>
      <p class={outcome.value === "" ? "visually-hidden" : ""} role="status">
        {abbreviate(outcome.value, 300)}
      </p>
      <AsyncContent result={result}>
        {(receivers) =>
          receivers.length === 0 ? (
            <p class="muted">
              This server notifies nobody. For Slack, Mattermost, Discord or ntfy, set{" "}
              <code>ruler.webhook_url</code> and <code>ruler.webhook_format</code>; or set{" "}
              <code>ruler.alertmanager_url</code>.
            </p>
          ) : (
            receivers.map((receiver, index) => <ReceiverRow key={index} receiver={receiver} />)
          )
        }
      </AsyncContent>
    </Card>
  );
}

function describeTest(receivers: readonly Receiver[]): string {
  const failed = receivers.filter(({ health }) => health !== "ok").length;
  if (failed === 0) return "The test was delivered.";
  return receivers.length === 1
    ? "The test failed."
    : `The test failed for ${failed} of ${receivers.length} receivers.`;
}

function ReceiverRow({ receiver }: { receiver: Receiver }) {
  const { kind, address, health, lastDelivery, lastFailure, lastError } = receiver;
  const error = lastFailure && `Last error, ${formatTime(lastFailure)}: ${lastError}`;
  return (
    <div class="item stack receiver">
      <div class="row">
        <h3>{NAMES[kind] ?? "Webhook"}</h3>
        <span class={`badge ${BADGES[health].style}`}>{BADGES[health].text}</span>
        <small>{abbreviate(address)}</small>
        {lastDelivery && <small class="end">last delivery {formatTime(lastDelivery)}</small>}
      </div>
      {health === "err" ? (
        <ErrorMessage text={error} />
      ) : (
        error && <small>{abbreviate(error, 400)}</small>
      )}
    </div>
  );
}

function formatTime(text: string): string {
  return displayTime(secondsToNs(Math.floor(Date.parse(text) / 1000)));
}
