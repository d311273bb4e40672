/**
 * Loads the lazy JavaScript chunk on first use and renders components from it. That chunk holds
 * everything that is not needed to show the first search results.
 */
import { signal } from "@preact/signals";
import { type ComponentProps, type FunctionComponent, h } from "preact";
import { useEffect } from "preact/hooks";
import { notify } from "../state/notice.ts";

type LazyChunk = typeof import("../lazy/index.ts");
type Components = LazyChunk["COMPONENTS"];

const chunk = signal<LazyChunk | undefined>(undefined);

export async function loadLazyChunk(): Promise<LazyChunk | undefined> {
  try {
    chunk.value ??= await import("../lazy/index.ts");
  } catch {
    notify("the server is unreachable or was upgraded: reload the page");
  }
  return chunk.value;
}

export function Lazy<Name extends keyof Components>({
  component,
  props,
}: {
  component: Name;
  props?: ComponentProps<Components[Name]>;
}) {
  useEffect(() => void loadLazyChunk(), []);
  return chunk.value
    ? h(chunk.value.COMPONENTS[component] as FunctionComponent, props ?? {})
    : null;
}
