// Command lines, with the quoting of a POSIX shell.
import type { AppRequest } from '../../lib/types';

const piece = /'([^']*)'|"((?:[^"\\$`]|\\[^])*)"|\\([^])|[^\s'"\\$`|&;<>()]/g;
const word = new RegExp(`(?:${piece.source})+`, 'g');

/** Splits a command into its arguments. Returns null for an open quote, and for syntax that needs a shell, such as $HOME or &&. */
export function splitWords(text: string): string[] | null {
  if (text.replace(word, '').trim()) return null;
  const unquote = (plain: string, single?: string, double?: string, escaped?: string) =>
    single ?? double?.replace(/\\(["\\$`])/g, '$1') ?? escaped ?? plain;
  return (text.match(word) ?? []).map((quoted) => quoted.replace(piece, unquote));
}

/** The inverse of splitWords. */
export function joinWords(words: string[]): string {
  return words.map((text) => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`)).join(' ');
}

/** Returns the "palisade app" command that begins with these words, and has the settings of a request. */
export function appCommand(start: string[], request: AppRequest): string {
  const mebibytes = (bytes?: number) => bytes && `${bytes / 2 ** 20}MiB`;
  const flags = {
    'app-hosts': request.backs !== 1 && request.backs,
    account: request.account,
    worker: request.worker,
    port: request.port,
    health: request.health,
    memory: mebibytes(request.memory),
    cpu: request.cpu,
    volume: [request.volume?.path, ...(request.volume_folders ?? [])],
    'no-volume': request.no_volume,
    'volume-size': mebibytes(request.volume?.size),
    'no-daily-copy': request.daily_copy === false,
    'stop-for-copy': request.stop_for_copy,
    'image-files': request.image_files,
    'discard-files': request.discard_files,
    env: Object.entries(request.set_variables ?? {}).map(([name, value]) => `${name}=${value}`),
  };
  const words = ['palisade', 'app', ...start];
  for (const [flag, values] of Object.entries(flags)) {
    for (const value of [values].flat()) if (value) words.push(value === true ? `--${flag}` : `--${flag}=${value}`);
  }
  return joinWords(request.command ? [...words, '--', ...request.command] : words);
}
