/** Buttons, form controls and messages shared by all screens. */

import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { addFilter } from "../state/actions.ts";
import type { Field } from "../state/line-fields.ts";
import { notice } from "../state/notice.ts";
import { warnings } from "../state/search.ts";
import { abbreviate, escapeLines } from "../text/escape.ts";
import { Icon, type IconName } from "./icon.tsx";

interface ButtonProps {
  readonly onClick: () => unknown;
  readonly icon?: IconName;
  /** The accessible name, for a button whose text is missing or ambiguous. */
  readonly name?: string;
  /** CSS classes that select the button's style. */
  readonly className?: string;
  readonly pressed?: boolean;
  readonly children?: ComponentChildren;
}

export function Button({ onClick, icon, name, className, pressed, children }: ButtonProps) {
  return (
    <button
      type="button"
      class={className ?? (children ? undefined : "bare")}
      aria-label={name}
      title={name}
      aria-pressed={pressed}
      onClick={() => void onClick()}
    >
      {icon && <Icon name={icon} />}
      {children}
    </button>
  );
}

export function FilterButton({ field, exclude = false }: { field: Field; exclude?: boolean }) {
  const name = `${exclude ? "Exclude" : "Only"} lines with ${field.name} ${abbreviate(field.value, 40)}`;
  return (
    <Button
      icon={exclude ? "equalNot" : "equal"}
      name={name}
      onClick={() => addFilter({ kind: "field", field }, { exclude })}
    />
  );
}

/**
 * A filter button for a chart's legend. It reads "only", because the usual equals icon would look
 * like part of the value.
 */
export function LegendFilterButton({ field }: { field: Field }) {
  const name = `Only lines with ${field.name} ${abbreviate(field.value, 40)}`;
  return (
    <Button className="link" name={name} onClick={() => addFilter({ kind: "field", field })}>
      only
    </Button>
  );
}

export function Checkbox({
  checked,
  onChange,
  children,
}: {
  checked: boolean;
  onChange: (on: boolean) => void;
  children: ComponentChildren;
}) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={checked}
        onChange={({ currentTarget }) => onChange(currentTarget.checked)}
      />
      {children}
    </label>
  );
}

/** A checkbox that is bound to a signal. */
export function Switch({
  state,
  children,
}: {
  state: Signal<boolean>;
  children: ComponentChildren;
}) {
  return (
    <Checkbox checked={state.value} onChange={(on) => (state.value = on)}>
      {children}
    </Checkbox>
  );
}

/** Selects one of a few options shown side by side. */
export function SegmentedControl<T extends string>({
  name,
  state,
  options,
  format,
}: {
  name: string;
  state: Signal<T>;
  options: readonly T[];
  format?: (option: T) => string;
}) {
  return (
    <div class="choice" role="group" aria-label={name}>
      {options.map((option) => (
        <Button
          key={option}
          pressed={option === state.value}
          onClick={() => (state.value = option)}
        >
          {format?.(option) ?? option}
        </Button>
      ))}
    </div>
  );
}

export function Select<T extends string>({
  name,
  value,
  options,
  format = String,
  onChange,
}: {
  name: string;
  value: T;
  options: readonly T[];
  format?: (option: T) => string;
  onChange: (value: T) => void;
}) {
  return (
    <label class="select">
      {name}
      <select
        aria-label={name}
        value={value}
        onChange={({ currentTarget }) => onChange(currentTarget.value as T)}
      >
        {[...new Set([...options, value])].map((item) => (
          <option key={item} value={item}>
            {format(item)}
          </option>
        ))}
      </select>
    </label>
  );
}

/** Shows the server's warnings about incomplete results. */
export function Warnings() {
  return (
    <>
      {warnings.value.map((text) => (
        <p class="warning" key={text}>
          {escapeLines(text)}
        </p>
      ))}
    </>
  );
}

export function ErrorMessage({ text }: { text: string | undefined }) {
  return text ? (
    <p class="error-message" role="alert">
      {escapeLines(text)}
    </p>
  ) : null;
}

export function Notice() {
  return (
    <p class={notice.value === "" ? "visually-hidden" : "notice"} role="status">
      {abbreviate(notice.value, 300)}
    </p>
  );
}
