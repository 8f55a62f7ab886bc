<script lang="ts">
  // A button and its dialog that exempt a VM or an account from a block on all VMs. Without a subject, the dialog asks for one.
  import { send } from '../lib/api';
  import { t } from '../lib/i18n.svelte';
  import { effectOf } from '../lib/restriction';
  import type { Effect } from '../lib/types';
  import Ask from './Ask.svelte';
  import Do from './Do.svelte';
  let { block, effect, subject }: { block: string; effect: Effect; subject?: { vm: string } | { account: string } } = $props();
  const texts = $derived(t().allVMs);
  let asking = $state(false);
  let chosen = $state<'vm' | 'account'>('account');
  let name = $state('');
  let note = $state('');
  let duration = $state('');
  const kind = $derived(!subject ? chosen : 'vm' in subject ? 'vm' : 'account');
  function save(key: string) {
    const body = { block, ...(subject ?? { [kind]: name.trim() }), ...(note ? { note } : {}), ...(duration ? { duration } : {}) };
    return send('POST', '/v1/exceptions', body, { key });
  }
</script>

<Do onclick={() => (asking = true)}>{texts.open}</Do>
{#if asking}
  <Ask title={texts.open} word={t().common.save} scope="operator" run={save} onclose={() => (asking = false)}>
    {#if !subject}
      <div class="seg" role="group" aria-label={t().policies.whom}>
        {#each ['account', 'vm'] as const as k (k)}<label><input type="radio" bind:group={chosen} value={k} /><span>{t().targets[k]}</span></label>{/each}
      </div>
      <div class="field"><label for="x-name">{t().policies.whoHint}</label><input id="x-name" type="text" required maxlength="255" bind:value={name} /></div>
    {/if}
    <p>{texts.openMore[kind](effectOf(effect))}</p>
    <div class="field"><label for="x-note">{t().block.note}</label><input id="x-note" type="text" maxlength="1024" bind:value={note} /></div>
    <div class="field">
      <label for="x-for">{texts.howLong}</label>
      <select id="x-for" bind:value={duration}>
        {#each Object.entries(texts.durations) as [value, text] (value)}<option {value}>{text}</option>{/each}
      </select>
    </div>
  </Ask>
{/if}
