/**
 * The completion scripts. Each passes the words up to the cursor to `lokits completion words`, and
 * falls back to file names if that prints nothing. A variable in an earlier word is replaced by its
 * value, as in `--addr $PROD`. Nothing is evaluated, because a word may contain a command.
 */

/** For bash 4. It does not need the bash-completion package. */
const BASH = `# bash completion for lokits
_lokits() {
  local cur="\${COMP_WORDS[COMP_CWORD]}" rest word typed=() variable='^(.*)\\$\\{?([A-Za-z_][A-Za-z0-9_]*)\\}?(.*)$'
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    if [[ "$word" =~ $variable ]]; then word="\${BASH_REMATCH[1]}\${!BASH_REMATCH[2]-}\${BASH_REMATCH[3]}"; fi
    typed+=("$word")
  done
  typed+=("$cur")
  # Bash makes = and : words of their own, and replaces only what follows them.
  if [[ "$cur" == [=:] ]]; then cur=""; fi
  COMPREPLY=()
  while IFS= read -r rest; do COMPREPLY+=("\${cur#[\\'\\"]}\${rest%%$'\\t'*}")
  done < <("\${COMP_WORDS[0]/#\\~/$HOME}" completion words "\${typed[@]}" 2>/dev/null)
  if [[ "\${COMPREPLY[0]-}" == *= ]]; then compopt -o nospace 2>/dev/null; fi
}
complete -o default -F _lokits lokits
`;

const ZSH = `#compdef lokits

_lokits() {
  local -a typed match mbegin mend
  local word MATCH MBEGIN MEND variable='^(.*)\\$\\{?([A-Za-z_][A-Za-z0-9_]*)\\}?(.*)$'
  for word in "\${(@)words[2,CURRENT-1]}"; do
    if [[ $word =~ $variable ]]; then word=$match[1]\${(P)match[2]}$match[3]; fi
    typed+=("$word")
  done
  local -a lines=(\${(f)"$(\${~words[1]} completion words "\${typed[@]}" "$PREFIX" 2>/dev/null)"})
  if (( ! $#lines )); then
    compset -P 1 '-*='
    _files
    return
  fi
  local -a matches=("$PREFIX"\${^lines%%$'\\t'*}) shown=("$PREFIX"\${^\${lines%$'\\t'}/$'\\t'/  -- }) suffix
  if [[ $matches[1] == *= ]]; then suffix=(-S ''); fi
  compadd -Q -l -d shown "\${suffix[@]}" -a matches
}

_lokits "$@"
`;

const FISH = `# fish completion for lokits
function __lokits_find_words
  set -l words (commandline -opc)
  for index in (seq (count $words))
    set -l parts (string match -r '^(.*)\\$(\\w+)(.*)$' -- $words[$index])
    and set words[$index] "$parts[2]$$parts[3]$parts[4]"
  end
  set -l token (commandline -ct | string replace -r '^[\\x22\\x27]' '')
  set -l program (string replace -r '^~' $HOME -- $words[1])
  set -g __lokits_words "$token"($program completion words $words[2..-1] "$token" 2>/dev/null)
  set -q __lokits_words[1]
end
complete -c lokits -n __lokits_find_words -f -a '$__lokits_words'
`;

export const SCRIPTS: ReadonlyMap<string, string> = new Map([
  ["bash", BASH],
  ["zsh", ZSH],
  ["fish", FISH],
]);
