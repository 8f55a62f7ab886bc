<script lang="ts">
  // The policies of the recommended configuration, each with a switch and what it would have done in the last 7 days.
  import { path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { stepText, type Policy } from '../../lib/policies';
  import type { PolicyPreview } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { detection } from '../../texts/detection';
  import { consequences } from '../../texts/consequences';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Icon from '../common/Icon.svelte';
  let { items, ready, again }: { items: Policy[]; ready: Policy[]; again: () => void } = $props();
  let busy = $state('');
  const would = new Live(async (signal) => new Map(await Promise.all(ready.map(async ({ name, ...body }): Promise<[string, PolicyPreview]> =>
    [name, await send<PolicyPreview>('POST', path('policies', name, 'preview'), body, { query: { days: 7 }, signal })]))), { since: () => items.length });
  let disabling = $state('');
  const disable = (key: string) => send('DELETE', path('policies', disabling), undefined, { key }).then(again);
  async function enable(p: Policy) {
    busy = p.name;
    const { name, ...body } = p;
    try {
      await send('PUT', path('policies', name), body, { create: true });
      again();
    } catch (e) {
      ui.fail(e);
    }
    busy = '';
  }
</script>

<section class="panel">
  <header><h2>{t().policies.ready}</h2></header>
  <ul>
    {#each ready as p (p.name)}
      {@const on = items.some((i) => i.name === p.name)}
      {@const past = would.value?.get(p.name)?.incidents}
      <li class="row" data-ready={p.name} data-on={on}>
        <div class="grow"><strong>{t().policies.readyNames[p.name]}</strong> {#if on}<span class="badge ok"><Icon name="check" />{t().policies.isOn}</span>{/if}
          <div class="small">{t().policies.modes[(items.find((i) => i.name === p.name) ?? p).mode]} · {p.min_duration ? `${detection().lasting(p.min_duration)} ` : ''}{(p.steps ?? []).map(stepText).join(' → ')}</div>
          {#if past}<div class="small muted">{t().policies.lastWeek(new Set(past.filter((w) => w.blocks.length).map((w) => w.vm)).size)}</div>{/if}</div>
        <Do scope="admin" look={on ? '' : 'main'} busy={busy === p.name} label={`${on ? t().policies.off : t().policies.on_}: ${t().policies.readyNames[p.name]}`} onclick={() => (on ? (disabling = p.name) : void enable(p))}>{on ? t().policies.off : t().policies.on_}</Do>
      </li>
    {/each}
  </ul>
</section>
{#if disabling}
  <Ask title={t().policies.readyNames[disabling] ?? disabling} word={t().policies.off} danger run={disable} onclose={() => (disabling = '')}>
    <p>{consequences().disablePolicy} {t().policies.deleteAsk}</p>
  </Ask>
{/if}

<style>
  li { padding: 10px 14px; border-bottom: 1px solid var(--line); }
  li:last-child { border-bottom: 0; }
</style>
