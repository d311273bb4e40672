/**
 * The agent's sink for `--store`: writes batches directly to an object store as chunks. The index
 * and the read positions are saved only on close, so a killed run reads its input again.
 */
import type { Batch } from "../../../core/agent/batcher.ts";
import { CommittedPositions } from "../../../core/agent/committed-positions.ts";
import type { Put } from "../../../core/agent/processor.ts";
import { withExternalLabels } from "../../../core/agent/split-batch.ts";
import { decodeProto } from "../../../core/ingest/codec/decode-proto.ts";
import { snappyDecodeBlock } from "../../../core/lib/compress/snappy.ts";
import { parseLabels } from "../../../core/lib/labels/parse-labels.ts";
import { copyRows } from "../../../core/storage/chunk/sort.ts";
import { StoreSink } from "../../stores/import/sinks.ts";
import {
  getPositionsLocation,
  loadPositions,
  lockPositions,
  savePositions,
} from "../positions-file.ts";
import { errorMessage } from "../sources/source.ts";
import type { Sink, SinkDeps } from "./sink.ts";

const MAX_DECODED_BATCH_BYTES = 1 << 30;

export interface BucketOptions {
  /** The URL of the object store, such as `s3://logs`. */
  readonly store: string;
  /** The path of a Loki configuration file (`--store-config`). */
  readonly config: string | undefined;
  readonly tenant: string | undefined;
}

/**
 * Opens the sink. The default tenant and the external labels come from the first configured client.
 */
export async function openBucketSink(
  bucket: BucketOptions,
  { config, logger }: SinkDeps,
): Promise<Sink> {
  const { settings } = config;
  const client = config.clients[0];
  const hasPositions = config.hasPositionsFile && settings["target_config.stdin"] !== true;
  const location = hasPositions ? getPositionsLocation(settings) : undefined;
  const defaultSink = await StoreSink.open({
    ...bucket,
    tenant: bucket.tenant ?? (client?.tenant || undefined),
  });
  // The sink of each tenant. "" stands for batches that name no tenant.
  const sinks = new Map([["", defaultSink]]);
  const unlock = location && lockPositions(location);
  const state = location ? loadPositions(location) : { clients: new Map(), positions: new Map() };
  // The bucket acts as the only client, so positions are committed as soon as a put is done.
  const committed = new CommittedPositions(["bucket"], state);
  let lastPut = Promise.resolve(true);
  let failure = undefined as unknown;
  const storeBatch = async (batch: Batch) => {
    const { tenant } = batch;
    if (!sinks.has(tenant)) sinks.set(tenant, defaultSink.forTenant(tenant));
    const body = withExternalLabels(batch, client?.externalLabels ?? []);
    for (const { labelText, rows } of decodeProto(
      snappyDecodeBlock(body, MAX_DECODED_BATCH_BYTES),
    )) {
      const labels = parseLabels(labelText).filter(([, value]) => value !== "");
      // Copy the rows, which would otherwise pin the buffer of the whole batch.
      const copied = copyRows(rows);
      if (labels.length > 0) await sinks.get(tenant)!.add(labels, copied);
      else logger.log("error", "lines without a label cannot be stored", { lines: rows.rows });
    }
  };
  const put: Put = async (batches, positions) => {
    try {
      for (const batch of batches) await storeBatch(batch);
    } catch (error) {
      failure = error;
      return false;
    }
    committed.markSent("bucket", { seq: committed.seq + 1, positions, batches });
    return true;
  };
  return {
    savedPositions: state.positions,
    // Puts run one at a time, and all are skipped after the first failure.
    put: (batches, positions) =>
      (lastPut = lastPut.then((succeeded) => succeeded && put(batches, positions))),
    close: async () => {
      try {
        if (!(await lastPut)) throw failure;
        for (const sink of sinks.values()) await sink.close();
        // Keep the real clients' queue progress, instead of saving that of "bucket".
        if (location)
          savePositions(location, { ...committed.state, clients: state.clients }, new Set());
      } catch (error) {
        const cleanupNotes = new Set<string>();
        for (const sink of sinks.values()) cleanupNotes.add(await sink.abandon());
        throw new Error([errorMessage(error), ...cleanupNotes].join("; "), { cause: error });
      } finally {
        unlock?.();
      }
    },
  };
}
