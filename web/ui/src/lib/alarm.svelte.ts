import { keep, kept } from './i18n.svelte';
import { isHandled, type Incident } from './incidents';
import type { PolicyResponse } from './types';

/** An incident is urgent if Palisade has measured it and nothing handles it yet. A case rests on reports, which may be wrong. */
const isUrgent = (i: Incident) => !isHandled(i) && !i.case;

/** Returns the colour class for something that has these open incidents. */
export const severityOf = (incidents: Incident[]) => (incidents.some(isUrgent) ? 'bad' : 'warn');

function groupByVM(incidents: Incident[]): Map<string, Incident[]> {
  const groups = new Map<string, Incident[]>();
  for (const i of incidents) {
    const others = groups.get(i.vm) ?? [];
    groups.set(i.vm, isUrgent(i) ? [i, ...others] : [...others, i]);
  }
  return groups;
}

/** The open incidents. Alarm.svelte keeps them current. */
class AlarmState {
  open = $state.raw<Incident[]>([]);
  /** The open incidents of each VM, the urgent ones first. */
  byVM = $derived(groupByVM(this.open));
  /** The responses that wait for approval. */
  proposals = $state.raw<PolicyResponse[]>([]);
  /** The ids of their incidents. */
  proposed = $derived(new Set(this.proposals.map((a) => a.incident)));
  /** The incidents were read at least once. */
  loaded = $state(false);
  /** The open incidents and the latest ones that are over, by id. */
  recent = $state.raw(new Map<string, Incident>());
  /** Whether this browser shows a notification for each new incident. */
  wanted = $state(kept('alarm') === 'on');

  /** Asks the browser for permission; returns false if it refuses. */
  async want(on: boolean): Promise<boolean> {
    const allowed = !on || ('Notification' in window && (await Notification.requestPermission()) === 'granted');
    this.wanted = on && allowed;
    keep('alarm', this.wanted ? 'on' : 'off');
    return allowed;
  }
}

export const alarm = new AlarmState();
