/**
 * The agent's sink for standard input. It sends batches without a disk queue: a pipe has no
 * position to resume from, and the writing process can simply be blocked while a push is retried.
 */
import type { Batch } from "../../../core/agent/batcher.ts";
import { Sender } from "../../../core/agent/sender.ts";
import { runtime } from "../../platform/runtime.ts";
import { createPushClient, SHUTDOWN_GRACE_MS } from "./push-client.ts";
import type { Sink, SinkDeps } from "./sink.ts";

export function createDirectSink({ config, logger, meter }: SinkDeps): Sink {
  const { clock, random } = runtime;
  const controller = new AbortController();
  const senders = config.clients.map(
    (client) =>
      new Sender({
        config: client,
        post: createPushClient(client),
        clock,
        random,
        logger,
        meter,
        isInteractive: true,
      }),
  );
  let lastPut = Promise.resolve(true);
  let unsentLines = 0;
  const send = async (batches: readonly Batch[]) => {
    for (const batch of batches) {
      const done = await Promise.all(
        senders.map((sender) => sender.send(batch, controller.signal)),
      );
      if (done.includes(false)) unsentLines += batch.entries;
    }
    return unsentLines === 0;
  };
  return {
    savedPositions: new Map(),
    // Puts are chained, so that batches are sent in order.
    put: (batches) => (lastPut = lastPut.then(() => send(batches))),
    beginShutdown: () => {
      const shouldWait = !senders.some(({ isFailing }) => isFailing);
      setTimeout(() => controller.abort(), shouldWait ? SHUTDOWN_GRACE_MS : 0).unref();
    },
    close: async () => {
      await lastPut;
      const lostLines = unsentLines + Math.max(...senders.map(({ dropped }) => dropped));
      if (lostLines > 0) throw new Error(`batches with ${lostLines} lines were not fully accepted`);
    },
  };
}
