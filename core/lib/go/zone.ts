/**
 * Time zones like Go's time.Location: the offset and abbreviation at a timestamp. The rules come
 * from Intl.
 */

export interface Offset {
  /** The offset from UTC in seconds. */
  readonly seconds: number;
  /** An abbreviation such as `CET`, or a numeric form such as `-03` for zones that have none. */
  readonly abbreviation: string;
}

export interface Zone {
  readonly name: string;
  /** Returns the offset in effect at a timestamp. */
  getOffset(unixSeconds: number): Offset;
}

export const UTC: Zone = fixedZone("UTC", 0);

export function fixedZone(name: string, seconds: number): Zone {
  const offset = { seconds, abbreviation: name };
  return { name, getOffset: () => offset };
}

const ZONES = new Map<string, Zone | undefined>();
const MAX_ZONES = 1024;

/** Looks up an IANA time zone, or returns undefined for an unknown name. "Local" means UTC. */
export function loadZone(name: string): Zone | undefined {
  if (name === "" || name === "UTC" || name === "Local") return UTC;
  if (ZONES.has(name)) return ZONES.get(name);
  const zone = isZoneName(name) ? new DatabaseZone(name) : undefined;
  if (ZONES.size < MAX_ZONES) ZONES.set(name, zone);
  return zone;
}

function isZoneName(name: string): boolean {
  if (!/^[A-Za-z][\w+/-]*$/.test(name)) return false; // Intl also knows offsets such as "+01:00".
  try {
    new Intl.DateTimeFormat("en-US", { timeZone: name });
    return true;
  } catch {
    return false;
  }
}

/** Transitions happen on quarter hours, so offsets are cached per quarter hour. */
const QUARTER_SECONDS = 900;
const MAX_QUARTERS = 4096;

class DatabaseZone implements Zone {
  readonly name: string;
  readonly #formatter: Intl.DateTimeFormat;
  readonly #quarters = new Map<number, Offset>();

  constructor(name: string) {
    this.name = name;
    this.#formatter = new Intl.DateTimeFormat("en-US", {
      timeZone: name,
      timeZoneName: "longOffset",
    });
  }

  getOffset(unixSeconds: number): Offset {
    const quarter = Math.floor(unixSeconds / QUARTER_SECONDS);
    let offset = this.#quarters.get(quarter);
    if (offset === undefined) {
      const seconds = this.#computeOffsetSeconds(quarter * QUARTER_SECONDS);
      const timeMs = quarter * QUARTER_SECONDS * 1000;
      offset = { seconds, abbreviation: abbreviate(this.name, timeMs, seconds) };
      if (this.#quarters.size >= MAX_QUARTERS) this.#quarters.clear();
      this.#quarters.set(quarter, offset);
    }
    return offset;
  }

  /** The formatted time ends in an offset such as `GMT-03:30`, or in `GMT` alone. */
  #computeOffsetSeconds(unixSeconds: number): number {
    const text = this.#formatter.format(unixSeconds * 1000);
    const [, sign, hours, minutes, seconds = 0] =
      /([+\u2212-])(\d\d):(\d\d)(?::(\d\d))?$/.exec(text) ?? [];
    const size = 3600 * Number(hours ?? 0) + 60 * Number(minutes ?? 0) + Number(seconds);
    return sign === "+" || size === 0 ? size : -size;
  }
}

/**
 * The locales in which to look for a zone's abbreviation. Each knows only those of its own region.
 */
const LOCALES = ["en-US", "en-GB", "en-AU", "en-IN", "en-ZA", "ja-JP"];

function abbreviate(name: string, timeMs: number, seconds: number): string {
  const override = findAbbreviation(name, seconds);
  if (override !== undefined) return override;
  for (const locale of LOCALES) {
    const format = new Intl.DateTimeFormat(locale, { timeZone: name, timeZoneName: "short" });
    const part = format.formatToParts(timeMs).find(({ type }) => type === "timeZoneName");
    if (part !== undefined && /^[A-Z]{3,5}$/.test(part.value)) return part.value;
  }
  // A zone without an abbreviation is named by its offset, such as `-03` or `+0545`.
  const minutes = Math.abs(Math.trunc(seconds / 60));
  const digits = [Math.floor(minutes / 60), minutes % 60].map((value) =>
    `${value}`.padStart(2, "0"),
  );
  return (seconds < 0 ? "-" : "+") + digits[0] + (digits[1] === "00" ? "" : digits[1]);
}

