/** Cards of the server screen: module states, ring members, and operator actions. */
import { useSignal } from "@preact/signals";
import { apiFetch, getJson, post } from "../state/api.ts";
import { session } from "../state/session.ts";
import { abbreviate } from "../text/escape.ts";
import { formatDuration } from "../text/format-time.ts";
import { Button, ErrorMessage } from "../view/controls.tsx";
import { useAsync } from "../view/use-async.ts";
import { AsyncContent, Card, reportOutcome, Table } from "./components.tsx";

export const fetchText = async (path: string, signal: AbortSignal) =>
  (await (await apiFetch(path, { signal })).text()).trim();

export function ModulesCard({ refreshCount }: { refreshCount: number }) {
  const modules = useAsync(
    async (signal) =>
      (await fetchText("services", signal)).split("\n").map((line) => line.split(" => ")),
    [refreshCount],
  );
  const ring = useAsync(
    (signal) =>
      getJson<{ shards: Record<"id" | "state" | "address" | "timestamp", string>[] }>(
        "ring",
        signal,
      ),
    [refreshCount],
  );
  const running = modules.value?.filter(([, state]) => state === "Running").length;
  return (
    <Card
      title="Parts and ring"
      actions={
        modules.value && (
          <small>
            {running} of {modules.value.length} running
          </small>
        )
      }
    >
      <AsyncContent result={modules}>
        {(all) => (
          <div class="row">
            {all.map(([name, state]) => (
              <span key={name} class={state === "Running" ? "badge" : "badge warn"}>
                {name}
                {state !== "Running" && `: ${state}`}
              </span>
            ))}
          </div>
        )}
      </AsyncContent>
      {ring.value && (
        <Table name="Members of the ring" headers={["Member", "Address", "State", "#Heartbeat"]}>
          {ring.value.shards.map(({ id, address, state, timestamp }) => (
            <tr key={id}>
              <td>{abbreviate(id)}</td>
              <td>
                <code>{abbreviate(address)}</code>
              </td>
              <td>{state.toLowerCase()}</td>
              <td class="number">
                {formatDuration(Math.max(0, Date.now() - Date.parse(timestamp)))} ago
              </td>
            </tr>
          ))}
        </Table>
      )}
    </Card>
  );
}

export function OperationsCard() {
  const problem = useSignal("");
  const changes = useSignal(0);
  const level = useAsync(
    (signal) => getJson<{ message: string }>("log_level", signal),
    [changes.value],
  );
  const setLevel = async (log_level: string) => {
    await reportOutcome(post("log_level", { log_level }), `log level is ${log_level}`, problem);
    changes.value++;
  };
  return (
    <Card title="Operating">
      {session.value!.tenants.admin.includes("*") ? (
        <div class="row">
          <label class="row">
            Log level
            <select
              value={level.value?.message.split(" ").at(-1)}
              onChange={({ currentTarget }) => setLevel(currentTarget.value)}
            >
              {["debug", "info", "warn", "error"].map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          </label>
          <Button
            icon="hardDrive"
            onClick={() =>
              reportOutcome(post("flush", {}), "the server writes its memory to the store", problem)
            }
          >
            Write memory to the store
          </Button>
        </div>
      ) : (
        <p>
          This needs the right <code>admin</code> for all tenants.
        </p>
      )}
      <ErrorMessage text={problem.value} />
      <small>
        Only from the server's own machine, unless <code>server.admin_routes</code> opens it to
        others.
      </small>
    </Card>
  );
}
