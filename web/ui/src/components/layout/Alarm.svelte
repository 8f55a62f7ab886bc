<script lang="ts">
  // Reads the open incidents and proposals for the title and the menu, and shows a notification for each new one if the user wants that.
  import { alarm } from '../../lib/alarm.svelte';
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { kindName, quotas, type Incident } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { readRecommended } from '../../lib/recommended.svelte';
  import { href, router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { Incidents, PolicyResponses } from '../../lib/types';
  /** Ids of the incidents that were open when they were last read; null before the first time. Only other incidents cause notifications. */
  let known: Set<string> | null = null;
  // No event says that a gate is confirmed, or what it drops.
  const watchesGate = $derived(alarm.open.some((i) => i.gated || i.restriction?.not_in_force));
  new Live(async (signal) => {
    const read = async (limit: number) => (await get<Incidents>('/v1/incidents', { limit }, { signal })).items;
    const [first, proposed] = await Promise.all([read(100), get<PolicyResponses>('/v1/answers', { state: 'proposed' }, { signal }), readRecommended()]);
    let items = first;
    // Open incidents come first. If they fill the answer, more VMs may need a mark.
    if (items.length === 100 && items.every((i) => !i.ended)) items = await read(1000);
    if (signal.aborted) return;
    alarm.proposals = proposed.items;
    alarm.recent = new Map(items.map((i) => [i.id, i]));
    take(items.filter((i) => !i.ended && !quotas.includes(i.kind))); // exceeded quotas last for up to a month
  }, { since: () => fleet.rev.objects + fleet.rev.reset, gapMs: 3_000, get everyMs() { return watchesGate ? 3_000 : 0; } });
  function take(open: Incident[]) {
    alarm.open = open;
    alarm.loaded = true;
    if (known && alarm.wanted) for (const i of open) if (!known.has(i.id)) call(i);
    known = new Set(open.map((i) => i.id));
  }
  function call(i: Incident) {
    const note = new Notification(kindName(i.kind), { body: i.network ?? `${visible(i.name || i.vm, 60)} ${t().alarm.on(visible(i.node, 40))}`, tag: i.id });
    note.onclick = () => {
      window.focus();
      router.go(href('incidents', i.id));
      note.close();
    };
  }
  $effect(() => () => {
    alarm.open = [];
    alarm.proposals = [];
    alarm.loaded = false;
  });
</script>
