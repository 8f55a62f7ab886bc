<script lang="ts">
  // Asks what a new exemption is from.
  import Problem from '../../components/common/Problem.svelte';
  import { reasons } from '../../lib/blockForm';
  import { t } from '../../lib/i18n.svelte';
  import { abuses, attacks, kindName, quotas, reported } from '../../lib/incidents';
  import { Live } from '../../lib/live.svelte';
  import { fleet, readAllPages } from '../../lib/state.svelte';
  import { visible } from '../../lib/text';
  import type { List } from '../../lib/types';
  import type { ExemptionForm } from './form.svelte';
  import { exemptionTexts } from './texts';
  let { form }: { form: ExemptionForm } = $props();
  const texts = $derived(exemptionTexts());
  const lists = new Live(() => readAllPages<List>('/v1/lists'), { since: () => fleet.rev.lists });
  const labels = $derived({ reason: t().blocks.reason, list: t().targets.list, incident: t().incidents.one });
  const options = $derived({
    reason: (fleet.isSupport ? ['unpaid'] : [...reasons, 'quota']).map((reason) => [reason, t().reasons[reason]]),
    list: (lists.value ?? []).map(({ name }) => [name, visible(name)]),
    incident: [...abuses, ...attacks, ...quotas, ...reported].map((kind) => [kind, kindName(kind)]),
  });
</script>

<fieldset class="field">
  <legend class="label">{texts.from}</legend>
  <div class="seg">
    {#each form.kinds as kind (kind)}
      <label><input type="radio" name="cause" value={kind} bind:group={form.kind} /><span>{texts.kinds[kind]}</span></label>
    {/each}
  </div>
  <span class="hint">{texts.hints[form.kind]}</span>
</fieldset>
{#if form.kind === 'ports'}
  <div class="row">
    <div class="field grow">
      <label for="x-ports">{t().block.ports}</label>
      <input id="x-ports" type="text" class="mono" spellcheck="false" bind:value={form.values.ports} />
    </div>
    <div class="field">
      <label for="x-direction">{t().block.direction}</label>
      <select id="x-direction" bind:value={form.direction}>
        {#each Object.entries(t().directions) as [value, text] (value)}<option {value}>{text}</option>{/each}
      </select>
    </div>
  </div>
{:else if form.kind !== 'bans'}
  {#key form.kind}
    <div class="field">
      <label for="x-cause">{labels[form.kind]}</label>
      <select id="x-cause" bind:value={form.values[form.kind]}>
        {#each options[form.kind] as [value, text] (value)}<option {value}>{text}</option>{/each}
      </select>
    </div>
  {/key}
  {#if form.kind === 'list' && lists.error}<Problem error={lists.error} again={() => lists.soon()} />{/if}
{/if}
