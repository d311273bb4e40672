/** Recognizes syntax from PromQL, SQL, shells and JavaScript, and suggests the LogQL equivalent. */

interface Mistake {
  readonly start: number;
  readonly end: number;
  readonly fix: string;
}

type Fix = string | ((found: RegExpExecArray) => string);

/** Patterns are tried at token starts, and the first match wins. */
const MISTAKES: readonly (readonly [written: RegExp, cure: Fix])[] = [
  // Line filter operators.
  [/\|\s*(!=|!~)/y, ([, sign]) => `write ${sign}`],
  [/\|\s*=~|(?<=\}\s*)=~/y, "write |~"],
  [/\|\s+=|(?<=\}\s*)==?(?!=)/y, "write |="],
  // Comparison operators.
  [/!==|<>/y, "write !="],
  [/!=~/y, "write !~"],
  [/=>/y, "write >="],
  [/=</y, "write <="],
  [/===?|:=?/y, "write ="],
  [/(?<=\}\s*)(&&|\|\|)/y, 'one selector takes all: {app="x", env="y"}'],
  [/&&/y, "write and"],
  [/\|\|/y, "write or"],
  [/not\s+in\b/iy, 'write !~"a|b"'],
  [/in\b(?=\s*\()/iy, 'write =~"a|b"'],
  [/(like|contains|matches)\b/iy, 'write =~".*a.*"'],
  // Values.
  [/(?<=[<>]=?\s*)"([\d.]+\w*)"/y, ([, number]) => `without quotes: ${number}`],
  [/(?<=([<>]=?|==)\s*)"[^"]*"/y, "text is compared by =, !=, =~ or !~"],
  [
    /(\d[\d.]*)\s+([nuµm]?s|[mhdwy]|[kKMGTP]i?B?|B)\b\s*/y,
    ([, number, unit]) => `without a space: ${number}${unit}`,
  ],
  [/(?<=[=!]~\s*|=\s*)[\p{L}_][\p{L}\p{N}_.-]*/uy, ([text]) => `use double quotes: "${text}"`],
  // Names.
  [
    /[a-z_]\w*([.-]\w+)+(?=\s*([=!<>]|$))/iy,
    ([name]) => `names of labels have _ there: ${name.replace(/[.-]/g, "_")}`,
  ],
  [/,\s*\}/y, "delete the comma"],
  [/(where|filter|grep)\s+(?=[\p{L}_])/iuy, 'leave it out: … | level="error"'],
  [/unwrap\b/iy, "belongs into a range: sum_over_time({…} | unwrap LABEL [5m])"],
];

/** Finds a mistake that covers `offset` and begins at one of `starts`. */
export function findCommonMistake(
  text: string,
  offset: number,
  starts: readonly number[],
): Mistake | undefined {
  for (const [pattern, fix] of MISTAKES) {
    for (const start of starts) {
      pattern.lastIndex = start;
      const found = pattern.exec(text);
      if (found === null || start > offset || start + found[0].length < offset) continue;
      const end = start + found[0].trimEnd().length;
      return { start, end, fix: typeof fix === "string" ? fix : fix(found) };
    }
  }
  return undefined;
}
