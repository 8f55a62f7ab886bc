<script lang="ts">
  // The steps that a policy proposes for one incident, with the buttons that approve and decline them.
  import type { Snippet } from 'svelte';
  import { alarm } from '../../lib/alarm.svelte';
  import { newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { allAttacks, kindName } from '../../lib/incidents';
  import { nameOf, stepText } from '../../lib/policies';
  import { mitigate, subjectOf } from '../../lib/respond';
  import { href } from '../../lib/router.svelte';
  import { visible } from '../../lib/text';
  import type { PolicyResponse } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import Need from '../overview/Need.svelte';
  let { response: a, children }: { response: PolicyResponse; children?: Snippet } = $props();
  const name = $derived(visible(nameOf(a), 40));
  let busy = $state(false);
  async function decline() {
    const { incident } = a;
    busy = true;
    try {
      await send('POST', path('answers', incident, 'decline'), undefined, { key: newKey() });
      alarm.proposals = alarm.proposals.filter((p) => p.incident !== incident);
      ui.say(t().policies.declined);
    } catch (e) {
      ui.fail(e);
    }
    busy = false;
  }
</script>

<Need icon="siren" look={allAttacks.includes(a.kind) ? 'bad' : 'warn'} kind="proposal">
  <a href={href('incidents', a.incident)}><strong>{kindName(a.kind)}: <Name text={nameOf(a)} max={40} /></strong></a>
  <p class="small">{t().policies.proposes(visible(a.policy, 40))} <bdi>{a.steps.map(stepText).join(' → ')}</bdi></p>
  {#if a.why}<p class="small muted"><Name text={a.why} max={200} /></p>{/if}
  {@render children?.()}
  {#snippet buttons()}
    <Do look="main" label="{t().policies.accept}: {name}" onclick={() => void mitigate(subjectOf(a))}>{t().policies.accept}</Do>
    <Do look="quiet" {busy} label="{t().policies.decline}: {name}" onclick={() => void decline()}>{t().policies.decline}</Do>
  {/snippet}
</Need>
