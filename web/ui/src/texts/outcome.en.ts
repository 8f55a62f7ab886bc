// The texts for the outcome of a write.
const blocks = (n: number) => `${n} ${n === 1 ? 'block' : 'blocks'}`;

export const outcome = {
  active: (name: string, what: string) => `${name}: ${what} on all nodes.`,
  exceptions: (n: number) => `It has ${n} ${n === 1 ? 'exemption' : 'exemptions'}.`,
  counts: {
    active: (n: number) => `${blocks(n)} in force.`,
    pending: (n: number) => `${blocks(n)} scheduled.`,
    over: (n: number) => `${blocks(n)} ended.`,
  },
  confirmed: (name: string) => `${name}: all nodes have the change.`,
  noChange: (name: string) => `${name}: this changes no present block.`,
  unconfirmed: (nodes: string) => `Not confirmed yet by: ${nodes}.`,
  notEverywhere: 'It is not in force everywhere.',
  willLag: 'It may not take effect on all nodes at once.',
  remaining: 'Still blocked, at least in part, by:',
};
