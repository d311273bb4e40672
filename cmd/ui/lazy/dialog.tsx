/** A native modal dialog: it traps the focus, closes on Escape, and restores the focus. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { closeDialog } from "../state/dialog.ts";
import { Button, Notice } from "../view/controls.tsx";

interface DialogProps {
  readonly title: string;
  readonly className?: "wide-dialog" | "context-dialog" | "sheet";
  readonly close?: () => void;
  readonly children: ComponentChildren;
}

export function Dialog({ title, className, close = closeDialog, children }: DialogProps) {
  const container = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const dialog = container.current!;
    dialog.showModal();
    return () => dialog.close();
  }, []);
  // A stray click must not discard what was typed. A longer text is also worth a question.
  const editedField = useRef<Element | undefined>(undefined);
  const closeAfterAsking = (event?: Event) => {
    if (editedField.current?.matches("textarea") && !confirm("Discard your changes?"))
      event?.preventDefault();
    else close();
  };
  return (
    <dialog
      ref={container}
      class={className}
      aria-label={title}
      onCancel={closeAfterAsking}
      onInput={({ target }) => {
        if ((target as Element).matches("textarea, input:not([type=checkbox], [type=search])"))
          editedField.current = target as Element;
      }}
      onMouseDown={({ target }) => target === container.current && !editedField.current && close()}
    >
      <div class="row title">
        <h2>{title}</h2>
        <Button icon="x" name="Close" onClick={closeAfterAsking} />
      </div>
      <div class="stack">{children}</div>
      {/* A notice behind the dialog would be dimmed and hidden from screen readers. */}
      <Notice />
    </dialog>
  );
}