/**
 * Zone abbreviations for which Intl differs from the time zone database that Go uses. Each line has
 * an abbreviation, its offset from UTC in minutes, and the zones that have used it since 2000.
 */
const ABBREVIATION_OVERRIDES: readonly string[] = [
  "+00 0 Africa/Casablanca Africa/El_Aaiun Antarctica/Troll",
  "+01 60 Africa/Casablanca Africa/El_Aaiun",
  "+04 240 Asia/Dubai Asia/Muscat",
  "+0530 330 Asia/Colombo",
  "+08 480 Antarctica/Casey",
  "+0845 525 Australia/Eucla",
  "+0945 585 Australia/Eucla",
  "+1030 630 Australia/LHI Australia/Lord_Howe",
  "+11 660 Australia/LHI Australia/Lord_Howe",
  "BST 60 Europe/Guernsey Europe/Isle_of_Man Europe/Jersey",
  "CAT 120 Africa/Windhoek",
  "CDT -240 America/Havana Cuba",
  "CST -300 America/Havana Cuba",
  "CST 480 Asia/Chongqing Asia/Chungking Asia/Harbin Asia/Macao Asia/Macau Asia/Shanghai Asia/Taipei PRC ROC",
  "ChST 600 Pacific/Guam Pacific/Saipan",
  "HDT -540 America/Adak America/Atka US/Aleutian",
  "HKT 480 Asia/Hong_Kong Hongkong",
  "HST -600 America/Adak America/Atka US/Aleutian",
  "IDT 180 Asia/Jerusalem Asia/Tel_Aviv Israel",
  "IST 120 Asia/Jerusalem Asia/Tel_Aviv Israel",
  "IST 60 Eire Europe/Dublin",
  "KST 510 Asia/Pyongyang",
  "KST 540 Asia/Pyongyang Asia/Seoul ROK",
  "MDT -360 America/Mazatlan Mexico/BajaSur",
  "MEST 120 MET",
  "MET 60 MET",
  "MSD 240 Europe/Kirov Europe/Moscow Europe/Volgograd W-SU",
  "MSK 180 Europe/Kirov Europe/Moscow Europe/Simferopol Europe/Volgograd W-SU",
  "MSK 240 Europe/Kirov Europe/Moscow Europe/Simferopol Europe/Volgograd W-SU",
  "MST -420 America/Chihuahua America/Ciudad_Juarez America/Dawson America/Hermosillo America/Mazatlan America/Whitehorse Canada/Yukon Mexico/BajaSur",
  "NDT -150 America/St_Johns Canada/Newfoundland",
  "NST -210 America/St_Johns Canada/Newfoundland",
  "PKST 360 Asia/Karachi",
  "PKT 300 Asia/Karachi",
  "PST 480 Asia/Manila",
  "SST -660 Pacific/Midway Pacific/Pago_Pago Pacific/Samoa US/Samoa",
  "WIB 420 Asia/Jakarta Asia/Pontianak",
  "WIT 540 Asia/Jayapura",
  "WITA 480 Asia/Makassar Asia/Ujung_Pandang",
];

/** The abbreviations above, keyed by zone name and offset in minutes. */
const OVERRIDES_BY_ZONE = new Map(
  ABBREVIATION_OVERRIDES.flatMap((line) => {
    const [name, minutes, ...zones] = line.split(" ") as [string, string, ...string[]];
    return zones.map((zone) => [`${zone} ${minutes}`, name] as const);
  }),
);

function findAbbreviation(zone: string, seconds: number): string | undefined {
  return OVERRIDES_BY_ZONE.get(`${zone} ${seconds / 60}`);
}
