<script lang="ts">
  // A button and its dialog for the destinations that detectors ignore for all VMs.
  import { get, path, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { abuses, kindName } from '../../lib/incidents';
  import { fleet } from '../../lib/state.svelte';
  import type { IgnoredList } from '../../lib/types';
  import { ui } from '../../lib/ui.svelte';
  import { detection } from '../../texts/detection';
  import Ask from '../forms/Ask.svelte';
  import Do from '../forms/Do.svelte';
  import Name from '../common/Name.svelte';
  import Unbroken from '../common/Unbroken.svelte';
  let list = $state.raw<IgnoredList | null>(null);
  let destination = $state('');
  let kinds = $state(['mail']);
  let note = $state('');
  const fail = (e: unknown) => ui.fail(e);
  async function load() {
    list = await get<IgnoredList>('/v1/ignored-destinations');
  }
  async function add(key: string) {
    await send('PUT', path('ignored-destinations', destination.trim()), { kinds, note }, { key });
    destination = note = '';
  }
  const remove = (prefix: string) => send('DELETE', path('ignored-destinations', prefix)).then(load).catch(fail);
</script>

<button type="button" class="btn" onclick={() => void load().catch(fail)}>{detection().ignored}</button>
{#if list}
  <Ask title={detection().ignored} word={detection().ignore} run={add} onclose={() => (list = null)}>
    <p class="muted">{detection().ignoredMore}</p>
    {#each list.items as item (item.destination)}
      {@const prefix = item.destination ?? ''}
      <div class="row" data-ignored>
        <div class="grow">
          <span class="mono"><Unbroken text={prefix} /></span>: {item.kinds.map(kindName).join(', ')}
          {#if item.note}<div class="small muted"><Name text={item.note} max={200} /></div>{/if}
        </div>
        <Do scope="admin" look="small" label="{t().common.delete} {prefix}" onclick={() => void remove(prefix)}>{t().common.delete}</Do>
      </div>
    {/each}
    {#if fleet.sees('admin')}
      <div class="field">
        <label for="i-to">{detection().address}</label>
        <input id="i-to" type="text" maxlength="64" required bind:value={destination} />
      </div>
      <fieldset class="field">
        <legend class="label">{t().incidents.kind}</legend>
        {#each abuses as k (k)}<label class="check"><input type="checkbox" bind:group={kinds} value={k} />{kindName(k)}</label>{/each}
      </fieldset>
      <div class="field">
        <label for="i-note">{detection().note}</label>
        <input id="i-note" type="text" maxlength="500" bind:value={note} />
      </div>
    {/if}
  </Ask>
{/if}
