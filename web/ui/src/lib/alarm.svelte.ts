import { keep, kept } from './i18n.svelte';
import type { Incident } from './incidents';

/** The open incidents. Alarm.svelte keeps them current. */
class AlarmState {
  open = $state.raw<Incident[]>([]);
  /** They were read at least once. */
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
