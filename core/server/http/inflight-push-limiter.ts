/**
 * Limits the number and bytes of in-flight pushes, so that memory stays bounded however slow the
 * disk is. An excess push is rejected before its body is read, with 503, which agents retry.
 */
import { LimitExceeded } from "../../model/errors.ts";
import type { Meter } from "../../ports/meter.ts";

export interface InflightPushLimiterOptions {
  readonly pushesMax: number;
  /**
   * The limit on the total body size of in-flight pushes. Both compressed and decompressed bytes
   * count.
   */
  readonly bytesMax: number;
  readonly meter: Meter;
}

export class InflightPushLimiter {
  readonly #options: InflightPushLimiterOptions;
  #pushes = 0;
  #bytes = 0;

  constructor(options: InflightPushLimiterOptions) {
    this.#options = options;
  }

  /**
   * Throws LimitExceeded (503) if too many pushes are in flight. The caller must release the
   * permit.
   */
  acquire(): PushPermit {
    const { pushesMax } = this.#options;
    if (this.#pushes >= pushesMax) {
      throw this.#recordRejection(
        "max_inflight_pushes",
        `too many pushes in flight: ${this.#pushes}, limit ${pushesMax}`,
      );
    }
    this.#pushes++;
    this.#updateGauges();
    let reservedBytes = 0;
    return {
      hold: (bytes) => {
        this.#reserveBytes(bytes);
        reservedBytes += bytes;
      },
      release: () => {
        this.#pushes--;
        this.#bytes -= reservedBytes;
        reservedBytes = 0;
        this.#updateGauges();
      },
    };
  }

  #reserveBytes(bytes: number): void {
    const { bytesMax } = this.#options;
    if (this.#bytes + bytes > bytesMax) {
      throw this.#recordRejection(
        "max_inflight_push_bytes",
        `pushes in flight use too much memory: ${this.#bytes} bytes and ${bytes} more, limit ${bytesMax}`,
      );
    }
    this.#bytes += bytes;
  }

  #recordRejection(limit: string, text: string): LimitExceeded {
    this.#options.meter.count("lokits_pushes_refused_total", 1, { limit });
    return new LimitExceeded(limit, `${text} (distributor.${limit})`, { status: 503 });
  }

  #updateGauges(): void {
    const { meter } = this.#options;
    meter.gauge("lokits_inflight_pushes", this.#pushes);
    meter.gauge("lokits_inflight_push_bytes", this.#bytes);
  }
}

export interface PushPermit {
  /**
   * Reserves additional bytes for this push. Throws LimitExceeded (503) if that would exceed the
   * limit.
   */
  readonly hold: (bytes: number) => void;
  readonly release: () => void;
}
