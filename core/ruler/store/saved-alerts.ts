/**
 * Saves a rule group's alerts in the chunk bucket, so that any ruler can restore them.
 *
 * They are a versioned JSON record at `lokits/alerts/<tenant>/<hash of the group's names>`. The
 * record is written before a state change is sent, and periodically to show that it is current. A
 * group without alerts has no record.
 */

import { sha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
  UnknownVersion,
} from "../../lib/bytes/versioned-json.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Logger } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { ALERTS_PREFIX } from "../../storage/compactor/keys.ts";
import type { SavedGroup } from "../evaluation/group-state.ts";

export interface SavedAlertsDeps {
  readonly objects: Pick<ObjectStore, "get" | "put" | "delete">;
  readonly logger: Logger;
  /** Unchanged state is rewritten at this interval. */
  readonly renewMs: number;
}

/** No method rejects, because alerts must be sent even if the bucket is unavailable. */
export class SavedAlerts {
  readonly #key: string;
  readonly #deps: SavedAlertsDeps;
  /** Describes what the bucket holds now, to skip needless writes. Undefined if that is unknown. */
  #stored: { readonly stateHash: string; readonly atMs: number } | undefined;
  /** The next state to write. An undefined `group` deletes the object. */
  #pending: { readonly group: SavedGroup | undefined } | undefined;
  #writing: Promise<void> = Promise.resolve();
  /**
   * Whether the object has a newer format than this release knows. It is then never overwritten.
   */
  #isNewerVersion = false;

  constructor(tenant: string, id: string, deps: SavedAlertsDeps) {
    this.#key = `${ALERTS_PREFIX}${tenant}/${(sha256(utf8(id)).subarray(0, 16)).toHex()}`;
    this.#deps = deps;
  }

  /** Returns "unknown" after a failure that is worth retrying. */
  async load(): Promise<SavedGroup | undefined | "unknown"> {
    try {
      const bytes = await this.#deps.objects.get(this.#key);
      const group = bytes && decodeSaved(bytes);
      this.#stored = { stateHash: hashStates(group), atMs: group?.atMs ?? 0 };
      return group;
    } catch (err) {
      this.#isNewerVersion = err instanceof UnknownVersion;
      this.#deps.logger.log("warn", "failed to restore a group's alerts", {
        key: this.#key,
        err,
      });
      return this.#isNewerVersion || err instanceof Corrupt ? undefined : "unknown";
    }
  }

  /** Queued saves are coalesced, so only the latest is written. Undefined deletes the record. */
  save(group: SavedGroup | undefined): Promise<void> {
    if (this.#pending === undefined) this.#writing = this.#writing.then(() => this.#write());
    this.#pending = { group };
    return this.#writing;
  }

  async #write(): Promise<void> {
    const { objects, logger, renewMs } = this.#deps;
    const { group } = this.#pending!;
    this.#pending = undefined;
    const stateHash = hashStates(group);
    const atMs = group?.atMs ?? 0;
    if (
      this.#isNewerVersion ||
      (stateHash === this.#stored?.stateHash && atMs - this.#stored.atMs <= renewMs)
    )
      return;
    this.#stored = undefined;
    try {
      if (group === undefined) await objects.delete(this.#key);
      else await objects.put(this.#key, encodeSaved(group));
      this.#stored = { stateHash, atMs };
    } catch (err) {
      logger.log("warn", "failed to save a group's alerts", { key: this.#key, err });
    }
  }
}

export function encodeSaved({ atMs, rules }: SavedGroup): Uint8Array {
  // Store values as strings, because JSON cannot represent NaN or infinity.
  const written = rules.map(({ alerts, ...rule }) => ({
    ...rule,
    alerts: alerts.map((alert) => ({ ...alert, value: `${alert.value}` })),
  }));
  return encodeVersionedJson({ atMs, rules: written });
}

/** Throws Corrupt. */
export function decodeSaved(bytes: Uint8Array): SavedGroup {
  const fields = decodeVersionedJson(bytes);
  if (fields["crc32c"] === undefined) throw new Corrupt("it has no checksum");
  const rules = (fields["rules"] as SavedGroup["rules"]).map(({ alerts, ...rule }) => ({
    ...rule,
    alerts: alerts.map((alert) => ({ ...alert, value: Number(alert.value) })),
  }));
  return { atMs: readIntegerField(fields, "atMs"), rules };
}

/**
 * Hashes the alerts to detect whether they need saving. Values and annotations are excluded,
 * because they change constantly and the next evaluation recomputes them.
 */
function hashStates(group: SavedGroup | undefined): string {
  if (group === undefined) return "";
  const states = group.rules.map(({ identity, alerts }) => [
    identity,
    alerts.map(({ value: _, annotations: __, ...state }) => state),
  ]);
  return sha256(utf8(JSON.stringify(states))).toHex();
}
