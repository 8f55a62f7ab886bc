/** Returns a time that a person has typed as RFC 3339; null without a zone, because the browser's zone need not be the reporter's. */
export function zoned(text: string): string | null {
  const m = /^(\d{4}-\d\d-\d\d)[T ]+(\d\d:\d\d)(:\d\d(?:\.\d+)?)? *(?:Z|UTC|([+-]\d\d):?(\d\d)?)$/i.exec(text.trim());
  return m && `${m[1]}T${m[2]}${m[3] ?? ':00'}${m[4] ? `${m[4]}:${m[5] ?? '00'}` : 'Z'}`;
}
