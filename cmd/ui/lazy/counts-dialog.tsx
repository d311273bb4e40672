/** Shows the bars of the volume chart, the histogram of lines over time, as a table. */
import { zoom } from "../state/actions.ts";
import { volume } from "../state/volume.ts";
import { abbreviate } from "../text/escape.ts";
import { formatBytes, formatCount } from "../text/format-number.ts";
import { displayTime } from "../text/time-zone.ts";
import { chartLayers } from "../view/bar-geometry.ts";
import { Button } from "../view/controls.tsx";
import { Table } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

export function CountsDialog() {
  const { bars = [], state } = volume.value ?? {};
  const layers = volume.value ? chartLayers(volume.value) : [];
  const headers = state === "bytes" ? ["bytes"] : layers.map(({ name }) => abbreviate(name, 24));
  return (
    <Dialog title="Lines over time">
      <Table
        name="Bars"
        headers={["From", ...headers.map((head) => `#${head}`)]}
        rows={bars.map((bar, index) => [
          <Button className="link" onClick={() => zoom(bar)}>
            {displayTime(bar.start)}
          </Button>,
          ...(state === "bytes"
            ? [formatBytes(bar.bytes)]
            : layers.map(({ counts }) => formatCount(counts[index]!))),
        ])}
      />
    </Dialog>
  );
}
