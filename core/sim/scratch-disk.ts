import { ByteWriter } from "../lib/bytes/writer.ts";
import { Scratch, type ScratchBuffer } from "../lib/spill/scratch.ts";
import { assert } from "../model/errors.ts";
import type { ScratchDisk, ScratchFile } from "../ports/scratch-disk.ts";

/** A scratch disk in memory. By default, buffers are so small that all work spills. */
export class SimScratchDisk implements ScratchDisk {
  readonly name = "the simulated disk";
  readonly maxBufferBytes: number;
  /** Runs before each write, and may throw as a full disk or a killed process would. */
  beforeWrite: (bytes: number) => void = () => {};
  usedBytes = 0;
  writtenBytes = 0;

  constructor(maxBufferBytes = 16) {
    this.maxBufferBytes = maxBufferBytes;
  }

  createFile(): ScratchFile {
    const content = new ByteWriter();
    let isOpen = true;
    return {
      append: (bytes) => {
        assert(isOpen, "a scratch file was written after it was closed");
        this.beforeWrite(bytes.length);
        content.raw(bytes);
        this.usedBytes += bytes.length;
        this.writtenBytes += bytes.length;
      },
      read: (target, offset) => {
        assert(isOpen, "a scratch file was read after it was closed");
        target.set(content.view(offset).subarray(0, target.length));
      },
      close: () => {
        if (isOpen) this.usedBytes -= content.size;
        isOpen = false;
      },
    };
  }
}

export function createSimScratch(bufferBytes = 16): Scratch {
  return new Scratch({ disk: new SimScratchDisk(bufferBytes), bufferBytes });
}

/** Returns the bytes as a buffer on a simulated disk, in the smallest pages. */
export function toScratchBuffer(bytes: Uint8Array): ScratchBuffer {
  const buffer = createSimScratch().createBuffer();
  buffer.append(bytes);
  return buffer;
}
