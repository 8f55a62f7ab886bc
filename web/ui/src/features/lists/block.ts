/** The usual block on a list: it drops what the addresses send. An exemption from bans only covers lists with this reason. */
export const listBlock = { direction: 'out', reason: 'attack' } as const;
