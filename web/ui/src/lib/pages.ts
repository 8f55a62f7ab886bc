import type { Component } from 'svelte';
import Later from '../components/common/Later.svelte';
import NotAllowed from '../pages/NotAllowed.svelte';
import NotFound from '../pages/NotFound.svelte';
import Overview from '../pages/Overview.svelte';
import VMs from '../pages/VMs.svelte';
import { features, type Feature } from './features';
import { own, t } from './i18n.svelte';
import { fleet } from './state.svelte';
import type { IconName } from './icons';
import { later } from './later';
import type { PageScope } from './types';
import type { Texts } from '../texts/en';

/** A page that is not of a feature. */
type Central = Exclude<keyof Texts['nav'], 'label' | 'skip' | 'more' | 'keys' | 'short'>;
/** The name of a central page or of a feature. */
export type Nav = string;

interface Place {
  nav: Nav;
  to: string;
  icon: IconName;
  scope: PageScope;
  /** The page whose entry of the menu it shares. Without one, it has an entry of its own. */
  under?: Nav | undefined;
}

const central: (Place & { nav: Exclude<Central, 'explain' | 'missing'> })[] = [
  { nav: 'overview', to: '/', icon: 'overview', scope: 'viewer' },
  { nav: 'incidents', to: '/incidents', icon: 'siren', scope: 'viewer' },
  { nav: 'policies', to: '/policies', icon: 'gavel', scope: 'infrastructure', under: 'incidents' },
  { nav: 'blacklist', to: '/blacklist', icon: 'ban', scope: 'billing' },
  { nav: 'bans', to: '/bans', icon: 'ban', scope: 'viewer', under: 'blacklist' },
  { nav: 'allVMs', to: '/all-vms', icon: 'ban', scope: 'viewer', under: 'blacklist' },
  { nav: 'accounts', to: '/accounts', icon: 'user', scope: 'billing' },
  { nav: 'vms', to: '/vms', icon: 'vms', scope: 'billing' },
  { nav: 'traffic', to: '/traffic', icon: 'pulse', scope: 'viewer', under: 'vms' },
  { nav: 'nodes', to: '/nodes', icon: 'nodes', scope: 'viewer' },
  { nav: 'access', to: '/access', icon: 'access', scope: 'metrics' },
  { nav: 'audit', to: '/audit', icon: 'list', scope: 'auditor' },
  { nav: 'settings', to: '/settings', icon: 'settings', scope: 'infrastructure' },
  { nav: 'messages', to: '/messages', icon: 'mail', scope: 'operator', under: 'settings' },
];

/** Returns an entry of the menu, and behind it the features that follow it. */
function withFeatures(p: Place): Place[] {
  const next = features.filter((f) => f.after === p.nav);
  return [p, ...next.flatMap((f) => withFeatures({ nav: f.name, to: `/${f.name}`, icon: f.icon, scope: f.scope, under: f.under }))];
}

/** All pages that have a name, each with the scope that a user needs to see it. */
export const places = central.flatMap(withFeatures);

/** Returns the entry of the menu to which a page belongs. */
export const entryOf = (nav: Nav): Nav => places.find((p) => p.nav === nav)?.under ?? nav;

/** Returns the pages of an entry of the menu that the user may open. */
export const pagesOf = (entry: Nav): Place[] => places.filter((p) => (p.under ?? p.nav) === entry && mayVisit(p.scope));

/** Returns the menu: for each entry, the first page that the user may open. One's own account alone is in the header's menu. */
export const menu = (): Place[] =>
  places.filter((p) => !p.under && (p.nav !== 'access' || fleet.sees('auditor'))).flatMap((p) => pagesOf(p.nav).slice(0, 1));

/** Returns the name of a page in the menu. */
export function title(nav: Nav, length?: 'short'): string {
  if (nav === 'access' && !fleet.sees('auditor')) return t().user.mine;
  const feature = features.find((f) => f.name === nav);
  if (feature) {
    const texts = own(feature.texts.en);
    return (length && texts.short) || texts.nav;
  }
  const names: Partial<Record<Nav, string>> = length ? t().nav.short : t().nav as Record<Central, string>;
  return names[nav] ?? nav;
}

/** Whether the user may open a page. */
export function mayVisit(scope: PageScope): boolean {
  return scope === 'metrics' || fleet.sees(scope) || (scope === 'billing' && fleet.sees('viewer'));
}

export interface Shown {
  nav: Nav;
  // Every page has its own properties; the path decides which.
  // eslint-disable-next-line @typescript-eslint/no-explicit-any
  component: Component<any>;
  props: Record<string, unknown>;
  key: string;
}

function shown(nav: Nav, component: Shown['component'], props: Shown['props'] = {}): Shown {
  return { nav, component, props, key: nav + JSON.stringify(props) };
}

/** Returns the page for a path. If the user may not open it, that is NotAllowed. */
export function pageOf(parts: string[]): Shown {
  const page = find(parts);
  const scope = page.nav === 'explain' || page.props.tab === 'schedule' ? 'viewer' : places.find((p) => p.nav === page.nav)?.scope;
  return !scope || mayVisit(scope) ? page : shown(page.nav, NotAllowed);
}

function find(parts: string[]): Shown {
  const [first, second] = parts;
  if (parts.length > 2) return shown('missing', NotFound);
  if (first === undefined || first === 'login') {
    return fleet.sees('viewer') ? shown('overview', Overview) : shown('vms', VMs);
  }
  const feature: Feature | undefined = features.find((f) => f.name === first);
  const load = second === undefined ? feature?.page : feature?.one;
  if (load) return shown(first, Later, { load, id: second });
  if (second !== undefined) {
    switch (first) {
      case 'vms':
        return shown('vms', Later, { load: later.vm, id: second });
      case 'blacklist':
        if (second === 'schedule') return shown('blacklist', Later, { load: later.blocks, tab: 'schedule' });
        return shown('blacklist', Later, { load: later.block, id: second });
      case 'nodes':
        return shown('nodes', Later, { load: later.node, id: second });
      case 'incidents':
        return shown('incidents', Later, { load: later.incident, id: second });
      case 'accounts':
        return shown('accounts', Later, { load: later.account, id: second });
    }
    return shown('missing', NotFound);
  }
  switch (first) {
    case 'accounts':
      return shown('accounts', Later, { load: later.accounts });
    case 'vms':
      return shown('vms', VMs);
    case 'traffic':
      return shown('traffic', Later, { load: later.traffic });
    case 'incidents':
      return shown('incidents', Later, { load: later.incidents });
    case 'policies':
      return shown('policies', Later, { load: later.policies });
    case 'messages':
      return shown('messages', Later, { load: later.messages });
    case 'blacklist':
      return shown('blacklist', Later, { load: later.blocks });
    case 'bans':
      return shown('bans', Later, { load: later.blocks, tab: 'bans' });
    case 'nodes':
      return shown('nodes', Later, { load: later.nodes });
    case 'all-vms':
      return shown('allVMs', Later, { load: later.allVMs });
    case 'audit':
      return shown('audit', Later, { load: later.audit });
    case 'access':
      return shown('access', Later, { load: later.access });
    case 'settings':
      return shown('settings', Later, { load: later.settings });
    case 'explain':
      return shown('explain', Later, { load: later.explain });
  }
  return shown('missing', NotFound);
}
