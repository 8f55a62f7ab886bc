<script lang="ts">
  // The fleet's public, shared and private networks.
  import Loading from '../../components/Loading.svelte';
  import Name from '../../components/Name.svelte';
  import Problem from '../../components/Problem.svelte';
  import Time from '../../components/Time.svelte';
  import { get } from '../../lib/api';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { ListedNetwork, Networks } from '../../lib/types';
  import { who } from '../../lib/who';
  import { networkTexts } from './texts';
  const texts = $derived(networkTexts());
  const live = new Live((signal) => get<Networks>('/v1/networks', undefined, { signal }), {
    since: () => fleet.rev.objects + fleet.rev.reset,
  });
  const types = ['ours', 'shared', 'private'] as const;
  const typeOf = (n: ListedNetwork) => (n.ours ? 'ours' : n.shared ? 'shared' : 'private');
  const networks = $derived(types.flatMap((type) => live.value?.items.filter((n) => typeOf(n) === type) ?? []));
</script>

<div class="page">
  <div class="title"><h1>{texts.title}</h1></div>
  {#if live.error}<Problem error={live.error} again={() => live.soon()} />{:else if !live.value}<Loading />{/if}
  <p class="muted">{texts.rule}</p>
  {#if networks.length}
    <div class="panel scroll">
      <table class="cards">
        <thead><tr><th>{texts.network}</th><th>{texts.type}</th><th>{texts.setBy}</th><th>{texts.changed}</th></tr></thead>
        <tbody>
          {#each networks as n (n.prefix)}
            <tr data-network={n.prefix}>
              <td data-label={texts.network}><Name text={n.prefix} mono /></td>
              <td data-label={texts.type}><span class="badge" class:accent={n.ours}>{texts.types[typeOf(n)]}</span></td>
              <td data-label={texts.setBy}><Name text={who(n.actor)} /></td>
              <td data-label={texts.changed}><Time at={n.since} /></td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
  <dl class="facts">
    {#each types as type (type)}<dt>{texts.types[type]}</dt>
      <dd>{texts.meanings[type]}</dd>{/each}
  </dl>
  {#if fleet.sees('admin')}<p class="muted">{texts.change} <code>palisade network set PREFIX ours|shared|private</code></p>{/if}
</div>
