const day = 86_400_000;
const lengths: Record<string, number> = { d: day, D: day, h: 3_600_000, H: 3_600_000, m: 60_000, s: 1_000, S: 1_000 };
const days: Record<string, number> = { yesterday: -1, today: 0, tomorrow: 1, вчера: -1, сегодня: 0, завтра: 1 };

/** Milliseconds of a duration such as "90s", "2h" or "1d12h"; 0 if it is none. M is refused, as on the command line, because it may mean minutes or months. */
export function lengthOf(text: string): number {
  const s = text.trim().replace(/^\+/, '');
  if (!/^(\d+d)?(\d+(\.\d+)?[hms])*$/i.test(s) || s.includes('M')) return 0;
  return [...s.matchAll(/([\d.]+)([dhms])/gi)].reduce((sum, [, n, unit]) => sum + Number(n) * lengths[unit!]!, 0);
}

/** Reads a time as the command line does: "2h" from now, "tomorrow 9:00", "monday 9:00", "1 Jan 9:00", "2026-12-24 09:00", "24.12.2026 9:00", or RFC 3339. null if it is none. */
export function when(text: string, now = new Date()): Date | null {
  const s = text.trim().toLowerCase().replace(/\s+/g, ' ');
  if (s === 'now') return now;
  const length = lengthOf(text);
  if (length) return new Date(now.getTime() + length);
  const [, date = '', clock = ''] = /^(.*)[ t](\d[\d:]*)$/.exec(s) ?? [];
  const time = /^(\d{1,2}):(\d\d)(?::(\d\d))?$/.exec(clock);
  if (!time) return exactly(text);
  const [h, m, sec] = [Number(time[1]), Number(time[2]), Number(time[3] ?? 0)];
  const iso = /^(\d{4})-(\d\d)-(\d\d)$/.exec(date);
  const dotted = /^(\d{1,2})\.(\d{1,2})\.(\d{4})$/.exec(date);
  const given = iso ? [Number(iso[1]), Number(iso[2]), Number(iso[3])] : dotted ? [Number(dotted[3]), Number(dotted[2]), Number(dotted[1])] : null;
  const ahead = days[date];
  if (h > 23 || m > 59 || sec > 59) return null;
  if (!given && ahead === undefined) return nextTime(date, [h, m, sec], now);
  if (!given) return new Date(now.getFullYear(), now.getMonth(), now.getDate() + ahead!, h, m, sec);
  const [y, month, d] = given as [number, number, number];
  const at = new Date(y, month - 1, d, h, m, sec);
  return at.getMonth() === month - 1 && at.getDate() === d ? at : null; // there is no 31 February
}

const weekdays = ['sunday воскресенье вс', 'monday понедельник пн', 'tuesday вторник вт', 'wednesday среда ср', 'thursday четверг чт', 'friday пятница пт', 'saturday суббота сб'];
const months = [
  'january января', 'february февраля', 'march марта', 'april апреля', 'may мая', 'june июня', 'july июля', 'august августа', 'september сентября',
  'october октября', 'november ноября', 'december декабря',
];

/** Returns which of the entries has a word, whole or as its first three letters; -1 if none has. */
const named = (entries: string[], word: string) => entries.findIndex((names) => names.split(' ').some((n) => word === n || word === n.slice(0, 3)));

/** Reads "monday" or "1 jan" as the next such day on which the time of day is after now. */
function nextTime(date: string, clock: [number, number, number], now: Date): Date | null {
  const [first = '', second = '', ...more] = date.split(' ');
  const [dayOfMonth, month] = /^\d/.test(first) ? [Number(first), named(months, second)] : [Number(second), named(months, first)];
  const weekday = second ? -1 : named(weekdays, first);
  for (let ahead = 0; !more.length && ahead < 4 * 366; ahead++) { // until the next 29 February
    const at = new Date(now.getFullYear(), now.getMonth(), now.getDate() + ahead, ...clock);
    if (at > now && (at.getDay() === weekday || (at.getDate() === dayOfMonth && at.getMonth() === month))) return at;
  }
  return null;
}

/** Reads a time with its zone. */
function exactly(text: string): Date | null {
  if (!/^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/i.test(text.trim())) return null;
  const at = new Date(text.trim());
  return Number.isNaN(at.getTime()) ? null : at;
}

/** Reads an address and a time, as an abuse report has them: "192.0.2.7 yesterday 14:45", or "192.0.2.7 14:45" for today. null for other texts. */
export function addressAt(text: string, now = new Date()): { address: string; at: Date } | null {
  const [, address = '', time = ''] = /^(\d+(?:\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f:.]*)[\s,]+(.+)$/i.exec(text.trim()) ?? [];
  const rest = time.replace(/(^|\s)(at|on|в)\s+/gi, '$1');
  const ahead = /^\d*\s*[a-zа-я]/i.test(rest) && days[rest.toLowerCase().split(' ')[0]!] === undefined && rest !== 'now'; // "monday" is the next one
  const at = address && !lengthOf(rest) && !ahead ? (when(rest, now) ?? when(`today ${rest}`, now)) : null;
  return at && { address, at };
}
