/**
 * The sink for standard input: sends without a queue, because a pipe has no position to resume from
 * and its writer can block.
 */
import type { Batch } from "../../../core/agent/batcher.ts";
import { DEFAULT_ATTEMPTS, Sender } from "../../../core/agent/sender.ts";
import { runtime } from "../../platform/runtime.ts";
import { createPushClient, SHUTDOWN_GRACE_MS } from "./push-client.ts";
import type { Sink, SinkDeps } from "./sink.ts";

export function createDirectSink({ config, logger, meter }: SinkDeps): Sink {
  const { clock, random } = runtime;
  const controller = new AbortController();
  const senders = config.clients.map((client) => {
    const clientConfig = {
      ...client,
      triesMax: Number(client.http["backoff_config.max_retries"] ?? DEFAULT_ATTEMPTS),
    };
    return new Sender({
      config: clientConfig,
      post: createPushClient(clientConfig),
      clock,
      random,
      logger,
      meter,
      isInteractive: true,
    });
  });
  let last = Promise.resolve(true);
  let unsent = 0;
  const send = async (batches: readonly Batch[]) => {
    for (const batch of batches) {
      const done = await Promise.all(
        senders.map((sender) => sender.send(batch, controller.signal)),
      );
      if (done.includes(false)) unsent += batch.entries;
    }
    return unsent === 0;
  };
  return {
    saved: new Map(),
    put: (batches) => (last = last.then(() => send(batches))),
    beginShutdown: () => {
      const shouldWait = !senders.some(({ isFailing }) => isFailing);
      setTimeout(() => controller.abort(), shouldWait ? SHUTDOWN_GRACE_MS : 0).unref();
    },
    close: async () => {
      await last;
      const lost = unsent + Math.max(...senders.map(({ dropped }) => dropped));
      if (lost > 0) throw new Error(`batches with ${lost} lines were not fully accepted`);
    },
  };
}
