/**
 * Buttons that include, exclude or search for a piece of a log line, such as the user's text
 * selection or a request ID.
 */

import { quotePhrase } from "../../../core/logql/search/parse.ts";
import { addFilter, findEverywhere, setQuery } from "../state/actions.ts";
import type { Filter } from "../state/filter.ts";
import { abbreviate } from "../text/escape.ts";
import { Button } from "../view/controls.tsx";

export function TextFilters({
  text,
  filter,
  className = "",
}: {
  text: string;
  filter: Filter;
  className?: string;
}) {
  const find = () => {
    if (filter.kind === "field") findEverywhere(filter.field.value);
    else if (filter.kind === "value") findEverywhere(text);
    else setQuery(quotePhrase(text));
  };
  return (
    // Pressing a button must not clear the selection before the click.
    <div
      class={`row ${className}`}
      role="group"
      aria-label={`Filter by ${abbreviate(text, 60)}`}
      onMouseDown={(event) => event.preventDefault()}
    >
      <code>{abbreviate(text, 60)}</code>
      <Button className="link" onClick={() => addFilter(filter)}>
        Include
      </Button>
      <Button className="link" onClick={() => addFilter(filter, { exclude: true })}>
        Exclude
      </Button>
      <Button className="link" onClick={find}>
        Find in all streams
      </Button>
    </div>
  );
}
