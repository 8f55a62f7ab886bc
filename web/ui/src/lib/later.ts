/** Pages that not everybody opens, and parts of pages. They are loaded when they are opened, so that the first page stays small. */
export const later = {
  access: () => import('../pages/Access.svelte'),
  account: () => import('../pages/Account.svelte'),
  accounts: () => import('../pages/Accounts.svelte'),
  audit: () => import('../pages/Audit.svelte'),
  explain: () => import('../pages/Explain.svelte'),
  messages: () => import('../pages/Messages.svelte'),
  node: () => import('../pages/Node.svelte'),
  nodes: () => import('../pages/Nodes.svelte'),
  policies: () => import('../pages/Policies.svelte'),
  setup: () => import('../pages/Setup.svelte'),
  settings: () => import('../pages/Settings.svelte'),
  traffic: () => import('../pages/Traffic.svelte'),
  cells: () => import('../components/FleetCells.svelte'),
  allVMs: () => import('../components/AllVMsPanel.svelte'),
  allowances: () => import('../components/Allowances.svelte'),
  moments: () => import('../features/timeline/Panel.svelte'),
};
