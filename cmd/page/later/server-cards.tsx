/** The lower part of the server's screen: parts and ring, and what operators can do. */
import { useSignal } from "@preact/signals";
import { ask, getJson, post } from "../state/api.ts";
import { session } from "../state/session.ts";
import { shownShort } from "../text/marks.ts";
import { spanText } from "../text/times.ts";
import { Button, Problem } from "../view/controls.tsx";
import { useAnswer } from "../view/use-answer.ts";
import { Awaited, attempt, Card, Table } from "./pieces.tsx";

export const textOf = async (path: string, signal: AbortSignal) =>
  (await (await ask(path, { signal })).text()).trim();

export function Parts({ turn }: { turn: number }) {
  const parts = useAnswer(
    async (signal) =>
      (await textOf("services", signal)).split("\n").map((line) => line.split(" => ")),
    [turn],
  );
  const ring = useAnswer(
    (signal) =>
      getJson<{ shards: Record<"id" | "state" | "address" | "timestamp", string>[] }>(
        "ring",
        signal,
      ),
    [turn],
  );
  const running = parts.value?.filter(([, state]) => state === "Running").length;
  return (
    <Card
      title="Parts and ring"
      tools={
        parts.value && (
          <small>
            {running} of {parts.value.length} running
          </small>
        )
      }
    >
      <Awaited answer={parts}>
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
      </Awaited>
      {ring.value && (
        <Table name="Members of the ring" heads={["Member", "Address", "State", "#Heartbeat"]}>
          {ring.value.shards.map(({ id, address, state, timestamp }) => (
            <tr key={id}>
              <td>{shownShort(id)}</td>
              <td>
                <code>{shownShort(address)}</code>
              </td>
              <td>{state.toLowerCase()}</td>
              <td class="number">
                {spanText(Math.max(0, Date.now() - Date.parse(timestamp)))} ago
              </td>
            </tr>
          ))}
        </Table>
      )}
    </Card>
  );
}

export function Operating() {
  const problem = useSignal("");
  const changes = useSignal(0);
  const level = useAnswer(
    (signal) => getJson<{ message: string }>("log_level", signal),
    [changes.value],
  );
  const setLevel = async (log_level: string) => {
    await attempt(post("log_level", { log_level }), `log level is ${log_level}`, problem);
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
            act={() =>
              attempt(post("flush", {}), "the server writes its memory to the store", problem)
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
      <Problem text={problem.value} />
      <small>
        Only from the server's own machine, unless <code>server.admin_routes</code> opens it to
        others.
      </small>
    </Card>
  );
}
