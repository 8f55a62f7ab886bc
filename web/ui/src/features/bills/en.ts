export const en = {
  nav: 'Bills',
  month: 'Month (UTC)', last: 'Last month', account: 'Only this account',
  traffic: 'Public traffic', noTraffic: 'No traffic was counted in this month.', notCounting: 'Nodes count public traffic as soon as one VM or account has a quota.',
  incomplete: 'incomplete', apps: 'Apps', noApps: 'No app ran in this month.', coreHours: 'Core-hours', memoryHours: 'GiB-hours of memory', sent: 'Sent',
  more: (n: number) => `and ${n} more; the CSV file has all, for each VM or app`,
};
