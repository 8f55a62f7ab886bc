// Converts between the fields of a mail server and the URL that the API takes.

/** The schemes of mail servers, with their default ports. */
export const mailPorts = { smtp: 587, smtps: 465, 'smtp+plain': 25 };

export interface MailServer {
  scheme: keyof typeof mailPorts;
  host: string;
  port: string;
  user: string;
  password: string;
}

export const noMailServer = (): MailServer => ({ scheme: 'smtp', host: '', port: '', user: '', password: '' });

/** Returns the field that keeps a server from being saved, if any. */
export function invalidField(s: MailServer): 'host' | 'port' | 'user' | undefined {
  if (!/^[^\s/?#@]+$/.test(s.host.trim())) return 'host';
  if (!/^\d{0,5}$/.test(s.port.trim()) || Number(s.port) > 65535) return 'port';
  if (s.port.trim() && /^(\[.*\]|[^:]+):\d+$/.test(s.host.trim())) return 'port'; // the host has one, too
  if (s.password && !s.user.trim()) return 'user';
  return undefined;
}

/** The password is taken as it is, with any spaces around it. */
export function mailURL(s: MailServer): string {
  const [name, port, user] = [s.host.trim(), s.port.trim(), s.user.trim()];
  const host = /^[^[].*:.*:|^::/.test(name) ? `[${name}]` : name;
  const password = s.password ? `:${encodeURIComponent(s.password)}` : '';
  const login = user ? `${encodeURIComponent(user)}${password}@` : '';
  return `${s.scheme}://${login}${host}${port ? `:${port}` : ''}`;
}

/** Returns the fields of a stored URL, or null if it has more than they can show, such as a login method. */
export function mailServerOf(url: string): MailServer | null {
  const parts = /^(smtp|smtps|smtp\+plain):\/\/(?:([^:/?#]*)(?::([^/?#]*))?@)?(\[[^\]]+\]|[^:/?#@]+)(?::(\d+))?$/.exec(url);
  if (!parts) return null;
  const [, scheme, user = '', password = '', host = '', port = ''] = parts;
  try {
    return { scheme: scheme as MailServer['scheme'], host, port, user: decodeURIComponent(user), password: decodeURIComponent(password) };
  } catch {
    return null; // not UTF-8
  }
}
