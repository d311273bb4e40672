/** `--store`: batches become chunks of a bucket. Positions are saved when the index is, so a run that is killed is run again. */
import type { Batch } from "../../../../core/agent/batcher.ts";
import { Delivered } from "../../../../core/agent/delivered.ts";
import { withExternalLabels } from "../../../../core/agent/external-labels.ts";
import type { Put } from "../../../../core/agent/intake.ts";
import { copyRows } from "../../../../core/chunk/sort.ts";
import { snappyDecodeBlock } from "../../../../core/compress/snappy.ts";
import { decodeProto } from "../../../../core/distributor/decode-proto.ts";
import { parseLabels } from "../../../../core/distributor/parse-labels.ts";
import { StoreSink } from "../../sinks.ts";
import { reasonOf } from "../sources/source.ts";
import type { Outlet, OutletParts } from "./outlet.ts";
import { loadPositions, lockPositions, placeOf, savePositions } from "./positions-file.ts";

export interface BucketPlace {
  readonly store: string;
  /** Loki's configuration. */
  readonly config: string | undefined;
  readonly tenant: string | undefined;
}

/** The first client gives its tenant and its external labels. */
export async function intoBucket(
  bucket: BucketPlace,
  { config, journal }: OutletParts,
): Promise<Outlet> {
  const [{ settings }, client] = [config, config.clients[0]];
  const hasPositions = config.namesPositions && settings["target_config.stdin"] !== true;
  const place = hasPositions ? placeOf(settings) : undefined;
  const usual = await StoreSink.open({
    ...bucket,
    tenant: bucket.tenant ?? (client?.tenant || undefined),
  });
  const sinks = new Map([["", usual]]);
  const unlock = place && lockPositions(place);
  const state = place ? loadPositions(place) : { clients: new Map(), positions: new Map() };
  const delivered = new Delivered(["bucket"], state);
  let [last, failure] = [Promise.resolve(true), undefined as unknown];
  const store = async ({ tenant, body }: Batch) => {
    if (!sinks.has(tenant)) sinks.set(tenant, usual.of(tenant));
    const whole = client?.externalLabels.length
      ? withExternalLabels(body, client.externalLabels)
      : body;
    for (const { labelText, rows } of decodeProto(snappyDecodeBlock(whole, 1 << 30))) {
      const labels = parseLabels(labelText).filter(([, value]) => value !== "");
      // The text of the rows is that of the whole batch.
      const own = copyRows(rows);
      if (labels.length > 0) await sinks.get(tenant)!.add(labels, own);
      else journal.log("error", "lines without a label cannot be stored", { lines: rows.rows });
    }
  };
  const put: Put = async (batches, positions) => {
    try {
      for (const batch of batches) await store(batch);
    } catch (error) {
      failure = error;
      return false;
    }
    delivered.sent("bucket", { seq: delivered.seq + 1, positions, batches });
    return true;
  };
  return {
    saved: state.positions,
    put: (batches, positions) => (last = last.then((isWell) => isWell && put(batches, positions))),
    close: async () => {
      try {
        if (!(await last)) throw failure;
        for (const sink of sinks.values()) await sink.close();
        if (place) savePositions(place, { ...delivered.state, clients: state.clients }, new Set());
      } catch (error) {
        const left = new Set<string>();
        for (const sink of sinks.values()) left.add(await sink.abandon());
        throw new Error([reasonOf(error), ...left].join("; "), { cause: error });
      } finally {
        unlock?.();
      }
    },
  };
}
