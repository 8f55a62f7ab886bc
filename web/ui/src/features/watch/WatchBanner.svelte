<script lang="ts">
  // Warns on every page while the fleet or some of its nodes enforce no blocks.
  import Icon from '../../components/Icon.svelte';
  import Name from '../../components/Name.svelte';
  import { get } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { WatchOnly } from '../../lib/types';
  import { watchTexts } from './texts';
  const texts = $derived(watchTexts());
  const refresh = { since: () => fleet.rev.objects + fleet.rev.reset, gapMs: 3_000, everyMs: 60_000 };
  const live = new Live((signal) => get<WatchOnly>('/v1/watch-only', undefined, { signal }), refresh);
  const mode = $derived(live.value);
  const maxNames = 6;
</script>

{#snippet nodes(label: string, ids: string[])}
  {label}
  <Name text={ids.slice(0, maxNames).join(', ')} max={400} />
  {#if ids.length > maxNames}+{ids.length - maxNames}{/if}
{/snippet}

{#if mode && (mode.on || mode.watching.length)}
  <div class="notice warn" data-banner="watch-only">
    <Icon name="warn" />
    <div class="grow">
      <strong>{texts.title}</strong>
      {#if mode.on}
        {texts.fleet}
        {#if mode.enforcing.length}{@render nodes(texts.enforcing, mode.enforcing)}{/if}
        {#if fleet.sees('admin')}<p class="small">{texts.turnOff} <code>palisade watch-only off</code></p>{/if}
      {:else}{@render nodes(texts.nodes, mode.watching)}{/if}
    </div>
  </div>
{/if}
{#if mode?.bypassed.length}
  <div class="notice bad" data-banner="bypass">
    <Icon name="warn" />
    <div class="grow"><strong>{texts.bypass}</strong> {@render nodes(texts.nodes, mode.bypassed)}</div>
  </div>
{/if}
