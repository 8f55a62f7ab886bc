export const en = {
  nav: 'Apps',
  fields: { image: 'Image', backs: 'Copies', fronts: 'Entry hosts', memory: 'Memory', cpu: 'Cores', environment: 'Variables', role: 'Role', address: 'Address' },
  readable: 'Whoever owns an app host can read the app that runs there, with its secrets.',
  roles: { back: 'app host', front: 'entry host' } as Record<string, string>,
  states: {
    running: 'running', starting: 'starting', failed: 'failed', blocked: 'blocked', waiting: 'waiting for the host', fetching: 'fetching the image', paused: 'paused by its owner',
    silent: 'silent', ending: 'ending', invited: 'invited', ready: 'ready', leaving: 'leaving', gone: 'has left',
  } as Record<string, string>,

  name: 'Name', state: 'State', address: 'Address', account: 'Account', copies: 'Copies', of: (n: number | string, all: number | string) => `${n} of ${all}`,
  empty: 'No apps yet', emptyMore: 'A container image, saved with "docker save", runs here on machines that others lend. It needs an entry host and an app host first.',
  run: 'Run an app', hosts: 'Hosts', noHosts: 'Nobody lends a machine yet', noHostsMore: 'An entry host has a public address and leads visitors to the app hosts. An app host runs apps, and can be behind any router. Invite one of each.',

  about: 'App', port: 'Port in the container', version: 'Version', each: 'Each copy has', variables: 'Variables', image: 'Image', way: 'From visitors to copies', visitors: 'Visitors', fronts: 'Entry hosts', backs: 'App hosts',
  old: 'earlier version', noPlaces: 'It has no host yet.', where: 'Where it runs', host: 'Host', memory: 'Memory', cpuTime: 'CPU time', sent: 'Sent', seconds: 's', cores: (n: string) => `${n} ${/^1$| 1$/.test(n) ? 'core' : 'cores'}`, disk: (s: string) => `${s} of disk`, ram: (s: string) => `${s} of memory`,
  month: 'This month', used: (cores: string, memory: string, sent: string) => `${cores} core-hours, ${memory} GiB-hours of memory, ${sent} sent`,
  versions: 'Versions', present: 'present', backTo: (version: number) => `Go back to version ${version}`,
  variablesMore: 'The app gets a new version with the same image.',
  servesOn: 'The present version serves until that one is healthy.', withVolume: 'The present version ends first, so the app is down for a moment. Its volume stays.',
  searchLog: 'Search the log', saveLog: 'Save', noSuchLine: 'None of the last 20,000 lines has this text.',
  logs: 'Log', noLogs: 'It has written nothing yet.', gone: 'This app was stopped.',
  scale: 'Scale', scaleMore: 'Each copy runs on another host, with another owner.',
  stop: 'Stop', stopTitle: (n: string) => `Stop ${n}?`, stopAsk: 'All copies end, and what they have written is deleted. The image can be run again.',

  worker: 'none: it is a worker', command: 'Command', sticky: 'each stays with one copy, by a cookie', inTurn: 'go to all copies in turn',
  volume: 'Volume', stopVolume: 'Its volume is deleted, too. "palisade app volume save" makes a copy.',
  links: 'Links to VMs', linkName: 'Host name', vm: 'VM', ports: 'Ports', comesFrom: 'The VM sees it as', linkStates: { ready: 'works', waiting: 'does not work yet', blocked: 'blocked' } as Record<string, string>,
  unlink: 'Unlink', unlinkTitle: (n: string) => `Unlink ${n}?`, unlinkAsk: 'The app does not reach this VM any more, and its connections to it end.',
  tasks: 'Tasks', asked: 'Requested', result: 'Result', exitCode: (code: number) => `exit code ${code}`, notEnded: 'has not ended yet',

  domains: 'Domains', domainStates: { ready: 'answers', waiting: 'does not answer yet' } as Record<string, string>, addDomain: 'Add a domain', domainName: 'Domain',
  domainMore: 'The name of a site that the customer owns. The page then shows the DNS record that he has to set; the certificate follows by itself.',
  dropTitle: (n: string) => `Remove ${n}?`, dropAsk: 'The app does not answer at this name any more. Delete its DNS record first, or another app may get its visitors.',

  update: 'New version', updateTitle: (n: string) => `New version of ${n}`, updateMore: 'It starts beside the old one, which ends once the new one has been healthy for 15 seconds. What the app has written to its disk is lost.',
  file: 'Image: an archive of "docker save" or "podman save"', accountHint: 'A block on this account stops the app.', env: 'Variables, one NAME=VALUE on each line', envKept: 'Other variables stay as they are.', badLine: (s: string) => `This line has no =: ${s}`,
  rollback: 'Go back', rollbackMore: 'The app gets the image, variables and limits of that version again.',
  health: 'Health check', healthHint: 'A path that answers with a status below 400 while the app is well.',
  healths: { auto: 'that of the image, or any answer below 500', port: 'the port is open' } as Record<string, string>,
  more: 'More settings', tag: 'Image, if the archive has several', portHint: 'Left empty: the port that the image exposes.', mebibytes: 'Memory of each copy, MiB', coresOfEach: 'Cores of each copy',
  needFile: 'Choose a file.', needName: 'Give it a name.', progress: 'Progress of the upload', unpacking: 'The node reads the image …', go: 'Run',

  invite: 'Invite a host', role: 'Role', owner: 'Owner', ownerHint: 'A word of your own. Two copies of an app never run with one owner.', publicAddress: 'Public address', publicHint: 'Left empty: the one from which it joins.',
  backMore: 'App host (back): runs apps. Needs no public address and no open port.', frontMore: 'Entry host (front): leads visitors to the app hosts, and reads all that passes. It must be yours, or belong to somebody whom you trust.',
  create: 'Make the command', type: 'Type this as root on the machine:', once: 'It works once, until', waiting: 'Waiting for the machine …', joined: (n: string) => `${n} has joined.`,
  lends: 'In use, of what it lends', heard: 'Last contact', apps: 'Apps', remove: 'Remove', removeTitle: (n: string) => `Remove ${n}?`, removeAsk: 'Other hosts take over its apps first. After 10 minutes it goes in any case, unless it still has the volume of an app.', removeNow: 'At once, without waiting for others',
  deleteVolumes: 'Even if the volumes of apps are lost with it',
};
