/**
 * Local disk space for work that does not fit in memory. Its files end with their process, so a
 * crash leaves nothing behind. Calls are synchronous, because index readers are.
 */
export interface ScratchDisk {
  /** Names the place in messages. */
  readonly name: string;
  /** Makes work spill sooner than its memory requires. */
  readonly maxBufferBytes?: number;
  /** A file that is never closed is freed once it is unreachable. */
  createFile(): ScratchFile;
}

export interface ScratchFile {
  /** After a failure, earlier bytes can still be read, but nothing more may be appended. */
  append(bytes: Uint8Array): void;
  /** Fills `target` with the bytes from `offset` on. */
  read(target: Uint8Array, offset: number): void;
  close(): void;
}
