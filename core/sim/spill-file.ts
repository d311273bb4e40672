import { crc32c } from "../lib/bytes/crc32c.ts";
import { Unavailable } from "../model/errors.ts";
import type { SpillFile } from "../ports/spill-file.ts";

/** Returns a spill file in memory, with a copy of the bytes. */
export function createSpillFile(bytes: Uint8Array): SpillFile {
  const content = bytes.slice();
  const createDamageError = () => new Unavailable("the spill file is damaged");
  return {
    createDamageError,
    async read(offset, size, checksum) {
      const range = content.slice(offset, offset + size);
      if (checksum !== undefined && crc32c(range) !== checksum) throw createDamageError();
      return range;
    },
  };
}
