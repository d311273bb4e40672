/** Starts the WebAssembly modules of kernels.gen.ts. Their sources are in scripts/generate/wasm. */
import { fromBase64 } from "./text.ts";

/**
 * Undefined where the runtime does not compile WebAssembly from bytes (edge workers forbid it):
 * the caller then takes its portable path, which gives equal results.
 */
export function startKernel(base64: string): WebAssembly.Exports | undefined {
  if (typeof WebAssembly === "undefined") return undefined;
  let module: WebAssembly.Module;
  try {
    module = new WebAssembly.Module(fromBase64(base64)!);
  } catch {
    return undefined;
  }
  return new WebAssembly.Instance(module).exports;
}
