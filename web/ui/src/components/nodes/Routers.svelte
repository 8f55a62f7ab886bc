<script lang="ts">
  // The routers outside of the fleet that discard attacks, and the routes that they have got. Without any, nothing is shown.
  import { get, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { Live } from '../../lib/live.svelte';
  import { fleet } from '../../lib/state.svelte';
  import type { Upstream } from '../../lib/types';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import NodeName from './NodeName.svelte';
  import Time from '../common/Time.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  const live = new Live((signal) => get<Upstream>('/v1/upstream', undefined, { signal }), { since: () => fleet.rev.blocks, everyMs: 10_000 });
  const texts = $derived(t().routers);
  let editing = $state(false);
  let most = $state(0);
  const save = (key: string) => send('PUT', '/v1/upstream', { max_routes: most }, { key }).then(() => live.soon());
</script>

{#if live.value?.nodes.length}
  {@const now = live.value}
  <section class="panel" data-routers={now.nodes.length}>
    <header>
      <h2>{texts.title}</h2>
      <span class="small muted">{texts.most}: {now.max_routes}</span>
      <Do scope="admin" look="small" onclick={() => { most = now.max_routes; editing = true; }}>{t().blocks.times}</Do>
    </header>
    <div class="scroll">
      <table class="cards">
        <thead><tr><th>{texts.router}</th><th>{t().nodes.node}</th><th>{texts.session}</th><th>{texts.routes}</th></tr></thead>
        <tbody>
          {#each now.nodes as n (n.node + n.peer)}
            <tr>
              <td data-label={texts.router}><span class="mono"><Unbroken text={n.peer} /> · AS{n.peer_as}</span></td>
              <td data-label={t().nodes.node}><NodeName id={n.node} /></td>
              <td data-label={texts.session}><span>{#if n.since}<Time at={n.since} relative />{/if} <span class="warn"><Name text={n.why ?? ''} max={200} /></span></span></td>
              <td data-label={texts.routes}>
                <ul>
                  {#each n.routes as r (r.route)}
                    <li><span class="mono"><Unbroken text={r.route} /></span> <span class="small muted">{r.by.join(', ')}</span> <span class="warn"><Name text={r.why ?? ''} max={200} /></span></li>
                  {:else}<li>–</li>{/each}
                </ul>
              </td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  </section>
{/if}
{#if editing}
  <Ask title={texts.title} word={t().common.save} run={save} onclose={() => (editing = false)}>
    <div class="field"><label for="r-most">{texts.most}</label><input id="r-most" data-field="max_routes" type="number" min="0" required bind:value={most} /></div>
  </Ask>
{/if}
