/**
 * CRC-32C (Castagnoli), the checksum of Loki's storage formats. Long inputs use a WebAssembly
 * module (the kernel), which is about twice as fast. Short inputs, and runtimes without
 * WebAssembly, use JavaScript with 16 lookup tables that together consume 16 bytes per step
 * ("slicing-by-16").
 */

import { CRC32C_WASM } from "./kernels.gen.ts";
import { startKernel } from "./wasm-kernel.ts";

const POLYNOMIAL = 0x82f63b78;

/** Built on first use, since many commands load this module and compute no checksum. */
let cachedTables: Int32Array | undefined;

function getTables(): Int32Array {
  cachedTables ??= makeTables();
  return cachedTables;
}

/** Below this, copying into the kernel costs more than the kernel saves. */
const MIN_KERNEL_SIZE = 256;
/** How far back the kernel's folding algorithm reads (see core/lib/bytes/kernels/crc32c.as). */
export const FOLD_REACH = 836;
/** From this size on, folding is faster than the tables. */
export const MIN_FOLD_SIZE = 3 * FOLD_REACH;

/** Returns the CRC-32C of bytes[start, end). `seed` is the CRC of the preceding data, or 0. */
export function crc32c(bytes: Uint8Array, start = 0, end = bytes.length, seed = 0): number {
  if (end - start < MIN_KERNEL_SIZE) return crc32cWithoutWasm(bytes, start, end, seed);
  if (kernel === undefined) kernel = startCrc() ?? null;
  if (kernel === null) return crc32cWithoutWasm(bytes, start, end, seed);
  let crc = seed;
  for (let offset = start; offset < end; offset += WINDOW_SIZE) {
    const piece = bytes.subarray(offset, Math.min(end, offset + WINDOW_SIZE));
    kernel.memory.set(piece, WINDOW_OFFSET);
    const checksum = piece.length < MIN_FOLD_SIZE ? kernel.crc32c : kernel.fold;
    crc = checksum(WINDOW_OFFSET, WINDOW_OFFSET + piece.length, crc);
  }
  return crc >>> 0;
}

/** Like `crc32c`, without WebAssembly. */
export function crc32cWithoutWasm(
  bytes: Uint8Array,
  start = 0,
  end = bytes.length,
  seed = 0,
): number {
  let crc = ~seed;
  let offset = start;
  const tables = getTables();
  for (const last = end - 15; offset < last; offset += 16) {
    crc =
      tables[0xf00 + ((bytes[offset]! ^ crc) & 255)]! ^
      tables[0xe00 + ((bytes[offset + 1]! ^ (crc >>> 8)) & 255)]! ^
      tables[0xd00 + ((bytes[offset + 2]! ^ (crc >>> 16)) & 255)]! ^
      tables[0xc00 + (bytes[offset + 3]! ^ (crc >>> 24))]! ^
      tables[0xb00 + bytes[offset + 4]!]! ^
      tables[0xa00 + bytes[offset + 5]!]! ^
      tables[0x900 + bytes[offset + 6]!]! ^
      tables[0x800 + bytes[offset + 7]!]! ^
      tables[0x700 + bytes[offset + 8]!]! ^
      tables[0x600 + bytes[offset + 9]!]! ^
      tables[0x500 + bytes[offset + 10]!]! ^
      tables[0x400 + bytes[offset + 11]!]! ^
      tables[0x300 + bytes[offset + 12]!]! ^
      tables[0x200 + bytes[offset + 13]!]! ^
      tables[0x100 + bytes[offset + 14]!]! ^
      tables[bytes[offset + 15]!]!;
  }
  while (offset < end) crc = tables[(crc ^ bytes[offset++]!) & 255]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** The size of the lookup tables at the start of a kernel's memory. */
export const CRC32C_TABLES_SIZE = 16 * 1024;

/** Copies the lookup tables into a kernel's memory. */
export function installCrc32cTables(memory: Uint8Array): void {
  new Int32Array(memory.buffer, memory.byteOffset, CRC32C_TABLES_SIZE / 4).set(getTables());
}

interface CrcKernel {
  readonly memory: Uint8Array;
  readonly crc32c: (offset: number, end: number, crc: number) => number;
  readonly fold: CrcKernel["crc32c"];
}

/**
 * The offset in the kernel's memory to which input is copied. It follows the tables and the zero
 * padding that folding reads.
 */
const WINDOW_OFFSET = CRC32C_TABLES_SIZE + 64 * Math.ceil(FOLD_REACH / 64);
/** Input fills the rest of one 64 KiB WebAssembly page. */
const WINDOW_SIZE = 65_536 - WINDOW_OFFSET;

/** Undefined before the first use, null where there is no WebAssembly. */
let kernel: CrcKernel | null | undefined;

function startCrc(): CrcKernel | undefined {
  const wasmExports = startKernel(CRC32C_WASM);
  if (wasmExports === undefined) return undefined;
  const memory = new Uint8Array((wasmExports["memory"] as WebAssembly.Memory).buffer);
  installCrc32cTables(memory);
  return { ...(wasmExports as Omit<CrcKernel, "memory">), memory };
}

/**
 * Table n starts at index 256 * n. It maps a byte to its effect on the CRC when n more bytes
 * follow it.
 */
function makeTables(): Int32Array {
  const tables = new Int32Array(CRC32C_TABLES_SIZE / 4);
  for (let index = 0; index < 256; index++) {
    let crc = index;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    tables[index] = crc;
  }
  for (let index = 256; index < tables.length; index++) {
    const before = tables[index - 256]!;
    tables[index] = tables[before & 255]! ^ (before >>> 8);
  }
  return tables;
}
