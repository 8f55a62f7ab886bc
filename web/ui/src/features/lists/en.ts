const plural = (n: number, one: string, many: string) => (n === 1 ? one : many);

export const en = {
  title: 'Lists',
  blockCountry: 'Block a country',
  fields: { add: 'Add', remove: 'Remove', interval: 'Interval' },
  feed: {
    add: 'Add a feed',
    addAndBlock: 'Add and block',
    more: 'More options',
    waiting: 'Waiting for the first load …',
    block: 'Block traffic from these addresses, however many there are',
    blockHint: 'The block has the reason “attack”.',
    fullHint: 'Your VMs can’t connect to these addresses either: downloads, DNS and mail to them fail.',
    blockLater: 'The feed may list your own VMs. Block it from its page, which shows who is affected.',
    blockFailed: 'The feed is saved, but adding its block has failed. Try again.',
    nameTaken: 'A list with this name exists. Choose another name.',
    header: 'Secret header (optional)', column: 'Column with the addresses (optional)',
    shrink: 'The feed may shrink a lot, or become empty', outside: 'Leave out our own addresses',
  },
  name: 'Name', size: 'Prefixes', usedBy: 'Used by', origin: 'Source', loaded: 'Updated', changedBy: 'By', import: 'Import', importTitle: 'Import a list', replace: (n: string) => `Replace ${n}`, replaceGo: 'Replace', empty: 'No lists yet',
  emptyMore: 'A list is a named set of up to a million prefixes, for example a feed of attackers. Add a feed, or import a file and block it.',
  file: 'File: addresses, networks or ranges, also as a table', column: 'Column with the addresses', columnHint: 'Its name or number. For ranges both: first,last', text: 'Or paste it', needName: 'Enter a name.', needBody: 'Choose a file or paste text.', needSkip: 'Some lines are bad. Fix them, or choose to leave them out.', look: 'Preview', put: 'Apply', done: (n: string, size: string) => `${n} saved: ${size} prefixes.`, show: 'View list',
  merged: (n: string) => `${n} merged`, delta: 'Change', ourVMs: 'Our own', vmsOn: (n: number) => `${n} of our VMs ${plural(n, 'is', 'are')} on it`, protected: 'Protected, left out', badLines: (n: string) => `Invalid lines: ${n}`, skip: 'Skip invalid lines', progress: 'Upload progress', working: 'Processing …',
  about: 'List', inFilter: 'used by a filter', isBlocked: 'blocked', unused: 'no block or filter; it has no effect', patch: 'Add or remove', unchanged: 'Nothing has changed: the list was like this already.', removeHint: 'Of an entry around an address, the rest stays.',
  feedUndoes: 'The next load of the feed undoes this. To let an address in permanently, add an exemption; to block more, use another list.',
  source: 'Feed', sourceMore: 'The list is reloaded from this URL at each interval. If that fails, the old content stays.', every: 'every', checked: 'Last checked', unsource: 'Remove feed', unsourceAsk: 'The content stays as it is.',
  removeTitle: (n: string) => `Delete ${n}?`, removeAsk: 'The list and its content are gone from all nodes.', removeUsed: 'It can’t be deleted while a block or a filter uses it.',
};
