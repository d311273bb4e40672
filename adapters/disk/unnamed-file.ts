import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert } from "../../core/model/errors.ts";
import type { ScratchDisk } from "../../core/ports/scratch-disk.ts";

/**
 * Opens a temporary file and unlinks it immediately, so that it is freed even if the process is
 * killed.
 */
function openUnnamedFile(parent: string): number {
  const directory = mkdtempSync(join(parent, "lokits-spill-"));
  try {
    return openSync(join(directory, "spill"), "a+");
  } finally {
    try {
      rmSync(directory, { recursive: true });
    } catch {
      // Some file systems cannot remove an open file, which is no reason to fail.
    }
  }
}

const UNREACHABLE_FILES = new FinalizationRegistry(closeSync);

/** Keeps scratch data in unnamed files. The directory is created when it is first needed. */
export function createScratchDisk(directory = tmpdir()): ScratchDisk {
  return {
    name: directory,
    createFile() {
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      const state = { descriptor: openUnnamedFile(directory), isOpen: true };
      UNREACHABLE_FILES.register(state, state.descriptor, state);
      const getDescriptor = () => {
        // The number of a closed descriptor may already belong to another file.
        assert(state.isOpen, "a scratch file was used after it was closed");
        return state.descriptor;
      };
      return {
        append: (bytes) => writeFileSync(getDescriptor(), bytes),
        read: (target, offset) => void readSync(getDescriptor(), target, 0, target.length, offset),
        close() {
          UNREACHABLE_FILES.unregister(state);
          if (state.isOpen) closeSync(state.descriptor);
          state.isOpen = false;
        },
      };
    },
  };
}
