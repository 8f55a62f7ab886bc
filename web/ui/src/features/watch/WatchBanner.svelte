<script lang="ts">
  // Warns on every page while the fleet or some of its nodes enforce no blocks.
  import Ask from '../../components/forms/Ask.svelte';
  import Do from '../../components/forms/Do.svelte';
  import Icon from '../../components/common/Icon.svelte';
  import Name from '../../components/common/Name.svelte';
  import { get, send } from '../../lib/api';
  import { countBlocks } from '../../lib/bans';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { WatchOnly } from '../../lib/types';
  import { watchTexts } from './texts';
  const texts = $derived(watchTexts());
  // Nodes switch a moment after the setting has changed. Each reports a problem while it only watches.
  const watchingNodes = $derived(fleet.status?.problems.filter((p) => p.code === 'watch_only').length ?? 0);
  const refresh = { since: () => fleet.rev.objects + fleet.rev.reset + watchingNodes, gapMs: 3_000, everyMs: 60_000 };
  const live = new Live((signal) => get<WatchOnly>('/v1/watch-only', undefined, { signal }), refresh);
  const mode = $derived(live.value);
  const maxNames = 6;
  let asking = $state(false);
  const turnOff = (key: string) => send('PUT', '/v1/watch-only', { on: false }, { key });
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
        <div><Do scope="admin" look="small" onclick={() => (asking = true)}>{texts.turnOff}</Do></div>
        {#if asking}
          <Ask title={texts.turnOffTitle} word={texts.turnOff} danger run={turnOff} onclose={() => (asking = false)}>
            <p>{texts.turnOffAbout}</p>
            <dl class="facts">
              <dt>{texts.blocks}</dt>
              <dd>{countBlocks(fleet.status, false).active}</dd>
              <dt>{texts.bans}</dt>
              <dd>{countBlocks(fleet.status, true).active}</dd>
            </dl>
          </Ask>
        {/if}
      {:else}{@render nodes(texts.nodes, mode.watching)}
        <p class="small">{texts.stillWatching}</p>
      {/if}
    </div>
  </div>
{/if}
{#if mode?.bypassed.length}
  <div class="notice bad" data-banner="bypass">
    <Icon name="warn" />
    <div class="grow"><strong>{texts.bypass}</strong> {@render nodes(texts.nodes, mode.bypassed)}</div>
  </div>
{/if}
