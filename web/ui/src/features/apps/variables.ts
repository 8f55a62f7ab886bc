// The syntax of Docker Compose's env_file, as in feature/apps/internal/cli/env_file.go. Both are tested with the same examples.
const blank = /^(?:\s|#[^\n]*)*/;
const anyValue = /"(?:[^"\\]|\\[\s\S])*"|'(?:[^'\\]|\\[\s\S])*'|[^"'\s][^\n]*?/.source;
const line = new RegExp(
  String.raw`^(?:export[ \t]+)?([A-Za-z_][\w.-]*)[ \t]*(?:=|:(?![ \t]*//))(?:[ \t]*(${anyValue}))??(?:[ \t]* #[^\n]*|[ \t]*)(?:\n|$)`,
);
const reference = /\$(?:\$|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?:(:?[-+?])((?:[^{}]|\{[^{}]*\})*))?\}|\{)/g;
const escapes: Record<string, string> = { a: '\x07', b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', $: '$$' };

/** Reads pasted variables. bad is the number of the first line that is malformed, or needs a variable that no earlier line sets. */
export function readVariables(text: string): { variables: Record<string, string>; bad: number | undefined } {
  const source = text.replace(/\r\n?/g, '\n');
  const known = new Map<string, string>();
  const unresolved: string[] = [];

  function expand(value: string): string {
    return value.replace(reference, (whole, bare?: string, braced?: string, operator: string = '', operand: string = '') => {
      if (whole === '$$') return '$';
      const found = known.get(bare ?? braced ?? '');
      const set = operator.startsWith(':') ? Boolean(found) : found !== undefined;
      if (operator.endsWith(set ? '+' : '-')) return expand(operand);
      if (!set && !operator.endsWith('+')) unresolved.push(whole);
      return found ?? '';
    });
  }
  function unquote(value: string): string {
    if (value.startsWith("'")) return value.slice(1, -1).replaceAll("\\'", "'");
    if (!value.startsWith('"')) return expand(value);
    return expand(value.slice(1, -1).replace(/\\([abfnrtv"\\$])/g, (_, letter: string) => escapes[letter] ?? letter));
  }

  for (let rest = source.replace(blank, ''); rest;) {
    const [whole, name = '', value = ''] = line.exec(rest) ?? [];
    known.set(name, unquote(value));
    if (!whole || unresolved.length) return { variables: {}, bad: source.slice(0, -rest.length).split('\n').length };
    rest = rest.slice(whole.length).replace(blank, '');
  }
  return { variables: Object.fromEntries(known), bad: undefined };
}
