/** The time step of the histogram and of metric queries. */
import { searched } from "../state/search.ts";
import { allowedSteps } from "../state/time-range.ts";
import { show, view } from "../state/view.ts";
import { spanText } from "../text/times.ts";
import { Select } from "./controls.tsx";

export function StepSelect({ step, reload }: { step: number; reload: () => unknown }) {
  const isChosen = view.value.step === step;
  return (
    <Select
      name="Step"
      value={isChosen ? String(step) : ""}
      among={["", ...(searched.value ? allowedSteps(searched.value) : []).map(String)]}
      text={(each) =>
        each ? spanText(1000 * Number(each)) : isChosen ? "auto" : `auto (${spanText(1000 * step)})`
      }
      set={(value) => {
        show({ step: Number(value) }, { replace: true });
        reload();
      }}
    />
  );
}
