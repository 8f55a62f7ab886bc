<script lang="ts">
  // The VMs whose packets anti-spoofing drops or reports.
  import Problem from '../../components/common/Problem.svelte';
  import Time from '../../components/common/Time.svelte';
  import { get } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { href } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { SpoofingOverview } from '../../lib/types';
  import { sourceLabel, spoofingTexts } from './texts';
  const maxRows = 100;
  const live = new Live((signal) => get<SpoofingOverview>('/v1/anti-spoofing', undefined, { signal }), {
    since: () => fleet.rev.settings,
    everyMs: 15000,
  });
  const all = $derived(live.value);
  const texts = $derived(spoofingTexts());
</script>

{#if live.error}<Problem error={live.error} />{/if}
{#if all?.checked}
  <section class="panel" data-spoofing>
    <header><h2>{texts.overview}</h2></header>
    {#if all.items.length}
      <div class="scroll">
        <table>
          <thead><tr><th>{t().targets.vm}</th><th>{texts.mode}</th><th>{texts.source}</th><th>{texts.lastSeen}</th></tr></thead>
          <tbody>
            {#each all.items.slice(0, maxRows) as item (`${item.node}/${item.vm}`)}
              <tr>
                <td><a href={href('vms', item.vm)}><bdi>{visible(item.name || item.vm)}</bdi></a></td>
                <td>{t().source.choices[item.mode]}</td>
                <td>{item.sources.map(sourceLabel).join(', ')}{item.more ? ` +${item.more}` : ''}</td>
                <td><Time at={item.last_seen} relative /></td>
              </tr>
            {/each}
          </tbody>
        </table>
      </div>
    {/if}
    <div class="body stack">
      {#if all.items.length > maxRows}<p>{texts.more(all.items.length - maxRows)}</p>{/if}
      <p class="muted">{texts.checked(all.checked)} {all.items.length ? '' : texts.none}</p>
      {#if all.only_mac}<p class="warn">{texts.onlyMAC(all.only_mac)}</p>{/if}
      {#each all.silent as s (s.node)}<p class="warn">{texts.missing(visible(s.node))} <bdi>{visible(s.why, 200)}</bdi></p>{/each}
    </div>
  </section>
{/if}
