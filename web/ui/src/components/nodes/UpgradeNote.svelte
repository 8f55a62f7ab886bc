<script lang="ts">
  // Says that nodes can still go back to the version before an upgrade, with the button that makes the upgrade final.
  import { get, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Upgrade } from '../../lib/types';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import Problem from '../common/Problem.svelte';
  import Need from '../overview/Need.svelte';
  import Time from '../common/Time.svelte';
  const upgrade = $derived(fleet.status?.upgrade);
  const maxNamed = 12;
  let asking = $state(false);
  async function finish(key: string) {
    await send('POST', '/v1/upgrade/finish', undefined, { key });
    await fleet.readStanding();
  }
</script>

{#if upgrade}
  <Need icon="info" look="" kind="upgrade">
    {#if upgrade.state === 'rolling'}
      {t().upgrade.rolling}
      {#each upgrade.behind.slice(0, maxNamed) as id, i (id)}{i ? ', ' : ''}<Name text={id} />{/each}{upgrade.behind.length > maxNamed ? ' …' : ''}
    {:else if upgrade.final_at}{t().upgrade.until} <Time at={upgrade.final_at} />.
    {:else}{t().upgrade.waiting}{/if}
    {#snippet buttons()}
      {#if upgrade.state === 'waiting'}<Do scope="admin" onclick={() => (asking = true)}>{t().upgrade.finish}</Do>{/if}
    {/snippet}
  </Need>
{/if}
{#if asking}
  <Ask title={t().upgrade.finish} word={t().upgrade.finish} run={finish} onclose={() => (asking = false)}>
    <p>{t().upgrade.finishAsk}</p>
    {#await get<Upgrade>('/v1/upgrade') then { changes }}
      {#if changes}
        <p>{t().upgrade.changes}</p>
        <ul data-changes>{#each changes as text (text)}<li><Name {text} max={600} /></li>{/each}</ul>
      {/if}
    {:catch error}<Problem {error} />{/await}
  </Ask>
{/if}
