// The texts of unblocking.
export const unblock = {
  preview: 'Preview',
  needPart: 'Enter what to unblock.',
  until: 'Duration or end time',
  needTime: 'Enter a time.',
  needConfirmation: 'Type the block’s id to confirm.',
  giveTime: 'Give time to pay',
  reblockSome: (n: number) => `Billing or a policy will bring back ${n} of these. To grant a grace period, unblock them one by one.`,
  pausedState: 'paused',
  returns: 'returns',
  exceptions: 'Exemptions',
  noEnd: 'no end',
  endException: 'End the exemption',
  limit: 'Longest exemption that operators may grant',
  limitHint: 'For grace periods and allowed addresses, for example 7d. Admins have no limit.',
};
