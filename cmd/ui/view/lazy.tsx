/**
 * Renders components from JavaScript chunks that are loaded on first use. They hold everything that
 * is not needed to paint the first screen. A few large chunks compress better than many small ones.
 */
import { signal } from "@preact/signals";
import { type FunctionComponent, h } from "preact";
import { useEffect } from "preact/hooks";
import { reportLoadFailure } from "../state/notice.ts";

export const LazyResult = createLoader(() => import("../lazy/results-chunk.ts"));
export const LazyDialog = createLoader(() => import("../lazy/dialogs-chunk.ts"));
export const LazyScreen = createLoader(() => import("../lazy/screens-chunk.ts"));

interface LoaderProps<Components, Name extends keyof Components> {
  readonly component: Name;
  readonly props?: Components[Name] extends (props: infer Props) => unknown ? Props : never;
}

/** Returns a component that renders one of a chunk's components by name. */
function createLoader<Components>(importChunk: () => Promise<Components>) {
  const components = signal<Components | undefined>(undefined);
  return function Loader<Name extends keyof Components>({
    component,
    props,
  }: LoaderProps<Components, Name>) {
    useEffect(() => {
      importChunk().then((chunk) => (components.value = chunk), reportLoadFailure);
    }, []);
    if (!components.value) return null;
    return h(components.value[component] as FunctionComponent, props ?? {});
  };
}
