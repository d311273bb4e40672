/** A native modal dialog: it traps the focus, closes on Escape, and restores the focus. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { closeDialog } from "../state/dialog.ts";
import { hasUnsavedText, mayDiscardText } from "../state/view.ts";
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
    return () => {
      hasUnsavedText.value = false;
      dialog.close();
    };
  }, []);
  // A stray click must not discard what was typed. A longer text is also worth a question.
  const isEdited = useRef(false);
  const closeAfterAsking = (event?: Event) =>
    mayDiscardText() ? close() : event?.preventDefault();
  return (
    <dialog
      ref={container}
      class={className}
      aria-label={title}
      onCancel={closeAfterAsking}
      onInput={({ target }) => {
        const field = target as Element;
        isEdited.current ||= field.matches("textarea, input:not([type=checkbox], [type=search])");
        if (field.matches("textarea")) hasUnsavedText.value = true;
      }}
      onMouseDown={({ target }) => target === container.current && !isEdited.current && close()}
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
