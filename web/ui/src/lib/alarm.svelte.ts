import { keep, kept } from './i18n.svelte';
import type { Incident } from './incidents';
import type { Block } from './types';

/** The open incidents. Alarm.svelte keeps them current. */
class AlarmState {
  open = $state.raw<Incident[]>([]);
  /** They were read at least once. */
  loaded = $state(false);
  /** The open incidents and the latest ones that are over, by id. */
  recent = $state.raw(new Map<string, Incident>());
  /** Whether this browser shows a notification for each new incident. */
  wanted = $state(kept('alarm') === 'on');

  /** Whether a policy keeps moving the end of a block, because its incident is open. The note of such a block names the incident. */
  renews(b: Block): boolean {
    return b.state === 'active' && b.actor.startsWith('policy:') && this.open.some((i) => (b.note ? b.note.includes(i.id) : i.vm === b.target.vm));
  }

  /** Asks the browser for permission; returns false if it refuses. */
  async want(on: boolean): Promise<boolean> {
    const allowed = !on || ('Notification' in window && (await Notification.requestPermission()) === 'granted');
    this.wanted = on && allowed;
    keep('alarm', this.wanted ? 'on' : 'off');
    return allowed;
  }
}

export const alarm = new AlarmState();
