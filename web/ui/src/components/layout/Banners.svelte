<script lang="ts">
  // Warnings that the data on the page may be old: no connection, no quorum, or a node that is behind.
  import { clock } from '../../lib/clock.svelte';
  import { language, t } from '../../lib/i18n.svelte';
  import { router } from '../../lib/router.svelte';
  import { fleet } from '../../lib/state.svelte';
  import { local, span } from '../../lib/time';
  import type { Node } from '../../lib/types';
  import { explainError } from '../../lib/ui.svelte';
  import Icon from '../common/Icon.svelte';
  import Said from '../common/Said.svelte';
  import Name from '../common/Name.svelte';
  const s = $derived(fleet.status);
  const old = $derived(span(Math.max(1000, Math.floor((clock.now - fleet.heardAt) / 1000) * 1000), t().time.units));
  // Links to other nodes, the voters first.
  const rank = (n: Node) => (n.leader ? 0 : n.voter ? 1 : 2);
  const others = $derived(fleet.members.filter((n) => n.id !== s?.node && n.api).sort((a, b) => rank(a) - rank(b)).slice(0, 6));
  const voters = $derived(fleet.members.filter((n) => n.voter));
  const lostVoter = $derived(voters.length === 1 ? voters.find((n) => n.id !== s?.node) : undefined);
  // Loading fails only if the node is unreachable, which has its own banner.
  const watchBanner = import('../../features/watch/WatchBanner.svelte').catch(() => null);
</script>

{#snippet elsewhere()}
  {#if others.length}<p class="others">{t().banner.others}{#each others as n (n.id)}<a class="btn small" href="https://{n.api}{router.path}" target="_blank" rel="noopener noreferrer"><Name text={n.name || n.id} max={30} /></a>{/each}</p>{/if}
{/snippet}

<div class="banners" role="status" aria-live="polite">
  {#if fleet.link === 'lost'}
    <div class="notice bad" data-banner="lost">
      <Icon name="warn" />
      <div class="grow">
        <strong>{t().banner.lost(s?.node ?? '')}</strong>
        {t().banner.lostMore(local(new Date(fleet.heardAt).toISOString(), language.lang), old)}
        {@render elsewhere()}
      </div>
    </div>
  {:else if s && !s.quorum}
    <div class="notice bad" data-banner="quorum">
      <Icon name="warn" />
      <div class="grow">
        <strong>{t().banner.quorum(s.node)}</strong> {t().banner.quorumMore(s.age_ms < 0 ? '' : span(s.age_ms, t().time.units))}
        {#if lostVoter}
          <p>{t().banner.lostVoter(lostVoter.id, s.node)} <code>systemctl stop palisade; palisade recover; systemctl start palisade</code></p>
        {/if}
        {@render elsewhere()}
      </div>
    </div>
  {:else if s && (!s.caught_up || s.age_ms > 10_000)}
    <div class="notice warn" data-banner="stale">
      <Icon name="clock" />
      <div class="grow"><strong>{t().banner.stale(s.node)}</strong> {t().banner.staleMore(s.age_ms < 0 ? '' : span(s.age_ms, t().time.units))}</div>
    </div>
  {/if}
  {#if fleet.sees('viewer')}{#await watchBanner then loaded}{#if loaded}<loaded.default />{/if}{/await}{/if}
  {#if fleet.restarted}
    <div class="notice" data-banner="restored">
      <Icon name="info" />
      <div class="grow">{fleet.restarted === 'restored' ? t().banner.restored : t().banner.reread}</div>
      <button type="button" class="btn quiet icon-only" aria-label={t().common.close} onclick={() => (fleet.restarted = '')}><Icon name="x" /></button>
    </div>
  {/if}
  {#if fleet.loadError && fleet.link !== 'lost'}
    <div class="notice warn" data-banner="load">
      <Icon name="warn" />
      <div class="grow">{t().banner.load} <Said text={explainError(fleet.loadError).title} max={200} /></div>
      <button type="button" class="btn small" onclick={() => fleet.readAll()}>{t().common.again}</button>
    </div>
  {/if}
</div>

<style>
  .others { display: flex; flex-wrap: wrap; align-items: center; gap: 6px 10px; margin-top: 8px; }
  .banners { display: flex; flex-direction: column; gap: 8px; }
  .banners:not(:empty) { margin-bottom: 0; }
  .banners > :global(:last-child) { margin-bottom: 14px; }
</style>
