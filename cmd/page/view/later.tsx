/** What the first lines can do without is in one more file, loaded when any of it is needed. */
import { signal } from "@preact/signals";
import { type ComponentProps, type FunctionComponent, h } from "preact";
import { useEffect } from "preact/hooks";
import { say } from "../state/notice.ts";

type Rest = typeof import("../later/rest.ts");
type Parts = Rest["PARTS"];

const rest = signal<Rest | undefined>(undefined);

export async function loadRest(): Promise<Rest | undefined> {
  try {
    rest.value ??= await import("../later/rest.ts");
  } catch {
    say("the server is unreachable or was upgraded: reload the page");
  }
  return rest.value;
}

export function Later<Name extends keyof Parts>({
  part,
  props,
}: {
  part: Name;
  props?: ComponentProps<Parts[Name]>;
}) {
  useEffect(() => void loadRest(), []);
  return rest.value ? h(rest.value.PARTS[part] as FunctionComponent, props ?? {}) : null;
}
