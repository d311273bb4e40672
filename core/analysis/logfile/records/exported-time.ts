const ENDS_WITHOUT_ZONE = /[ T]\d\d?:[\d:.,]+(?:\s?[ap]\.?\s?m\.?)?$/i;
const DOTNET_DATE = /^\\?\/Date\((\d{13}).*/;
const UNPADDED_DATE = /^\d{4}[-/](?:\d[-/]\d\d?|\d\d[-/]\d)(?!\d)/;

/** Rewrites the time field of an export in a notation that `DateParser` reads as it was meant. */
export function normalizeExportedTime(value: string, isUtc = false): string {
  const time = value
    .replace(DOTNET_DATE, "$1")
    .replace(UNPADDED_DATE, (date) => date.replace(/\b\d\b/g, "0$&"));
  return isUtc && ENDS_WITHOUT_ZONE.test(time) ? `${time} UTC` : time;
}
