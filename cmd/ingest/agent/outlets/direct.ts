/** To the servers without a queue, for standard input: it has no position to go back to, and whoever writes into it waits. */
import type { Batch } from "../../../../core/agent/batcher.ts";
import { DEFAULT_TRIES, Sender } from "../../../../core/agent/sender.ts";
import { runtime } from "../../../wire/runtime.ts";
import type { Outlet, OutletParts } from "./outlet.ts";
import { FINISH_MS, postTo } from "./push.ts";

export function direct({ config, journal, meter }: OutletParts): Outlet {
  const { clock, random } = runtime;
  const ending = new AbortController();
  const senders = config.clients.map((client) => {
    const own = {
      ...client,
      triesMax: Number(client.http["backoff_config.max_retries"] ?? DEFAULT_TRIES),
    };
    return new Sender({
      config: own,
      post: postTo(own),
      clock,
      random,
      journal,
      meter,
      isAttended: true,
    });
  });
  let [last, unsent] = [Promise.resolve(true), 0];
  const send = async (batches: readonly Batch[]) => {
    for (const batch of batches) {
      const done = await Promise.all(senders.map((sender) => sender.send(batch, ending.signal)));
      if (done.includes(false)) unsent += batch.entries;
    }
    return unsent === 0;
  };
  return {
    saved: new Map(),
    put: (batches) => (last = last.then(() => send(batches))),
    hurry: () => {
      const isWorth = !senders.some(({ isFailing }) => isFailing);
      setTimeout(() => ending.abort(), isWorth ? FINISH_MS : 0).unref();
    },
    close: async () => {
      await last;
      const lost = unsent + Math.max(...senders.map(({ dropped }) => dropped));
      if (lost > 0) throw new Error(`batches with ${lost} lines were not taken whole`);
    },
  };
}
