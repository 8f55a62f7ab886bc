<script lang="ts">
  // Adds a network, or changes its type.
  import { untrack } from 'svelte';
  import Ask from '../../components/forms/Ask.svelte';
  import { FormError, offersForce, send } from '../../lib/api';
  import { t } from '../../lib/i18n.svelte';
  import { networkTexts } from './texts';
  let { network, listed, onclose }: { network: { prefix: string; type: string }; listed: string[]; onclose: () => void } = $props();
  const taken = untrack(() => (network.prefix ? [] : listed));
  const texts = $derived(networkTexts());
  const form = $state(untrack(() => ({ ...network })));
  let refusedForm = $state('');
  let force = $state(false);
  const mayForce = $derived(refusedForm === JSON.stringify(form));
  async function save(key: string) {
    const body = { prefix: form.prefix.trim(), shared: form.type !== 'private', ours: form.type === 'ours', force: force && mayForce };
    if (taken.includes(body.prefix.toLowerCase())) throw new FormError(texts.taken, 'prefix');
    try {
      await send('POST', '/v1/networks', body, { key });
    } catch (e) {
      if (offersForce(e)) refusedForm = JSON.stringify(form);
      force = false;
      throw e;
    }
  }
</script>

<Ask title={network.prefix || texts.add} word={t().common.save} run={save} {onclose}>
  {#if !network.prefix}
    <div class="field">
      <label for="network-prefix">{texts.network}</label>
      <input id="network-prefix" type="text" class="mono" required maxlength="64" placeholder="203.0.113.0/24" bind:value={form.prefix} />
    </div>
  {/if}
  <fieldset class="stack">
    <legend class="sr">{texts.type}</legend>
    {#each ['ours', 'shared', 'private'] as const as type (type)}
      <label class="check">
        <input type="radio" name="network-type" value={type} bind:group={form.type} />
        <span><strong>{texts.types[type]}</strong><br /><span class="small muted">{texts.meanings[type]}</span></span>
      </label>
    {/each}
  </fieldset>
  {#if mayForce}<label class="check"><input type="checkbox" name="force" bind:checked={force} />{texts.force}</label>{/if}
</Ask>
