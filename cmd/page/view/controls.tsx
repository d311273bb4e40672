/** Small things that all screens have. */

import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { Field } from "../state/line-fields.ts";
import { notice } from "../state/notice.ts";
import { warnings } from "../state/search.ts";
import { filterFor } from "../state/steps.ts";
import { shownLines, shownShort } from "../text/marks.ts";
import { Icon, type IconName } from "./icon.tsx";

interface ButtonProps {
  readonly act: () => unknown;
  readonly icon?: IconName;
  /** Of a button without text, or whose text says too little. */
  readonly name?: string;
  readonly kind?: string;
  readonly pressed?: boolean;
  readonly children?: ComponentChildren;
}

export function Button({ act, icon, name, kind, pressed, children }: ButtonProps) {
  return (
    <button
      type="button"
      class={kind ?? (children ? undefined : "bare")}
      aria-label={name}
      title={name}
      aria-pressed={pressed}
      onClick={() => void act()}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function FilterButton({ field, without = false }: { field: Field; without?: boolean }) {
  const name = `${without ? "Without" : "Only"} lines with ${field.name} ${shownShort(field.value, 40)}`;
  return (
    <Button
      icon={without ? "equalNot" : "equal"}
      name={name}
      act={() => filterFor(field, { without })}
    />
  );
}

export function Check({
  on,
  set,
  children,
}: {
  on: boolean;
  set: (on: boolean) => void;
  children: ComponentChildren;
}) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={on}
        onChange={({ currentTarget }) => set(currentTarget.checked)}
      />
      {children}
    </label>
  );
}

export function Switch({ of, children }: { of: Signal<boolean>; children: ComponentChildren }) {
  return (
    <Check on={of.value} set={(on) => (of.value = on)}>
      {children}
    </Check>
  );
}

/** One of a few, side by side. */
export function Choice<T extends string>({
  name,
  of,
  among,
  text,
}: {
  name: string;
  of: Signal<T>;
  among: readonly T[];
  text?: (each: T) => string;
}) {
  return (
    <div class="choice" role="group" aria-label={name}>
      {among.map((each) => (
        <Button key={each} pressed={each === of.value} act={() => (of.value = each)}>
          {text?.(each) ?? each}
        </Button>
      ))}
    </div>
  );
}

export function Select({
  name,
  value,
  among,
  text,
  set,
}: {
  name: string;
  value: string;
  among: readonly string[];
  text: (each: string) => string;
  set: (value: string) => void;
}) {
  return (
    <label class="select">
      {name}
      <select
        aria-label={name}
        value={value}
        onChange={({ currentTarget }) => set(currentTarget.value)}
      >
        {[...new Set([...among, value])].map((each) => (
          <option key={each} value={each}>
            {text(each)}
          </option>
        ))}
      </select>
    </label>
  );
}

/** What the server left out of its answers. */
export function Warnings() {
  return (
    <>
      {warnings.value.map((text) => (
        <p class="warning" key={text}>
          {shownLines(text)}
        </p>
      ))}
    </>
  );
}

export function Problem({ text }: { text: string | undefined }) {
  return text ? (
    <p class="problem" role="alert">
      {shownLines(text)}
    </p>
  ) : null;
}

export function Notice() {
  return (
    <p class={notice.value === "" ? "unseen" : "notice"} role="status">
      {shownShort(notice.value, 300)}
    </p>
  );
}
