/**
 * Instantiates the small WebAssembly modules (kernels) that speed up checksums, compression and
 * line scanning. `npm run wasm` compiles them from kernels/ into kernels.gen.ts.
 */
import { fromBase64 } from "./binary-text.ts";

/**
 * Returns the module's exports, or undefined if the runtime cannot compile it, as on edge workers.
 * Callers then fall back to JavaScript.
 */
export function startKernel(
  base64: string,
  imports?: WebAssembly.Imports,
): WebAssembly.Exports | undefined {
  if (typeof WebAssembly === "undefined") return undefined;
  let module: WebAssembly.Module;
  try {
    module = new WebAssembly.Module(fromBase64(base64)!);
  } catch {
    return undefined;
  }
  return new WebAssembly.Instance(module, imports).exports;
}
