// Formatters are reused, because creating one takes longer than formatting a thousand times.
const formats = new Map<string, Intl.DateTimeFormat>();

function format(lang: string, o: Intl.DateTimeFormatOptions): Intl.DateTimeFormat {
  const key = lang + Object.keys(o).join();
  let f = formats.get(key);
  if (!f) formats.set(key, (f = new Intl.DateTimeFormat(lang, { hourCycle: 'h23', ...o })));
  return f;
}

/** Local date and time of an RFC 3339 text, in the page's language. */
export function local(text: string, lang: string): string {
  const d = new Date(text);
  if (Number.isNaN(d.getTime())) return text;
  const today = d.toDateString() === new Date().toDateString();
  return format(lang, today ? { hour: '2-digit', minute: '2-digit', second: '2-digit' } : { year: 'numeric', month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit' }).format(d);
}

/** Like local, but without seconds. */
export function toTheMinute(text: string, lang: string): string {
  const d = new Date(text);
  return d.toDateString() === new Date().toDateString() ? format(lang, { hour: '2-digit', minute: '2-digit' }).format(d) : local(text, lang);
}

/** Local date and time with the day of the week and the zone, for what is planned. */
export function withWeekday(text: string, lang: string): string {
  const d = new Date(text);
  const year = d.getFullYear() === new Date().getFullYear() ? {} : ({ year: 'numeric' } as const);
  return format(lang, { weekday: 'short', day: 'numeric', month: 'short', ...year, hour: '2-digit', minute: '2-digit', timeZoneName: 'short' }).format(d);
}

/** Writes a duration of the API as people do: 5m for 5m0s, 30d for 720h0m0s. */
export function briefDuration(duration: string): string {
  const brief = duration.replace(/(\d[hm])0s$/, '$1').replace(/(\dh)0m$/, '$1');
  const hours = Number(/^(\d+)h$/.exec(brief)?.[1]);
  return hours > 24 && hours % 24 === 0 ? `${hours / 24}d` : brief;
}

/** The local time of day, in the page's language. */
export function clockTime(text: string, lang: string): string {
  return format(lang, { hour: '2-digit', minute: '2-digit', second: '2-digit' }).format(new Date(text));
}

/** The local day, with its name. */
export function dayOf(text: string, lang: string): string {
  return format(lang, { weekday: 'long', day: 'numeric', month: 'long' }).format(new Date(text));
}

/** The last day before an end at midnight; empty for other times. */
export function lastDay(end: string, lang: string): string {
  const last = new Date(Date.parse(end) - 1);
  return last.getDate() === new Date(end).getDate() ? '' : dayOf(last.toISOString(), lang);
}

/** Date and time of an RFC 3339 text in UTC, to the millisecond. */
export function utc(text: string): string {
  const d = new Date(text);
  return Number.isNaN(d.getTime()) ? text : d.toISOString().replace('T', ' ').replace('Z', ' UTC');
}

/** A span in two units: 2 d 3 h, 14 min 2 s, 45 ms. */
export function span(ms: number, units: readonly [string, string, string, string, string]): string {
  const [d, h, min, s, milli] = units;
  const abs = Math.abs(ms);
  if (abs < 1000) return `${Math.round(abs)} ${milli}`;
  const sec = Math.floor(abs / 1000);
  if (sec < 10 && abs % 1000 >= 100) return `${(abs / 1000).toFixed(1)} ${s}`;
  const parts: [number, string][] = [[Math.floor(sec / 86400), d], [Math.floor(sec / 3600) % 24, h], [Math.floor(sec / 60) % 60, min], [sec % 60, s]];
  const first = parts.findIndex(([n]) => n > 0);
  return parts.slice(first, first + 2).filter(([n]) => n > 0).map(([n, u]) => `${n} ${u}`).join(' ');
}

/**
 * How far a time is from now, as people say it. A past time (negative ms) has one unit: 6 min. The coming week keeps a second unit, because
 * "in 1 d" would be a poor answer for 47 hours, but counts seconds only in the last minute.
 */
export function distance(ms: number, units: Parameters<typeof span>[1]): string {
  const [day, hour, minute] = [86_400_000, 3_600_000, 60_000];
  const abs = Math.round(Math.abs(ms) / 1000) * 1000;
  const steps = ms < 0 || ms > 7 * day ? [day, hour, minute] : [minute];
  const step = steps.find((s) => abs >= s) ?? 1000;
  return span(abs - (abs % step), units);
}

/** Writes a Date as a user would type it. */
export function toField(d: Date): string {
  const p = (n: number) => String(n).padStart(2, '0');
  return `${d.getFullYear()}-${p(d.getMonth() + 1)}-${p(d.getDate())} ${p(d.getHours())}:${p(d.getMinutes())}`;
}

/** The browser's time zone, such as Europe/Berlin. */
export const timeZone = (): string => format('en', {}).resolvedOptions().timeZone;

/** Labels of an axis, for times in seconds since 1970 that are step seconds apart. */
export function axisTimes(times: number[], step: number, lang: string): string[] {
  const f = format(lang, step < 60 ? { hour: '2-digit', minute: '2-digit', second: '2-digit' } : { hour: '2-digit', minute: '2-digit' });
  return times.map((x) => f.format(x * 1000));
}
