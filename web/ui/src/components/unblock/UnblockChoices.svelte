<script lang="ts">
  // Asks how much of a block's target to unblock, and when.
  import { t } from '../../lib/i18n.svelte';
  import { wordsFor } from '../../lib/restriction';
  import { fleet } from '../../lib/state.svelte';
  import type { Block } from '../../lib/types';
  import { mayPause, wideKind, type UnblockForm } from '../../lib/unblockForm.svelte';
  import { liftTexts } from '../../texts/liftDialog';
  import TimeField from '../forms/TimeField.svelte';
  let { block, form, asksWhen }: { block: Block; form: UnblockForm; asksWhen: boolean } = $props();
  const texts = $derived(liftTexts());
  const staff = $derived(mayPause(block));
  const wide = $derived(staff ? wideKind(block.target) : '');
  const offered = $derived({ now: true, at: !form.partial && !fleet.isSupport, grace: staff });
  const choices = $derived((['now', 'at', 'grace'] as const).filter((when) => offered[when]));

  function choosePart() {
    form.partial = true;
    if (form.when === 'at') form.when = 'now'; // an exception always begins now
  }
</script>

{#if wide}
  <fieldset class="field">
    <legend class="label">{texts.what}</legend>
    <div class="seg">
      <label>
        <input type="radio" name="extent" value="part" checked={form.partial} onchange={choosePart} />
        <span>{wide === 'account' ? texts.onlyVM : texts.onlyAddress}</span>
      </label>
      <label>
        <input type="radio" name="extent" value="whole" checked={!form.partial} onchange={() => (form.partial = false)} />
        <span>{texts.whole[wide]}</span>
      </label>
    </div>
  </fieldset>
  {#if form.partial}
    <div class="field">
      <label for="u-part">{wide === 'account' ? texts.vm : texts.address}</label>
      <input id="u-part" type="text" maxlength="255" autocomplete="off" spellcheck="false" bind:value={form.part} />
    </div>
  {/if}
{/if}
{#if asksWhen}
  <fieldset class="field">
    <legend class="label">{texts.when}</legend>
    <div class="seg">
      {#each choices as when (when)}
        <label><input type="radio" name="unblock-when" value={when} bind:group={form.when} /><span>{texts.choices[when]}</span></label>
      {/each}
    </div>
  </fieldset>
{/if}
{#if form.when === 'at'}
  <TimeField id="u-at" label={wordsFor(block).liftAt} time={form.at} />
{:else if form.when === 'grace'}
  <TimeField id="u-until" label={t().unblock.until} time={form.until} />
{/if}
