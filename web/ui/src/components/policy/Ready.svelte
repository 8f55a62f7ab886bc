<script lang="ts">
  // The policies of the recommended configuration, each with its button and what it would have done in the last 7 days. An enabled one is
  // shown as the fleet has it.
  import { newKey, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { requestOf, scopeText, stepText, type Policy } from '../../lib/policies';
  import type { PolicyConflict, PolicyPreview } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { detection } from '../../texts/detection';
  import { policyTexts } from '../../texts/policies';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  import Conflicts from './Conflicts.svelte';
  import HiddenBy from './HiddenBy.svelte';
  let { items, ready, again }: { items: Policy[]; ready: Policy[]; again: () => void } = $props();
  const texts = $derived(policyTexts());
  let busy = $state('');
  const own = (p: Policy) => items.find((i) => i.name === p.name);
  const preview = (p: Policy, signal?: AbortSignal) => send<PolicyPreview>('POST', path('policies', p.name, 'preview'), requestOf(p), { query: { days: 7 }, ...(signal ? { signal } : {}) });
  const would = new Live(async (signal) => new Map(await Promise.all(ready.map(async (p): Promise<[string, PolicyPreview]> =>
    [p.name, await preview(own(p) ?? p, signal)]))), { of: () => JSON.stringify(items), since: () => 0 });
  let replacing = $state.raw<{ policy: Policy; conflicts: PolicyConflict[] } | null>(null);
  const create = (p: Policy, conflicts: PolicyConflict[], key: string) =>
    send('PUT', path('policies', p.name), requestOf(p), { key, create: true, query: { replace: conflicts.map((c) => c.policy).join(',') } }).then(again);
  async function enable(policy: Policy) {
    busy = policy.name;
    try {
      const { conflicts } = await preview(policy);
      if (conflicts?.length) replacing = { policy, conflicts };
      else await create(policy, [], newKey());
    } catch (e) {
      ui.fail(e);
    }
    busy = '';
  }
</script>

<section class="panel">
  <header><h2>{texts.ready}</h2></header>
  <ul>
    {#each ready as shipped (shipped.name)}
      {@const on = !!own(shipped)}
      {@const p = own(shipped) ?? shipped}
      {@const past = would.value?.get(p.name)?.incidents}
      <li class="row" data-ready={p.name} data-on={on}>
        <div class="grow"><strong>{p.name}</strong> <span class="muted">{texts.purposes[p.name]}</span> {#if on && !p.hidden}<span class="badge ok"><Icon name="check" />{texts.enabled}</span>{/if}
          <div class="small">{t().policies.modes[p.mode]}{#if p.steps?.length}{' · '}{p.min_duration ? `${detection().lasting(p.min_duration)} ` : ''}{p.steps.map(stepText).join(' → ')}{/if}</div>
          {#if scopeText(p) !== scopeText(shipped)}<div class="small"><bdi>{scopeText(p)}</bdi></div>{/if}
          <HiddenBy overlaps={p.hidden_by} hidden={p.hidden} />
          {#if past}<div class="small muted">{texts.lastWeek(new Set(past.filter((w) => w.blocks.length).map((w) => w.vm)).size)}</div>{/if}</div>
        {#if !on}<Do scope="admin" look="main" busy={busy === p.name} label="{texts.enable} {p.name}" onclick={() => void enable(p)}>{texts.enable}</Do>{/if}
      </li>
    {/each}
  </ul>
</section>
{#if replacing}
  {@const { policy, conflicts } = replacing}
  <Ask title={policy.name} word={texts.replace} danger run={(key) => create(policy, conflicts, key)} onclose={() => (replacing = null)}>
    <Conflicts {conflicts} />
  </Ask>
{/if}

<style>
  li { padding: 10px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
