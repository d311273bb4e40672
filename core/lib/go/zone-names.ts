/**
 * Zone abbreviations for which Intl differs from the time zone database that Go uses. Each line has
 * an abbreviation, its offset from UTC in minutes, and the zones that have used it since 2000.
 */
const NAMES: readonly string[] = [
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

/** By zone and minutes. */
const BY_ZONE = new Map(
  NAMES.flatMap((line) => {
    const [name, minutes, ...zones] = line.split(" ") as [string, string, ...string[]];
    return zones.map((zone) => [`${zone} ${minutes}`, name] as const);
  }),
);

export function findAbbreviation(zone: string, seconds: number): string | undefined {
  return BY_ZONE.get(`${zone} ${seconds / 60}`);
}
